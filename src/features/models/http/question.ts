/** Extracts from a request the fields needed to choose a server. The body is forwarded unchanged. */
import { crc32 } from 'node:zlib'
import { invalidInput, LIMITS } from '../../../base/index.ts'
import { formatValueForError } from '../../../base/values/index.ts'
import {
  type Body,
  isMediaPath,
  isOllamaPath,
  type ModelApiPath,
  type ModelCall,
  mayOmitModel,
} from './call.ts'
import { findFormModelRange, replaceModelInForm } from './form.ts'
import { type BodyField, type ByteRange, findBodyFields, parseSmallJson } from './json-scanner.ts'

export interface ParsedModelRequest extends ModelCall {
  readonly body: Buffer
  /** The model name as the client wrote it. `undefined` if the client omitted it, which some routes allow. */
  readonly model: string | undefined
  /** The byte range of the `model` value in the body. */
  readonly modelSpan: ByteRange | undefined
  /** Whether the client expects server-sent events. */
  readonly wantsEvents: boolean
  /** A hash that is the same for all requests of one conversation. */
  readonly conversation: number | undefined
  /** The request's `previous_response_id`. Only the server that produced that response can continue it. */
  readonly continues: string | undefined
  /** Whether this is an unload request, as sent by `ollama stop`. */
  readonly unloads: boolean
}

const FIELDS = [
  'model',
  'name',
  'stream',
  'messages',
  'input',
  'prompt',
  'keep_alive',
  'previous_response_id',
]
const BYTE_ORDER_MARK = Buffer.from('\ufeff')
/** This many characters of the first user message identify a conversation. */
const OPENING_CHARS = 512

/** @throws CodedError `input.invalid`, which never contains the prompt, or `limit.exceeded`. */
export async function parseModelRequest(
  path: ModelApiPath,
  sent: Buffer,
  boundary?: string,
): Promise<ParsedModelRequest> {
  if (boundary !== undefined) return readForm(path, sent, boundary)
  const body = BYTE_ORDER_MARK.equals(sent.subarray(0, 3)) ? sent.subarray(3) : sent
  const fields = await findBodyFields(body, FIELDS)
  const read = (name: string): unknown => {
    const field = fields.get(name)
    return field && (parseSmallJson(body, field.span) ?? null)
  }
  const isEmpty = (name: string): boolean => {
    const [start, end] = fields.get(name)?.span ?? [0, 0]
    return (
      end - start < OPENING_CHARS && /^(""|\[\s*\]|null)?$/.test(body.toString('utf8', start, end).trim())
    )
  }
  // ollama's own command line sends `name` and an empty `model` to `/api/show`.
  const named = read('model') || (isOllamaPath(path) ? read('name') : undefined)
  const model = checkedName(named, mayOmitModel(path) && body.includes('{'))
  const continues = read('previous_response_id')
  const generates = path === '/api/generate' || path === '/api/chat'
  return {
    path,
    body,
    model,
    modelSpan: fields.get('model')?.span,
    // A speech server streams audio, which keep-alive comments would corrupt.
    wantsEvents: read('stream') === true && !isOllamaPath(path) && !isMediaPath(path),
    conversation: conversationOf(body, fields.get(path === '/v1/responses' ? 'input' : 'messages')),
    continues: typeof continues === 'string' ? continues : undefined,
    unloads:
      generates &&
      /^0+(\.0+)?[a-z]*$/.test(String(read('keep_alive'))) &&
      isEmpty('prompt') &&
      isEmpty('messages'),
  }
}

async function readForm(path: ModelApiPath, body: Buffer, boundary: string): Promise<ParsedModelRequest> {
  const modelSpan = await findFormModelRange(body, boundary)
  const [start, end] = modelSpan ?? [0, 0]
  // Decode only enough bytes to detect an overlong name: a UTF-8 character has at most four.
  const named = body.toString('utf8', start, Math.min(end, start + 4 * LIMITS.modelNameCharsMax + 1))
  return {
    path,
    body,
    boundary,
    model: checkedName(named, mayOmitModel(path)),
    modelSpan,
    wantsEvents: false,
    conversation: undefined,
    continues: undefined,
    unloads: false,
  }
}

function checkedName(model: unknown, isOptional: boolean): string | undefined {
  if (!model && isOptional) return undefined
  if (model && typeof model === 'string' && model.length <= LIMITS.modelNameCharsMax) return model
  throw invalidInput('model', formatValueForError(model || ''), 'a name that `populi models` lists')
}

/** Hashes the first user message to identify a conversation. Text and list forms hash alike, since `/v1/responses` clients may switch between them. */
function conversationOf(body: Buffer, turns: BodyField | undefined): number | undefined {
  if (turns === undefined) return undefined
  if (turns.items.length === 0) return hashOf(parseSmallJson(body, turns.span))
  for (const [start, end] of turns.items) {
    const turn = parseSmallJson(body, [start, end]) as
      | { role?: unknown; content?: unknown }
      | null
      | undefined
    // A message with a photo is too large to parse, but its raw bytes identify the conversation just as well.
    if (turn === undefined) return crc32(body.subarray(start, Math.min(end, start + 64 * OPENING_CHARS)))
    if (turn?.role !== 'user') continue
    return hashOf(Array.isArray(turn.content) ? turn.content.find((part) => part?.text)?.text : turn.content)
  }
  return undefined
}

const hashOf = (text: unknown): number | undefined =>
  typeof text === 'string' ? crc32(text.slice(0, OPENING_CHARS), text.length) : undefined

/** Replaces the model name in the body. All other bytes are kept, because parsing the JSON could round a 64-bit seed. */
export function replaceModelInBody(
  { body, boundary, model, modelSpan }: ParsedModelRequest,
  name: string,
): Body {
  if (model === name) return body
  if (boundary !== undefined) return replaceModelInForm(body, boundary, modelSpan, name)
  const inside = body.indexOf('{') + 1
  const [start, end] = modelSpan ?? [inside, inside]
  const hasFields = body.includes('"', inside)
  const text = modelSpan ? JSON.stringify(name) : `"model":${JSON.stringify(name)}${hasFields ? ',' : ''}`
  return Buffer.concat([body.subarray(0, start), Buffer.from(text), body.subarray(end)])
}
