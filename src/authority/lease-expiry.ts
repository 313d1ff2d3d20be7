/**
 * The leader's half of the timing argument: a lease may be expired only when its holder is certainly terminated.
 *
 * The holder counts `T·(1−ρ)` from when it *sent* its request. The leader counts `T·(1+ρ)` from when it *applied* the
 * request, which is later in real time, whatever the network does. Let the rate of each clock be within ρ of real time.
 * Then the holder's span ends by `sent + T·(1−ρ)/(1−ρ) = sent + T`, and the leader's not before `applied +
 * T·(1+ρ)/(1+ρ) = applied + T`. Both clocks count suspended time; a leader whose clock did not would only expire leases
 * later. A new leader does not know when its predecessor applied a request. So it restarts the full span of every live
 * lease when an entry of its own term has committed: every renewal that was answered earlier lies before that entry in
 * its log.
 *
 * At most one proposal of up to `LIMITS.expireBatchMax` leases is under way at a time, however many are due and however
 * long the commit takes. So mass expiry cannot flood the log. A proposal in a leader's own log is lost only together
 * with the leadership, which also ends everything here, so no timeout is needed to repeat it. An outdated proposal does
 * no harm, because `expireLeases` checks the term and the renewals.
 */
import { type BootMs, bootMs, type LeaseId, LIMITS } from '../base/index.ts'
import { DeadlineHeap, type DeadlineHeapItem } from './deadline-heap.ts'
import type { Lease } from './rows.ts'
import { isTakeoverWait } from './takeover-wait.ts'

/** The delay before retrying a rejected expiry proposal. Rejection means that the leader is overloaded, and expiry is not urgent. */
const RETRY_AFTER_MS = 500

interface Span extends DeadlineHeapItem {
  readonly leaseId: LeaseId
  renewals: number
}

type ExpiryBatch = readonly { readonly leaseId: LeaseId; readonly renewals: number }[]

const NOTHING: ExpiryBatch = []

/** How long after its last grant or renewal a lease may be expired: `T·(1+ρ)`. */
export function expirySpanMs(ttlMs: number, driftRatio: number): number {
  return ttlMs * (1 + driftRatio)
}

export class LeaseExpiry {
  private readonly driftRatio: number
  private readonly spans = new Map<LeaseId, Span>()
  private deadlines = new DeadlineHeap<Span>()
  private leading = false
  private underWay: ExpiryBatch | undefined
  private notBefore = Number.NEGATIVE_INFINITY

  /** @param driftRatio ρ: how far a machine's clock rate may differ from real time, e.g. 0.01. */
  constructor(driftRatio: number) {
    this.driftRatio = driftRatio
  }

  /**
   * Called when this node leads and an entry of its term has committed. Every live lease gets a full span from now. During the wait
   * after a takeover, no lease expires before the wait ends, because the old leader may have renewed any lease with a longer TTL.
   */
  begin(live: readonly Lease[], now: BootMs): void {
    this.end()
    this.leading = true
    const wait = live.find(isTakeoverWait)
    for (const lease of live) this.start(lease, now, wait === undefined ? 0 : this.spanMs(wait))
  }

  /** Stops tracking all leases. Called when this node loses leadership. */
  end(): void {
    this.leading = false
    this.spans.clear()
    this.deadlines = new DeadlineHeap()
    this.underWay = undefined
    this.notBefore = Number.NEGATIVE_INFINITY
  }

  /**
   * Starts or restarts a lease's expiry timer. For a node, `now` is when the grant or renewal was applied. For a legacy client, it is the
   * time of the proposal, because the client relies on the expiry time that it received.
   */
  start(lease: Lease, now: BootMs, atLeastMs = 0): void {
    if (!this.leading) return
    const { leaseId, renewals } = lease
    const deadline = bootMs(now + Math.max(this.spanMs(lease), atLeastMs))
    const span = this.spans.get(leaseId)
    if (span === undefined) {
      const fresh: Span = { leaseId, renewals, deadline, place: 0 }
      this.spans.set(leaseId, fresh)
      this.deadlines.add(fresh)
    } else {
      span.renewals = renewals
      span.deadline = deadline
      this.deadlines.moved(span)
    }
  }

  private spanMs({ ttlMs, client }: Lease): number {
    return client === undefined ? expirySpanMs(ttlMs, this.driftRatio) : ttlMs
  }

  get isIdle(): boolean {
    return this.spans.size === 0
  }

  /** Stops tracking a lease that has ended. */
  forget(leaseId: LeaseId): void {
    const span = this.spans.get(leaseId)
    if (span === undefined) return
    this.spans.delete(leaseId)
    this.deadlines.remove(span)
  }

  /**
   * The leases to propose for expiry now. Empty while a proposal is under way. The returned batch counts as under way until `settled` is
   * called with it. The call takes O(1) while no lease is due, however many leases are live.
   */
  due(now: BootMs): ExpiryBatch {
    if (this.underWay !== undefined || now < this.notBefore) return NOTHING
    const spans = this.deadlines.due(now, LIMITS.expireBatchMax)
    if (spans.length === 0) return NOTHING
    this.underWay = spans.map(({ leaseId, renewals }) => ({ leaseId, renewals }))
    return this.underWay
  }

  /**
   * Records the outcome of proposing `batch`. The next batch may follow at once after `applied`, and after a pause after `failed`. A
   * batch from an earlier leadership is ignored.
   */
  settled(batch: ExpiryBatch, outcome: 'applied' | 'failed', now: BootMs): void {
    if (batch !== this.underWay) return
    this.underWay = undefined
    if (outcome === 'failed') this.notBefore = now + RETRY_AFTER_MS
  }
}
