/**
 * A memory budget for bodies across all connections, because with only a per-body limit a thousand clients could hold a thousand bodies.
 * When the budget is exhausted, clients are told to retry. There is no queue, since a queue could grow.
 */
export class ByteBudget {
  private readonly bytesMax: number
  private taken = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** Reserves `bytes`. @returns whether the budget had enough; if so, the caller must call `giveBack` later. */
  take(bytes: number): boolean {
    if (this.taken + bytes > this.bytesMax) return false
    this.taken += bytes
    return true
  }

  giveBack(bytes: number): void {
    this.taken -= bytes
  }
}
