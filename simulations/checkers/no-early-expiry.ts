/**
 * No lease expires before its TTL. On the holder's clock, at least `T·(1−ρ)` must have passed since the last grant or
 * renewal was applied, and also since the holder sent the last one that was answered. The authority promises the first.
 * The holder relies on the second, which also finds an answer without a log entry. For the lease of a legacy client
 * only the second is checked, because its span begins before its entry is applied. The real clock rates are used, and
 * the suite omits this checker in runs that exceed the drift bound. It does not judge the lease of a machine that follows an
 * earlier log than the others (`takeovers.ts`).
 *
 * An answer does not tell from which log it comes. A takeover applies the uncommitted entries of its copy, and its leader
 * answers a repeated renewal among them without a new entry, while the old log may never get that renewal. So an answer binds
 * only the newest log at its time, and later ones. Likewise, an entry that the old log applies after a takeover does not bind
 * the new log, which has applied its copy earlier.
 */
import type { LeaseId, PeerId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import { isClient } from './client-holder.ts'
import type { Clocks } from './clocks.ts'
import type { Takeovers } from './takeovers.ts'

/** Tolerance for rounding errors in sums of clock readings. No timer of the cores is finer. */
const ROUNDING_MS = 0.001

interface Span {
  readonly holder: PeerId
  /** The first index of the log in which the lease was granted or renewed last. */
  log: number
  /** The first index of the newest log at that time. */
  newestLog: number
  spanMs: number
  /** Beginning of the span, on the holder's clock. */
  fromMs: number
  /** When the holder sent the last request that was answered, by the first index of the newest log at the time of the answer. */
  readonly sentMs: Map<number, number>
  expiredMs: number | undefined
  /** The first index of the log in which the lease expired. It may go on in another one. */
  expiredIn: number | undefined
}

interface Sent {
  readonly leaseId: LeaseId | undefined
  readonly localMs: number
}

export class NoEarlyExpiry implements Checker {
  readonly name = 'no-early-expiry'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly clocks: Clocks
  private readonly takeovers: Takeovers
  private readonly driftRatio: number
  private readonly spans = new RecentMap<LeaseId, Span>(REMEMBERED_ENDED_MAX)
  /** Outstanding requests with which a holder starts a span, by `client op`. */
  private readonly sent = new Map<string, Sent>()

  constructor(
    sink: Sink,
    { leases, clocks, takeovers }: { leases: AppliedLeases; clocks: Clocks; takeovers: Takeovers },
    driftRatio: number,
  ) {
    this.sink = sink
    this.leases = leases
    this.clocks = clocks
    this.takeovers = takeovers
    this.driftRatio = driftRatio
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'lease-granted':
        if (this.leases.isFirstApply(observation)) this.granted(observation)
        return
      case 'lease-renewed':
        if (this.leases.isFirstApply(observation)) this.restart(observation)
        return
      case 'lease-ended':
        if (observation.how === 'expired' && this.leases.isFirstApply(observation)) this.expired(observation)
        return
      case 'op-invoked':
        return this.invoked(observation)
      case 'op-answered':
        return this.answered(observation)
      case 'op-lost':
        this.sent.delete(`${observation.client} ${observation.op}`)
        return
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private granted({ leaseId, holder, ttlMs, index, atMs }: Observed<'lease-granted'>): void {
    this.spans.set(leaseId, {
      holder,
      log: this.takeovers.logOf(index),
      newestLog: this.takeovers.newestLog,
      spanMs: this.spanOf(ttlMs),
      fromMs: isClient(holder) ? Number.NEGATIVE_INFINITY : this.clocks.localMs(holder, atMs),
      sentMs: new Map(),
      expiredMs: undefined,
      expiredIn: undefined,
    })
  }

  private restart({ leaseId, ttlMs, index, atMs }: Observed<'lease-renewed'>): void {
    const span = this.spans.get(leaseId)
    if (span === undefined) return
    span.log = this.takeovers.logOf(index)
    span.newestLog = this.takeovers.newestLog
    if (!isClient(span.holder)) span.fromMs = this.clocks.localMs(span.holder, atMs)
    span.spanMs = this.spanOf(ttlMs)
  }

  private spanOf(ttlMs: number): number {
    return ttlMs * (1 - this.driftRatio)
  }

  private expired({ leaseId, node, index, atMs }: Observed<'lease-ended'>): void {
    const span = this.spans.get(leaseId)
    const log = this.takeovers.logOf(index)
    // The leader of an earlier log does not know that the lease goes on in a later one.
    if (span === undefined || log < span.log) return
    span.expiredMs = this.clocks.localMs(span.holder, atMs)
    span.expiredIn = log
    const binding = [...span.sentMs].filter(([answeredIn]) => answeredIn <= log).map(([, sentMs]) => sentMs)
    if (log === span.log || log > span.newestLog) binding.push(span.fromMs)
    this.judge(leaseId, span, Math.max(...binding), 'it was granted or renewed', node, atMs)
  }

  private invoked({ client, op, node, call, atMs }: Observed<'op-invoked'>): void {
    const starts = call.kind === 'renew' || (call.kind === 'grant' && call.holder === node)
    if (!starts) return
    const leaseId = call.kind === 'renew' ? call.leaseId : undefined
    this.sent.set(`${client} ${op}`, { leaseId, localMs: this.clocks.localMs(node, atMs) })
  }

  private answered({ client, op, node, outcome, atMs }: Observed<'op-answered'>): void {
    const name = `${client} ${op}`
    const sent = this.sent.get(name)
    this.sent.delete(name)
    if (sent === undefined || !outcome.ok) return
    const leaseId = sent.leaseId ?? outcome.leaseId
    const span = leaseId === undefined ? undefined : this.spans.get(leaseId)
    if (leaseId === undefined || span === undefined || span.holder !== node) return
    const log = this.takeovers.newestLog
    span.sentMs.set(log, Math.max(span.sentMs.get(log) ?? sent.localMs, sent.localMs))
    if (span.expiredIn === log)
      this.judge(leaseId, span, sent.localMs, 'its holder sent a request that succeeded', node, atMs)
  }

  private judge(leaseId: LeaseId, span: Span, from: number, since: string, node: PeerId, atMs: number): void {
    const passed = (span.expiredMs ?? 0) - from
    if (passed >= span.spanMs - ROUNDING_MS || this.takeovers.isWaived(span.holder, span.log)) return
    const message = `lease ${leaseId} expired ${passed.toFixed(3)} ms (clock of ${span.holder}) after ${since}; its span is ${span.spanMs.toFixed(3)} ms`
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
