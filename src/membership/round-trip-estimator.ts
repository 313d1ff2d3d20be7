/**
 * Estimates how long an answer of one peer may take, from earlier answers: the estimator of TCP (RFC 6298). A household
 * has paths of 0.2 ms and of 200 ms at once, and no constant suits both. On the first a node would wait needlessly
 * before it asks others; on the second it would ask others for every probe.
 *
 * Each probe has its own number, so an answer is never attributed to another probe (Karn's problem does not arise).
 */

const ALPHA = 1 / 8
const BETA = 1 / 4
const VARIATIONS = 4
const RECENT = 8

export class RoundTripEstimator {
  /** SRTT in RFC 6298. */
  smoothedMs: number
  /** RTTVAR in RFC 6298. */
  variationMs: number
  private recentMs: number[]
  private isOld = false

  constructor(firstMs: number) {
    this.smoothedMs = firstMs
    this.variationMs = firstMs / 2
    this.recentMs = [firstMs]
  }

  add(sampleMs: number): void {
    this.recentMs = this.isOld ? [sampleMs] : [...this.recentMs.slice(1 - RECENT), sampleMs]
    this.isOld = false
    this.variationMs += BETA * (Math.abs(this.smoothedMs - sampleMs) - this.variationMs)
    this.smoothedMs += ALPHA * (sampleMs - this.smoothedMs)
  }

  /** The path's latency, estimated as the shortest recent round trip. The minimum filters out the delays of a nearby but busy machine. */
  get leastMs(): number {
    return Math.min(...this.recentMs)
  }

  /** The number of samples behind `leastMs` that are from the present connection. */
  get samples(): number {
    return this.isOld ? 0 : this.recentMs.length
  }

  /** Called for a new connection, whose path may differ. The next sample replaces the recent ones. */
  startOver(): void {
    this.isOld = true
  }

  /** RTO in RFC 6298, without its lower bound. */
  get timeoutMs(): number {
    return this.smoothedMs + VARIATIONS * this.variationMs
  }
}
