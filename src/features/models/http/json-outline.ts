/**
 * Follows the nesting of JSON without building its values. `JSON.parse` takes a minute and gigabytes for a body that has
 * millions of arrays, and the node would send no heartbeat meanwhile.
 */
import { LIMITS } from '../../../base/index.ts'

const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a]
const [OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Called for each bracket, comma and colon of the two outer levels. A bracket is on the level that it opens or closes. */
type OnMark = (mark: 'open' | 'close' | 'comma' | 'colon', offset: number, depth: number) => void

export class JsonOutline {
  isTooDeep = false
  private depth = 0
  private outerValues = 0
  private isInText = false
  private isEscaped = false
  private offset = 0
  private readonly onMark: OnMark | undefined

  constructor(onMark?: OnMark) {
    this.onMark = onMark
  }

  /** Whether the bytes so far are one object or list that is closed. */
  get isComplete(): boolean {
    return this.depth === 0 && this.outerValues === 1 && !this.isInText
  }

  read(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.isTooDeep; at++) {
      const byte = chunk[at]
      if (this.isEscaped) this.isEscaped = false
      else if (byte === QUOTE) this.isInText = !this.isInText
      else if (this.isInText) this.isEscaped = byte === BACKSLASH
      else this.outsideText(byte, at)
    }
    this.offset += chunk.length
  }

  private outsideText(byte: number | undefined, at: number): void {
    if (byte === OPEN_LIST || byte === OPEN_OBJECT) {
      if (this.depth++ === 0) this.outerValues += 1
      this.isTooDeep = this.depth > LIMITS.modelBodyDepthMax
      this.mark('open', at)
    } else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
      this.mark('close', at)
      this.depth -= 1
    } else if (byte === COMMA) this.mark('comma', at)
    else if (byte === COLON) this.mark('colon', at)
  }

  private mark(mark: Parameters<OnMark>[0], at: number): void {
    if (this.depth <= 2) this.onMark?.(mark, this.offset + at, this.depth)
  }
}
