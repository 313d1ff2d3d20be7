/**
 * Hybrid logical time (Kulkarni et al., 2014): the wall clock as long as it advances, and a counter when it does not.
 *
 * When a person sees an order, disagrees and gives another one, the second order has to win on every machine, even if
 * it was given on a machine whose clock is behind. So the clock remembers every time that it has seen, and the next
 * time is later than all of them. Apart from that, the times are those of the wall clock, as a person expects.
 *
 * Rejected: the wall clock alone (a machine whose clock is behind could never lift an order), and a Lamport counter
 * alone (of two orders on two sides of a partition it would prefer the side with more history, not the later order).
 */
import { LIMITS } from '../base/index.ts'

export interface HybridTime {
  /** Unix time in ms: the highest wall-clock reading seen from any machine. */
  readonly wallMs: number
  /** Distinguishes times with the same `wallMs`. */
  readonly counter: number
}

/** Negative when `left` is earlier, 0 when the two are equal. */
export function compareHybridTimes(left: HybridTime, right: HybridTime): number {
  return left.wallMs - right.wallMs || left.counter - right.counter
}

export class HybridClock {
  private last: HybridTime = { wallMs: 0, counter: 0 }

  /** Ensures that `next` returns only times later than `time`. */
  observe(time: HybridTime): void {
    if (compareHybridTimes(time, this.last) > 0) this.last = { wallMs: time.wallMs, counter: time.counter }
  }

  /** A time later than all that were returned or observed, and not earlier than the wall clock. */
  next(wallMs: number): HybridTime {
    const { last } = this
    if (wallMs > last.wallMs) this.last = { wallMs, counter: 0 }
    else if (last.counter < LIMITS.orderCounterMax) this.last = { ...last, counter: last.counter + 1 }
    else this.last = { wallMs: last.wallMs + 1, counter: 0 }
    return this.last
  }
}
