/** Turns embeddings into an answer to `/api/embed` or `/api/embeddings`, vector by vector, because a batch can be huge. */
import { z } from 'zod'
import {
  type AnswerTiming,
  type AnswerTranslator,
  BadModelResponseError,
  msToNanoseconds,
  parseAnswerPart,
} from './translator.ts'

const itemSchema = z.object({
  index: z.int().optional(),
  embedding: z.custom<readonly number[]>((value) => Array.isArray(value) && value.every(Number.isFinite)),
})
const restSchema = z.object({
  usage: z.object({ prompt_tokens: z.int().nonnegative() }).optional().catch(undefined),
})

interface VectorsInit {
  readonly model: string
  readonly count: number
  /** True for the older route `/api/embeddings`, which returns a single, unnormalized vector. */
  readonly isLegacy: boolean
  readonly dimensions: number | null | undefined
}

/** Enough digits for a float32. */
const DIGITS = 9

export class EmbeddingsTranslator implements AnswerTranslator {
  private readonly init: VectorsInit
  private sent = 0
  private tokens: number | undefined

  constructor(init: VectorsInit) {
    this.init = init
  }

  item(json: unknown): string {
    // Skip objects inside `usage`. They are passed here only because they have the same nesting depth as the vectors.
    if (!('embedding' in Object(json))) return ''
    const { index = this.sent, embedding } = parseAnswerPart(itemSchema, json)
    if (index !== this.sent || index >= this.init.count)
      throw new BadModelResponseError('its vectors are out of order')
    // llama-server ignores `dimensions`, so the vector is truncated here, as ollama would do.
    const vector = this.init.isLegacy
      ? embedding
      : normalized(embedding.slice(0, this.init.dimensions || undefined))
    return (this.sent++ === 0 ? this.opening() : ',') + JSON.stringify(vector)
  }

  part(json: unknown): string {
    this.tokens = parseAnswerPart(restSchema, json).usage?.prompt_tokens
    return ''
  }

  end({ elapsedMs }: AnswerTiming): string {
    const { count, isLegacy } = this.init
    if (this.sent !== count)
      throw new BadModelResponseError(`it has answered ${count} texts with ${this.sent} vectors`)
    const opening = count === 0 ? this.opening() : ''
    if (isLegacy) return `${opening}${count === 0 ? '[]' : ''}}\n`
    const metrics = { total_duration: msToNanoseconds(elapsedMs), prompt_eval_count: this.tokens }
    return `${opening}],${JSON.stringify(metrics).slice(1)}\n`
  }

  private opening(): string {
    return this.init.isLegacy ? '{"embedding":' : `{"model":${JSON.stringify(this.init.model)},"embeddings":[`
  }
}

function normalized(vector: readonly number[]): readonly number[] {
  const scale = 10 ** DIGITS
  const length = Math.sqrt(vector.reduce((sum, value) => sum + value * value, 0)) || 1
  return vector.map((value) => Math.round((value / length) * scale) / scale)
}
