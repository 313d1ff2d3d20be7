/**
 * Divides one connection's budget of in-flight data among its active byte streams. On a slow link a heartbeat queues behind all that
 * data, so the total must not grow with the number of streams.
 */
import { LIMITS } from '../base/index.ts'

/** A stream that is idle for this long no longer counts as active. */
const ACTIVE_MS = 1000

export class StreamWindowBudget {
  private readonly lastData = new Map<object, number>()

  carried(stream: object): void {
    this.lastData.set(stream, performance.now())
  }

  leave(stream: object): void {
    this.lastData.delete(stream)
  }

  /** The current limit on each stream's receive window, in bytes: an equal share of the connection's budget. */
  get windowMax(): number {
    const since = performance.now() - ACTIVE_MS
    let active = 0
    for (const at of this.lastData.values()) if (at > since) active += 1
    const share = Math.floor(LIMITS.streamWindowBytesMax / Math.max(1, active))
    return Math.max(LIMITS.streamWindowBytesMin, share)
  }
}
