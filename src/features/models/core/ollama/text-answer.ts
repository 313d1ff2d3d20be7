/** Turns a chat completion, a completion or llama-server's infill into an answer to `/api/chat` or `/api/generate`. */

import { z } from 'zod'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { passthroughObjectSchema } from './messages.ts'
import {
  type AnswerTiming,
  type AnswerTranslator,
  BadModelResponseError,
  msToNanoseconds,
  parseAnswerPart,
} from './translator.ts'

const text = z.string().nullish()
const amount = z.number().nonnegative().nullish().catch(undefined)
const count = z.int().nonnegative().nullish().catch(undefined)

const callPiece = z.object({
  index: count,
  id: text,
  function: z.object({ name: text, arguments: text }).nullish(),
})
const delta = z.object({
  content: text,
  reasoning_content: text,
  reasoning: text,
  tool_calls: z.array(callPiece).nullish(),
})
const choice = z.object({
  delta: delta.nullish(),
  message: delta.nullish(),
  text,
  finish_reason: text,
  logprobs: z.object({ content: z.array(z.unknown()).nullish() }).nullish(),
})
const partSchema = z.object({
  choices: z.array(choice).nullish(),
  usage: z.object({ prompt_tokens: count, completion_tokens: count }).nullish(),
  timings: z.object({ prompt_ms: amount, predicted_ms: amount }).nullish(),
  // The following fields occur only in llama-server's `/infill` responses.
  content: text,
  stop_type: text,
  tokens_evaluated: count,
  tokens_predicted: count,
})
type Part = z.output<typeof partSchema>

/** `/api/chat` has the text in `message`, and `/api/generate` in `response`. */
type Field = 'message' | 'response'

interface TextInit {
  readonly model: string
  readonly field: Field
  readonly isStream: boolean
  /** The start of the answer, which the client has supplied for the model to continue. */
  readonly prefill: string
}

interface Piece {
  content: string
  thinking: string
  logprobs: unknown[]
  tool_calls?: readonly object[]
}

const nothing = (): Piece => ({ content: '', thinking: '', logprobs: [] })

/** A dummy `context`, which some clients require. Requests that send it back are rejected, since it carries no conversation history. */
const NO_CONTEXT = [0]

export class TextAnswerTranslator implements AnswerTranslator {
  private readonly init: TextInit
  private readonly calls = new ToolCalls()
  private unsent = nothing()
  private firstTokenMs: number | undefined
  private tokenEvents = 0
  private finishReason: string | undefined
  private usage: Part['usage']
  private timings: Part['timings']

  constructor(init: TextInit) {
    this.init = init
  }

  part(json: unknown, now: AnswerTiming): string {
    const part = parseAnswerPart(partSchema, json)
    const [first] = part.choices ?? []
    const said = first?.delta ?? first?.message
    const written = said?.content ?? first?.text ?? part.content ?? ''
    // llama-server repeats the prefill in a non-streaming response, but ollama does not.
    const isEcho = first?.message != null && written.startsWith(this.init.prefill)
    const content = isEcho ? written.slice(this.init.prefill.length) : written
    const thinking = said?.reasoning_content || said?.reasoning || ''
    this.recordMetrics(part)
    this.finishReason = first?.finish_reason || part.stop_type || this.finishReason
    for (const piece of said?.tool_calls ?? []) this.calls.add(piece)
    if (first?.message == null && (content || thinking || said?.tool_calls)) {
      this.firstTokenMs ??= now.elapsedMs
      this.tokenEvents += 1
    }
    this.unsent.content += content
    this.unsent.thinking += thinking
    for (const logprob of first?.logprobs?.content ?? []) this.unsent.logprobs.push(logprob)
    return this.init.isStream && (content || thinking) ? this.flush(now, { done: false }) : ''
  }

  end(now: AnswerTiming): string {
    const { finishReason, init } = this
    if (finishReason === undefined || finishReason === 'abort')
      throw new BadModelResponseError('its answer broke off')
    const isCut = finishReason === 'length' || finishReason === 'limit'
    const calls = this.calls.complete(isCut)
    if (calls.length > 0) this.unsent.tool_calls = calls
    // Clients expect streamed tool calls before the final line, which is where ollama sends them.
    const callsLine = init.isStream && calls.length > 0 ? this.flush(now, { done: false }) : ''
    const context = init.field === 'response' ? NO_CONTEXT : undefined
    const last = { done: true, done_reason: isCut ? 'length' : 'stop', context, ...this.metrics(now) }
    return callsLine + this.flush(now, last)
  }

  private recordMetrics({ usage, timings, tokens_evaluated, tokens_predicted }: Part): void {
    if (usage) this.usage = usage
    else if (tokens_predicted)
      this.usage = { prompt_tokens: tokens_evaluated, completion_tokens: tokens_predicted }
    this.timings = timings ?? this.timings
  }

  /**
   * Clients crash when a metric is missing. Only llama-server reports timings; for other servers, the total time is split at the first
   * streamed token. llama-cpp-python reports no token count in a stream, but sends about one token per event.
   */
  private metrics({ elapsedMs }: AnswerTiming): object {
    const promptMs = this.timings?.prompt_ms ?? this.firstTokenMs ?? 0
    const evalMs = this.timings?.predicted_ms ?? elapsedMs - promptMs
    return {
      total_duration: msToNanoseconds(elapsedMs),
      load_duration: msToNanoseconds(elapsedMs - promptMs - evalMs),
      prompt_eval_count: this.usage?.prompt_tokens ?? 0,
      prompt_eval_duration: msToNanoseconds(promptMs),
      eval_count: this.usage?.completion_tokens ?? this.tokenEvents,
      eval_duration: msToNanoseconds(evalMs),
    }
  }

  private flush(now: AnswerTiming, more: object): string {
    const piece = this.unsent
    this.unsent = nothing()
    return line(this.init.model, this.init.field, piece, now, more)
  }
}

function line(model: string, field: Field, piece: Piece, { createdAt }: AnswerTiming, more: object): string {
  const { content, tool_calls } = piece
  const thinking = piece.thinking || undefined
  const said =
    field === 'message'
      ? { message: { role: 'assistant', content, thinking, tool_calls } }
      : { response: content, thinking }
  const logprobs = piece.logprobs.length > 0 ? piece.logprobs : undefined
  return `${JSON.stringify({ model, created_at: createdAt, ...said, ...more, logprobs })}\n`
}

/** The answer to a request that only loads or unloads a model. */
export const buildLoadOrUnloadAnswer = (
  model: string,
  field: Field,
  reason: 'load' | 'unload',
  now: AnswerTiming,
): string => line(model, field, nothing(), now, { done: true, done_reason: reason })

/** Overhead charged for each tool call, so that empty calls also count toward the size limit. */
const CALL_CHARS = 256

/** Reassembles streamed tool calls, because ollama's clients expect each call complete, with its arguments as an object. */
class ToolCalls {
  private readonly calls = new Map<number, { id: string; name: string; text: string }>()
  private chars = 0

  add({ index, id, function: piece }: z.output<typeof callPiece>): void {
    // Without an index (as in non-streaming responses), a piece with an id or name starts a new tool call.
    const at = index ?? this.calls.size - (id || piece?.name ? 0 : 1)
    const call = this.calls.get(at) ?? { id: '', name: '', text: '' }
    const before = this.calls.has(at) ? call.id.length + call.name.length + call.text.length : -CALL_CHARS
    // llama-cpp-python repeats the id and the name in every piece.
    call.id ||= id ?? ''
    call.name ||= piece?.name ?? ''
    call.text += piece?.arguments ?? ''
    this.calls.set(at, call)
    this.chars += call.id.length + call.name.length + call.text.length - before
    if (this.chars > LIMITS.modelTranslatedBytesMax)
      throw new BadModelResponseError('its tool calls are too long')
  }

  complete(isCut: boolean): readonly object[] {
    return [...this.calls.values()].map(({ id, name, text }, index) => {
      const given = tryOrUndefined(() =>
        passthroughObjectSchema.parse(JSON.parse(text || (isCut ? '' : '{}'))),
      )
      if (given !== undefined && name !== '')
        return { id: id || undefined, function: { index, name, arguments: given } }
      throw new BadModelResponseError(
        isCut
          ? 'a tool call was cut off by `num_predict` or by the end of the context'
          : 'a tool call has no name, or its arguments are no JSON object',
      )
    })
  }
}
