import { LIMITS } from '../base/index.ts'

/** Shares the memory for received bytes among all byte streams of the node. */
export class ReceiveWindowPool {
  private used = 0

  /** Reserves the minimum window for a new stream. Returns false if the pool is full. */
  take(): boolean {
    return this.takeUpTo(LIMITS.streamWindowBytesMin, LIMITS.streamBytesMax)
  }

  /** Reserves bytes to grow a window. A quarter of the pool stays free, so that a few fast streams cannot block new ones. */
  takeMore(bytes: number): boolean {
    return this.takeUpTo(bytes, (LIMITS.streamBytesMax * 3) / 4)
  }

  give(bytes: number): void {
    this.used -= bytes
  }

  private takeUpTo(bytes: number, max: number): boolean {
    if (this.used + bytes > max) return false
    this.used += bytes
    return true
  }
}
