/**
 * Writes the standard input of one command, and tells how much of it the command has read. What is still in the pipe when the command ends
 * was not read, and stays with whoever sent it.
 */
import type { CommandInput } from './command-starter.ts'

/** Longest time between two polls of a pipe that is not empty. From then on, the guardian polls at even intervals. */
const POLL_MS_MAX = 32

export class InputPump {
  private readonly input: CommandInput
  private readonly tell: (readBytes: number) => void
  /** Pieces that are not in the pipe yet, the first one being written. */
  private readonly waiting: Uint8Array[] = []
  private isEnded = false
  private writtenBytes = 0
  private toldBytes = 0
  private timer: NodeJS.Timeout | undefined

  /** @param tell gets the total, and only when it has grown. */
  constructor(input: CommandInput, tell: (readBytes: number) => void) {
    this.input = input
    this.tell = tell
  }

  write(piece: Uint8Array): void {
    this.waiting.push(piece)
    if (this.waiting.length === 1) this.writeNext()
  }

  /** No more input follows. */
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

  /** Nothing of the command is left. */
  close(): void {
    clearTimeout(this.timer)
    this.poll()
    this.input.close()
  }

  /** One piece at a time, so that the sender hears of each piece that was read and not only of all together. */
  private writeNext(): void {
    const [piece] = this.waiting
    if (piece === undefined) return void (this.isEnded && this.input.pipe.end())
    this.input.pipe.write(piece, (failure) => {
      // The command has ended. Its end is reported elsewhere.
      if (failure) return
      this.writtenBytes += piece.length
      this.waiting.shift()
      this.writeNext()
      // Nobody waits for the message that a terminal has taken a key, and it would only delay the echo.
      if (!this.input.isTyped) this.pollSoon(1)
    })
  }

  /** Most commands read at once, and the next piece may wait until they have. */
  private pollSoon(afterMs: number): void {
    clearTimeout(this.timer)
    this.poll()
    if (this.toldBytes < this.writtenBytes && afterMs <= POLL_MS_MAX)
      this.timer = setTimeout(() => this.pollSoon(2 * afterMs), afterMs)
  }
}
