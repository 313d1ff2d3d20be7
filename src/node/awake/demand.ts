import { LIMITS } from '../../base/index.ts'

/** Turns signs of work into one period with a lock, so that many short tasks share it. Pure. */
export class Demand {
  private firstAt = Number.NEGATIVE_INFINITY
  private lastAt = Number.NEGATIVE_INFINITY

  note(now: number): void {
    if (!this.isRecent(now)) this.firstAt = now
    this.lastAt = now
  }

  isRecent(now: number): boolean {
    return now - this.lastAt < LIMITS.sleepLockLingerMsMax
  }

  needsLock(now: number): boolean {
    return this.isRecent(now) && this.lastAt - this.firstAt >= LIMITS.sleepLockWorkMsMin
  }
}
