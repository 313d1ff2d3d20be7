import { LIMITS, toCodedError } from '../../base/index.ts'
import { SerialQueue } from '../../os/index.ts'
import type { OutputReader } from '../execution.ts'

/**
 * Lines that a function in this process logs, queued for a reader that may be slow. The handler does not wait for the
 * reader.
 */
export class FunctionLogQueue {
  private readonly reader: OutputReader
  private readonly onFailed: (reason: string) => void
  private readonly deliveries = new SerialQueue()
  private pendingBytes = 0
  private leftOut = 0
  private hasFailed = false

  constructor(reader: OutputReader, onFailed: (reason: string) => void) {
    this.reader = reader
    this.onFailed = onFailed
  }

  add(line: string): void {
    const size = Buffer.byteLength(line)
    if (this.pendingBytes + size > LIMITS.functionLogBytesMax) {
      this.leftOut += 1
      return
    }
    const gap = this.leftOut === 0 ? '' : `(${this.leftOut} lines were left out: the reader was too slow)\n`
    this.leftOut = 0
    this.pendingBytes += size
    void this.deliveries.run(() => this.deliver(Buffer.from(`${gap}${line}\n`), size))
  }

  /** Resolves when all queued lines have been delivered to the reader. */
  async drained(): Promise<void> {
    if (this.leftOut > 0) {
      await this.deliveries.settled
      this.add('(end of the log)')
    }
    await this.deliveries.settled
  }

  private async deliver(bytes: Uint8Array, size: number): Promise<void> {
    try {
      if (!this.hasFailed) await this.reader('stdout', bytes)
    } catch (thrown) {
      this.hasFailed = true
      this.onFailed(`the reader of its output failed: ${toCodedError(thrown).message}`)
    }
    this.pendingBytes -= size
  }
}
