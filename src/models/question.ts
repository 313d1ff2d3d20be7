/** Reads from a request what the choice of a server needs. The body goes on as it came. */
import { CodedError, LIMITS } from '../base/index.ts'
import { shownText } from '../base/values/index.ts'
import { type CallPath, type ModelCall, needsOllama } from './call.ts'

export interface Question extends ModelCall {
  /** As the client wrote it. */
  readonly model: string
  /** Whether the client expects server-sent events. */
  readonly wantsEvents: boolean
  /** The same for all turns of one conversation. */
  readonly conversation: number | undefined
}

const BYTE_ORDER_MARK = Buffer.from('\ufeff')
/** This much of the first question tells conversations apart. */
const OPENING_CHARS = 512

/** @throws CodedError `input.invalid`, which never contains the prompt. */
export function readQuestion(path: CallPath, sent: Buffer): Question {
  const body = BYTE_ORDER_MARK.equals(sent.subarray(0, 3)) ? sent.subarray(3) : sent
  const { model: named, name, stream, messages } = fieldsOf(body)
  // ollama's own command line sends `name` and an empty `model` to `/api/show`.
  const model = named || name
  if (typeof model !== 'string' || model === '' || model.length > LIMITS.modelNameCharsMax)
    throw new CodedError('input.invalid', {
      field: 'model',
      got: shownText(model ?? ''),
      accepts: 'a name that `populi models` lists',
    })
  return {
    path,
    body,
    model,
    wantsEvents: stream === true && !needsOllama(path),
    conversation: conversationOf(messages),
  }
}

function fieldsOf(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(body.toString()) ?? {}
  } catch {
    const accepts = 'JSON in UTF-8, such as {"model": "qwen3", "messages": []}'
    throw new CodedError('input.invalid', {
      field: 'body',
      got: `${body.length} bytes that are not JSON`,
      accepts,
    })
  }
}

function conversationOf(messages: unknown): number | undefined {
  const content: unknown = Array.isArray(messages)
    ? messages.find((one) => one?.role === 'user')?.content
    : undefined
  const text: unknown = Array.isArray(content) ? content.find((part) => part?.text)?.text : content
  if (typeof text !== 'string') return undefined
  let hash = text.length
  for (let at = 0; at < Math.min(text.length, OPENING_CHARS); at++)
    hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
  return hash
}

const { rawJSON } = JSON as unknown as { rawJSON(source: string): unknown }

/** The body for a server that calls the model `name`. Numbers keep their digits, because a seed can have 64 bits. */
export function bodyFor({ body, model }: Question, name: string): Buffer {
  if (model === name) return body
  const fields: object = JSON.parse(body.toString(), (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context !== undefined ? rawJSON(context.source) : value,
  )
  return Buffer.from(JSON.stringify({ ...fields, model: name }))
}
