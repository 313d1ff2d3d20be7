/**
 * Memory for bodies, counted over all connections, because with a limit per body alone a thousand clients could hold a
 * thousand bodies. A client that finds no space is told to retry. There is no queue, since a queue could grow.
 */
export class ByteBudget {
  private readonly bytesMax: number
  private taken = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** Reserves space. @returns whether there was enough; if so, the caller has to give it back. */
  take(bytes: number): boolean {
    if (this.taken + bytes > this.bytesMax) return false
    this.taken += bytes
    return true
  }

  giveBack(bytes: number): void {
    this.taken -= bytes
  }
}
