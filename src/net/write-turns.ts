/**
 * Lets the byte streams and the output of tasks on one connection write one part each in turn, and nothing while the
 * connection is full. When it has room again, libp2p tells every stream so. If each of them wrote at once, heartbeats
 * would wait behind megabytes on a slow line.
 */
export interface Writer {
  readonly isBlocked: boolean
  /** Writes one part, and asks for another turn if there is more. */
  writePart(): void
}

export class WriteTurns {
  /** In the order of their turns. */
  private readonly waiting = new Set<Writer>()
  private isDue = false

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
      writer.writePart()
    }
  }
}
