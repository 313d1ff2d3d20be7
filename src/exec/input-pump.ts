/** Writes a command's stdin and reports how much of it the command has read. Bytes still in the pipe at exit count as unread, so the sender keeps them. */
import { LIMITS } from '../base/index.ts'
import type { CommandInput } from './command-starter.ts'

/** Upper bound of the backoff for polling a non-empty pipe. After that, the guardian's regular poll takes over. */
const POLL_MS_MAX = 32

export class InputPump {
  private readonly input: CommandInput
  private readonly tell: (readBytes: number) => void
  /** Chunks that are not in the pipe yet. The first chunk is being written. */
  private readonly waiting: Uint8Array[] = []
  private isEnded = false
  private writtenBytes = 0
  private toldBytes = 0
  private timer: NodeJS.Timeout | undefined

  /** @param tell called with the total bytes read, whenever that total grows. */
  constructor(input: CommandInput, tell: (readBytes: number) => void) {
    this.input = input
    this.tell = tell
  }

  write(piece: Uint8Array): void {
    this.waiting.push(piece)
    if (this.waiting.length === 1) this.writeNext()
  }

  /** Closes the command's stdin once all queued chunks are written. */
  end(): void {
    this.isEnded = true
    if (this.waiting.length === 0) this.input.pipe.end()
  }

  poll(): void {
    const readBytes = this.writtenBytes - this.input.unread()
    if (readBytes <= this.toldBytes) return
    this.toldBytes = readBytes
    this.tell(readBytes)
  }

  /** Reports the final byte count and closes the input. Call only after all of the command's processes have exited. */
  close(): void {
    clearTimeout(this.timer)
    this.poll()
    this.input.close()
  }

  /** Writes one chunk at a time, so that progress is reported to the sender after each chunk. */
  private writeNext(): void {
    const [piece] = this.waiting
    if (piece === undefined) return void (this.isEnded && this.input.pipe.end())
    this.input.pipe.write(piece, (failure) => {
      // A failed write means that the command has exited, which is reported elsewhere.
      if (failure) return
      this.writtenBytes += piece.length
      this.waiting.shift()
      this.writeNext()
      if (this.isReportAwaited) this.pollSoon(1)
    })
  }

  /** The sender waits for a report of the first bytes, and when a full piece is unread. The regular poll reports the rest. */
  private get isReportAwaited(): boolean {
    const isPeekedAt = this.toldBytes < 2 * LIMITS.inputPeekBytesMax && !this.input.isTyped
    return isPeekedAt || this.writtenBytes - this.toldBytes >= LIMITS.inputPieceBytesMax
  }

  /** Polls with exponential backoff, because most commands read at once and the sender may be waiting to send the next chunk. */
  private pollSoon(afterMs: number): void {
    clearTimeout(this.timer)
    this.poll()
    if (this.toldBytes < this.writtenBytes && afterMs <= POLL_MS_MAX)
      this.timer = setTimeout(() => this.pollSoon(2 * afterMs), afterMs)
  }
}
