/**
 * Tells whether an answer is complete when HTTP cannot. A server that sends neither a length nor chunks ends every answer
 * by closing the connection, and so does one that crashes.
 */
import { JsonOutline } from './json-outline.ts'

/** The last event or line of each dialect. Quotes in the text of a model are escaped, so none of this matches there. */
const LAST_PART =
  /\ndata: ?\[DONE\]|\nevent: ?(message_stop|error)\b|"(done|stop)": ?true|"finish_reason": ?"|"type": ?"(message_stop|response\.(completed|incomplete|failed))"|\{"error": ?["{]/
const OVERLAP_CHARS = 64

interface AnswerEnd {
  read(chunk: Buffer): void
  readonly isComplete: boolean
}

/** `undefined` for a type whose end cannot be recognised. */
export function answerEndOf(contentType: string): AnswerEnd | undefined {
  if (contentType.startsWith('application/json')) return new JsonOutline()
  return /^(text\/event-stream|application\/x-ndjson)/.test(contentType) ? new StreamEnd() : undefined
}

class StreamEnd implements AnswerEnd {
  isComplete = false
  private tail = '\n'

  read(chunk: Buffer): void {
    const text = this.tail + chunk.toString('latin1')
    this.isComplete ||= LAST_PART.test(text)
    this.tail = text.slice(-OVERLAP_CHARS)
  }
}
