import { type Clock, LIMITS } from '../../base/index.ts'

/**
 * A good line fills a window in much less time than this many times the shortest acknowledgement. A reader that takes
 * the output slowly needs more, and then a larger window would only fill its memory.
 */
const ROUND_TRIPS_IN_FLIGHT = 4
/**
 * The best of this many measurements counts. A lost packet holds back all acknowledgements for some round trips,
 * although the line is as fast as before.
 */
const MEASUREMENTS = 8
/** The shortest acknowledgement is that of a small piece on idle machines. Full pieces need this long to pass all processes and the disk. */
const ROUND_TRIP_MS_MIN = 8

/**
 * How much output may be under way. An acknowledgement takes a round trip and a write to disk, so the window that is
 * enough on a LAN would leave a long line idle for most of the time.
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

  /** The submitter has reconnected, perhaps over another path. */
  startOver(): void {
    this.shortestMs = Number.POSITIVE_INFINITY
    this.bytesPerMs = []
    this.measured = undefined
  }

  /** @param total all bytes that were sent so far. */
  sent(total: number): void {
    this.measured ??= { end: total, sentAt: this.clock.now(), before: this.acknowledged }
  }

  /** @param total all bytes that the submitter has so far. */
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
