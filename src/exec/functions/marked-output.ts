import { createFrameSplitter } from '../frames.ts'

/**
 * Splits a function host's output stream at the call's random delimiter (`mark`). The handler's output comes before it. On `stdout`, the
 * result frame follows; anything later is ignored.
 */
export class CallOutputSplitter {
  private readonly mark: Buffer
  /** Trailing bytes that are held back, because they may be the start of the delimiter. */
  private held: Buffer = Buffer.alloc(0)
  /** Whether the delimiter has been seen, which ends the handler's output. */
  isOver = false
  private readonly readFrame: (piece: Buffer) => void
  /** The frame after the mark, once it is complete. */
  result: Uint8Array | undefined

  constructor(mark: Buffer) {
    this.mark = mark
    this.readFrame = createFrameSplitter((frame) => {
      this.result ??= frame
    })
  }

  /** @returns the handler's output in `chunk`, without delimiter and result. @throws CodedError `limit.exceeded`: the result is too large. */
  push(chunk: Uint8Array): Uint8Array {
    if (this.isOver) {
      this.readFrame(Buffer.from(chunk))
      return EMPTY
    }
    const bytes =
      this.held.length === 0
        ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
        : Buffer.concat([this.held, chunk])
    const at = bytes.indexOf(this.mark)
    if (at >= 0) {
      this.isOver = true
      this.held = EMPTY
      this.readFrame(bytes.subarray(at + this.mark.length))
      return bytes.subarray(0, at)
    }
    const end = bytes.length - this.possibleBegin(bytes)
    this.held = bytes.subarray(end)
    return bytes.subarray(0, end)
  }

  /** The bytes held back as a possible start of the mark. If the stream ends here, they are ordinary output. */
  rest(): Uint8Array {
    return this.held
  }

  /** Number of bytes at the end that may be the beginning of the mark. */
  private possibleBegin(bytes: Buffer): number {
    for (let length = Math.min(this.mark.length - 1, bytes.length); length > 0; length--)
      if (bytes.subarray(bytes.length - length).equals(this.mark.subarray(0, length))) return length
    return 0
  }
}

const EMPTY = Buffer.alloc(0)
