import { type Clock, LIMITS } from '../../base/index.ts'

/** The window size as a multiple of the bandwidth-delay product. Ample for a good link; with a slow reader, a larger window would only fill the reader's memory. */
const ROUND_TRIPS_IN_FLIGHT = 4
/** Throughput is the maximum of this many samples, because a lost packet delays acknowledgements for a few round trips although the link is no slower. */
const MEASUREMENTS = 8
/** A lower bound for the round-trip estimate. Small chunks on idle machines are faster, but full ones need this long through all processes and the disk. */
const ROUND_TRIP_MS_MIN = 8

/**
 * An adaptive limit on unacknowledged output. An acknowledgement takes a round trip and a disk write, so a window sized for a LAN would
 * leave a high-latency link mostly idle.
 */
export class SendWindow {
  private readonly clock: Pick<Clock, 'now'>
  private size: number = LIMITS.outputWindowBytesMin
  private shortestMs = Number.POSITIVE_INFINITY
  private bytesPerMs: readonly number[] = []
  private acknowledged = 0
  private measured: { readonly end: number; readonly sentAt: number; readonly before: number } | undefined

  constructor(clock: Pick<Clock, 'now'>) {
    this.clock = clock
  }

  get bytes(): number {
    return this.size
  }

  /** Resets the measurements after a reconnect, which may use another network path. */
  startOver(): void {
    this.shortestMs = Number.POSITIVE_INFINITY
    this.bytesPerMs = []
    this.measured = undefined
  }

  /** Records a send, and starts a round-trip measurement if none is running. @param total all bytes sent so far. */
  sent(total: number): void {
    this.measured ??= { end: total, sentAt: this.clock.now(), before: this.acknowledged }
  }

  /** Records an acknowledgement and adapts the window size. @param total all bytes that the submitter has acknowledged. */
  received(total: number): void {
    this.acknowledged = total
    const { measured } = this
    if (measured === undefined || total < measured.end) return
    this.measured = undefined
    const tookMs = Math.max(1, this.clock.now() - measured.sentAt)
    this.shortestMs = Math.max(ROUND_TRIP_MS_MIN, Math.min(tookMs, this.shortestMs))
    this.bytesPerMs = [...this.bytesPerMs, (total - measured.before) / tookMs].slice(-MEASUREMENTS)
    const wanted = Math.max(...this.bytesPerMs) * this.shortestMs * ROUND_TRIPS_IN_FLIGHT
    this.size = Math.min(Math.max(wanted, LIMITS.outputWindowBytesMin), LIMITS.outputWindowBytesMax)
  }
}
