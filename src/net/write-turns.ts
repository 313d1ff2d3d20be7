/**
 * Lets the byte streams and the output of tasks on one connection write one part each in turn, and nothing while the
 * connection is full. When it has space again, libp2p tells every stream so. If each of them wrote at once, heartbeats
 * would wait behind megabytes on a slow line. For the same reason parts begin small, and grow only by what the connection has taken at once.
 */
import { LIMITS } from '../base/index.ts'

export interface Writer {
  readonly isBlocked: boolean
  /** Writes one part, and asks for another turn if there is more. @returns its size, or 0 if the connection is full now. */
  writePart(bytesMax: number): number
}

export class WriteTurns {
  /** In the order of their turns. */
  private readonly waiting = new Set<Writer>()
  private isDue = false
  private partBytes: number = LIMITS.peerWriteBytesMax

  ask(writer: Writer): void {
    this.waiting.add(writer)
    this.goOn()
  }

  /** A writer may not be blocked any more. */
  goOn(): void {
    if (this.isDue) return
    this.isDue = true
    // The streams that take no turns write in the first microtask, and so before these.
    queueMicrotask(() => queueMicrotask(() => this.run()))
  }

  leave(writer: Writer): void {
    this.waiting.delete(writer)
  }

  private run(): void {
    this.isDue = false
    // A writer that asks again during the loop is added at the end, and has its next turn there.
    for (const writer of this.waiting) {
      if (writer.isBlocked) continue
      this.waiting.delete(writer)
      const taken = writer.writePart(this.partBytes)
      this.partBytes =
        taken === 0
          ? LIMITS.peerWriteBytesMax
          : Math.min(this.partBytes + taken, LIMITS.peerBulkWriteBytesMax)
    }
  }
}
