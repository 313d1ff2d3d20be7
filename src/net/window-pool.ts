import { LIMITS } from '../base/index.ts'

/** Shares the memory for received bytes among all byte streams of the node. */
export class WindowPool {
  private used = 0

  /** Takes the window of a new stream, unless there is no space for it. */
  take(): boolean {
    return this.takeUpTo(LIMITS.streamWindowBytesMin, LIMITS.streamBytesMax)
  }

  /** For a larger window. A quarter stays free, so that a few fast streams do not keep others from beginning. */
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
