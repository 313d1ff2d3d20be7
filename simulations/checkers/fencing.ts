/**
 * Fencing, whatever the clocks do (P2). Tokens (lease ids) rise strictly for each scope key, each names one grant, and
 * nothing with an older token than the newest has an effect.
 *
 * For a renewal, the newest token is that of the newest grant in the log, because renewals go through the log. For a
 * result at a submitter, it is the newest token under which the task was offered, or under which something already
 * runs. A grant has had no effect if its answer is still under way, or if it was given back because the worker of the
 * previous one returned.
 *
 * A takeover begins with a token that is higher than all before it. Each log then has its own tokens, and the leader of an
 * earlier one does not know those of a later one.
 */
import type { LeaseId, PeerId, ScopeKey } from '../../src/base/index.ts'
import type { LeaseCall, Observation, Observed } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import { isClient } from './client-holder.ts'
import type { Takeovers } from './takeovers.ts'

interface Pending {
  readonly call: LeaseCall
  /** The first index of the log on the disk of the node. */
  readonly log: number
  /** The newest token of the key in that log, when the operation was invoked. */
  readonly newest: LeaseId | undefined
}

export class Fencing implements Checker {
  readonly name = 'fencing'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly takeovers: Takeovers
  private readonly pending = new Map<string, Pending>()
  /** By token: the operation whose answer contained it. */
  private readonly answered = new RecentMap<LeaseId, string>(REMEMBERED_ENDED_MAX)
  private readonly started = new RecentMap<ScopeKey, LeaseId>(REMEMBERED_ENDED_MAX)
  /** The first index of the log in which each lease was renewed last. */
  private readonly renewedIn = new RecentMap<LeaseId, number>(REMEMBERED_ENDED_MAX)
  /** By the first index of the log. */
  private readonly newestTokens = new Map<number, number>()

  constructor(sink: Sink, leases: AppliedLeases, takeovers: Takeovers) {
    this.sink = sink
    this.leases = leases
    this.takeovers = takeovers
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'took-over':
        return this.tookOver(observation)
      case 'lease-granted':
        if (this.leases.isFirstApply(observation)) this.granted(observation)
        return
      case 'lease-renewed':
        if (this.leases.isFirstApply(observation)) this.renewed(observation)
        return
      case 'op-invoked': {
        const { call, client, op, node } = observation
        const log = this.takeovers.logAt(node)
        this.pending.set(`${client} ${op}`, { call, log, newest: this.leases.newestOf(call.key, log) })
        return
      }
      case 'op-lost':
        this.pending.delete(`${observation.client} ${observation.op}`)
        return
      case 'op-answered':
        return this.opAnswered(observation)
      case 'execution-started':
        if (observation.leaseId !== 0 && observation.leaseId > 0)
          raise(this.started, observation.key, observation.leaseId)
        return
      case 'result-judged':
        if (observation.accepted) this.resultAccepted(observation)
        return
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private tookOver({ node, atMs, index }: Observed<'took-over'>): void {
    const newest = Math.max(0, ...this.newestTokens.values())
    if (index <= newest) this.report(`takes over at ${index}, after token ${newest} was granted`, node, atMs)
  }

  private granted({ node, atMs, key, leaseId, index }: Observed<'lease-granted'>): void {
    const log = this.takeovers.logOf(index)
    const newestToken = this.newestTokens.get(log) ?? 0
    const before = this.leases.newestOf(key, index)
    if (before !== undefined && leaseId <= before)
      this.report(`grants ${key} under token ${leaseId} after token ${before}`, node, atMs)
    else if (leaseId <= newestToken)
      this.report(
        `grants ${key} under token ${leaseId}, which is not new (the newest was ${newestToken})`,
        node,
        atMs,
      )
    this.newestTokens.set(log, Math.max(newestToken, leaseId))
  }

  private renewed({ node, atMs, key, leaseId, index }: Observed<'lease-renewed'>): void {
    this.renewedIn.set(leaseId, this.takeovers.logOf(index))
    const newest = this.leases.newestOf(key, index)
    if (newest !== undefined && newest > leaseId)
      this.report(`renews ${key} under token ${leaseId}; the newest is ${newest}`, node, atMs)
    else if (this.leases.get(leaseId) === undefined)
      this.report(`renews lease ${leaseId} of ${key}, which has ended`, node, atMs)
  }

  private opAnswered({ client, op, outcome, node, atMs }: Observed<'op-answered'>): void {
    const name = `${client} ${op}`
    const pending = this.pending.get(name)
    this.pending.delete(name)
    if (pending === undefined || !outcome.ok) return
    const { call, log, newest } = pending
    if (call.kind === 'grant' && outcome.leaseId !== undefined) {
      const other = this.answered.get(outcome.leaseId)
      if (other !== undefined && other !== name && !isClient(call.holder))
        this.report(`token ${outcome.leaseId} of ${call.key} was given out twice`, node, atMs)
      this.answered.set(outcome.leaseId, name)
    }
    if (call.kind !== 'renew' || newest === undefined || newest <= call.leaseId) return
    // The leader of another log knows only the tokens of its own one.
    if (this.renewedIn.get(call.leaseId) === log)
      this.report(
        `${call.key} was renewed under token ${call.leaseId} when ${newest} was the newest`,
        node,
        atMs,
      )
  }

  private resultAccepted({ node, key, leaseId, known, atMs }: Observed<'result-judged'>): void {
    const newest = Math.max(known, this.started.get(key) ?? 0)
    if (leaseId < newest)
      this.report(`accepts a result of ${key} under token ${leaseId}; the newest is ${newest}`, node, atMs)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}

function raise<Key>(map: RecentMap<Key, LeaseId>, key: Key, token: LeaseId): void {
  if ((map.get(key) ?? 0) < token) map.set(key, token)
}
