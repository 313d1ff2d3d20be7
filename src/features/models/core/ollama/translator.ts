/** The interface for translating a model server's response to ollama's format, and helpers for parsing server errors. */
import type { z } from 'zod'
import { LIMITS } from '../../../../base/index.ts'

export interface AnswerTiming {
  /** The current time as an RFC 3339 timestamp. */
  readonly createdAt: string
  /** Milliseconds since the request was sent to the model server. */
  readonly elapsedMs: number
}

/** Translates one response incrementally. Each method returns the text to send to the client (possibly empty), or throws `BadModelResponseError`. */
export interface AnswerTranslator {
  /** Translates one event of a streamed response, or the whole body of a non-streamed one. */
  part(json: unknown, now: AnswerTiming): string
  /** Translates one item of the document's list. If this method exists, `part` gets only the rest of the document, after all items. */
  item?(json: unknown): string
  end(now: AnswerTiming): string
}

/** A model server's response could not be translated. The message may quote the prompt, so it is never logged. */
export class BadModelResponseError extends Error {}

/** Finds the error message in the response formats of llama-server and OpenAI, whisper.cpp, vLLM and FastAPI. */
export function findServerErrorText(json: unknown): string | undefined {
  const { error, message, detail } = Object(json)
  const text: unknown = [error?.message, error, message, detail].find((one) => typeof one === 'string')
  return typeof text === 'string' ? text.slice(0, LIMITS.errorTextBytesMax) : undefined
}

export function parseAnswerPart<Part>(schema: z.ZodType<Part>, json: unknown): Part {
  if (Object(json).error)
    throw new BadModelResponseError(findServerErrorText(json) ?? 'it has reported an error')
  const part = schema.safeParse(json).data
  if (part === undefined) throw new BadModelResponseError("its answer is not in OpenAI's dialect")
  return part
}

export const msToNanoseconds = (ms: number): number => Math.max(0, Math.round(ms * 1e6))
