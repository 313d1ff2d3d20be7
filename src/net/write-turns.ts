/**
 * Round-robin scheduler for the bulk writers of one connection: byte streams and task output. Each writes one chunk at a time, and none
 * writes while the connection is full. libp2p notifies all streams when the connection drains; if all wrote at once, heartbeats would
 * queue behind megabytes on a slow link. For the same reason chunks start small, and grow only by what the connection accepted without
 * back-pressure.
 */
import { LIMITS } from '../base/index.ts'

export interface ScheduledBulkWriter {
  readonly isBlocked: boolean
  /** Writes one chunk, and requeues the writer if it has more. @returns the bytes written, or 0 if the connection is full. */
  writePart(bytesMax: number): number
}

export class WriteScheduler {
  /** Writers with pending data, in round-robin order. */
  private readonly waiting = new Set<ScheduledBulkWriter>()
  private isDue = false
  private partBytes: number = LIMITS.peerWriteBytesMax

  ask(writer: ScheduledBulkWriter): void {
    this.waiting.add(writer)
    this.goOn()
  }

  /** Schedules a round of writes. Call it whenever a writer may have become unblocked. */
  goOn(): void {
    if (this.isDue) return
    this.isDue = true
    // Defer by two microtasks, so that non-bulk streams, which flush after one, write first.
    queueMicrotask(() => queueMicrotask(() => this.run()))
  }

  leave(writer: ScheduledBulkWriter): void {
    this.waiting.delete(writer)
  }

  private run(): void {
    this.isDue = false
    // A writer that requeues itself is appended to the set, so this same loop reaches it again.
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
