/**
 * Two executions of one scope key never exist at the same instant of real time (P1). And no execution outlives its
 * lease or, at the submitter of a task, runs without a lease while another node may execute the task. The second rule
 * prevents a violation of the first, and is broken far more often, because the next owner need not have started yet.
 * The second does not apply to an attempt that the journal of its submitter has as bound (`bound-stays.ts`).
 * Neither holds after a `forced` revoke, and for a machine that follows an earlier log than the others (`takeovers.ts`). The suite omits this checker in runs whose clocks exceed the drift bound.
 */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import { BoundAttempts } from './bound-attempts.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import type { Takeovers } from './takeovers.ts'

/** `log`: the first index of the log that the node followed. */
type Execution = Observed<'execution-started'> & { readonly log: number }

export class SingleOwner implements Checker {
  readonly name = 'single-owner'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly takeovers: Takeovers
  private readonly bound: BoundAttempts
  private readonly running = new Map<string, Execution>()
  private readonly ofKey = new Map<ScopeKey, Execution[]>()
  /** Leases that were revoked by force. Executions under them are not checked. */
  private readonly waived = new RecentMap<number, true>(REMEMBERED_ENDED_MAX)
  /** The latest log in which a lease was renewed. Its holder can ask a new leader before that leader's log has reached it. */
  private readonly renewedIn = new RecentMap<number, number>(REMEMBERED_ENDED_MAX)
  /** Judgements that wait until a node that takes over has recorded for which machines P1 is waived. */
  private readonly waiting: (() => void)[] = []

  constructor(sink: Sink, leases: AppliedLeases, takeovers: Takeovers, bound = new BoundAttempts()) {
    this.bound = bound
    this.sink = sink
    this.leases = leases
    this.takeovers = takeovers
  }

  observe(observation: Observation): void {
    if (this.waiting.length > 0 && !this.takeovers.isBeginning)
      for (const judge of this.waiting.splice(0)) judge()
    switch (observation.type) {
      case 'execution-started':
        return this.starts({ ...observation, log: this.takeovers.logAt(observation.node) })
      case 'execution-ended':
        return this.ends(observation)
      case 'lease-renewed':
        return this.renewed(observation)
      case 'lease-ended':
        if (this.leases.isFirstApply(observation)) this.leaseEnds(observation)
        return
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private starts(started: Execution): void {
    const { node, key, leaseId, execution, atMs } = started
    const others = this.ofKey.get(key) ?? []
    for (const other of others) {
      // Such an execution may overlap with its successor, whichever starts first.
      const judge = (): void => {
        if (this.isWaived(other) || this.isWaived(started)) return
        this.report(
          `starts ${execution} for ${key} under lease ${leaseId} while ${other.execution} runs on ${other.node} under lease ${other.leaseId}`,
          node,
          atMs,
        )
      }
      if (this.takeovers.isBeginning) this.waiting.push(judge)
      else judge()
    }
    this.running.set(execution, started)
    this.ofKey.set(key, [...others, started])
    // The submitter may run a task without a lease when no other machine can.
    if (leaseId === 0 || this.waived.get(leaseId) !== undefined || this.bound.has(key, leaseId)) return
    if (this.bound.isOnDoubledWorker(started)) return
    const lease = this.leases.get(leaseId)
    if (lease === undefined || lease.key !== key || lease.holder !== node)
      this.report(`starts ${execution} for ${key} under lease ${leaseId}, which it does not hold`, node, atMs)
  }

  private ends({ execution }: Observed<'execution-ended'>): void {
    const started = this.running.get(execution)
    if (started === undefined) return
    this.running.delete(execution)
    const others = (this.ofKey.get(started.key) ?? []).filter((other) => other.execution !== execution)
    if (others.length === 0) this.ofKey.delete(started.key)
    else this.ofKey.set(started.key, others)
  }

  private renewed({ leaseId, index }: Observed<'lease-renewed'>): void {
    const log = this.takeovers.logOf(index)
    if (log > (this.renewedIn.get(leaseId) ?? 0)) this.renewedIn.set(leaseId, log)
  }

  private leaseEnds({ leaseId, key, how, index, atMs }: Observed<'lease-ended'>): void {
    const log = this.takeovers.logOf(index)
    if (how === 'forced') {
      this.waived.set(leaseId, true)
      return
    }
    if (log < (this.renewedIn.get(leaseId) ?? 0) || this.bound.has(key, leaseId)) return
    for (const running of this.ofKey.get(key) ?? []) {
      const { node, execution, leaseId: under } = running
      // In a later log, the lease may go on.
      if (under === leaseId && log >= this.takeovers.logAt(node) && !this.isWaived(running))
        this.report(`${execution} for ${key} still runs when lease ${leaseId} has ${how}`, node, atMs)
    }
  }

  private isWaived({ leaseId, node, log }: Execution): boolean {
    if (this.bound.isOnDoubledWorker({ node })) return true
    return this.waived.get(leaseId) !== undefined || this.takeovers.isWaived(node, log)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
