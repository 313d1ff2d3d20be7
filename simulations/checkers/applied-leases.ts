/**
 * The leases as the replicated log made them. Each entry is taken from the node that applied it first. This is a model
 * for several checkers and no checker itself. The suite updates it *after* the checkers have seen an observation;
 * `isFirstApply` tells them whether an entry is applied for the first time.
 *
 * Each log of the run has its own leases (`takeovers.ts`). A takeover begins with those of the copy that took over.
 */
import { type LeaseId, type PeerId, present, type ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observed, Observer } from '../observation.ts'
import { REMEMBERED_ENDED_MAX, RecentMap } from './checker.ts'
import type { Takeovers } from './takeovers.ts'

export interface LiveLease {
  readonly leaseId: LeaseId
  readonly key: ScopeKey
  readonly holder: PeerId
  readonly ttlMs: number
}

type LeaseEvent =
  Observed<'lease-granted' | 'lease-ended'> | Observed<'lease-renewed'> | Observed<'lease-revoked'>

class LogLeases {
  readonly live: Map<LeaseId, LiveLease>
  readonly newest = new RecentMap<ScopeKey, LeaseId>(REMEMBERED_ENDED_MAX)
  lastIndex = 0
  lastNode: PeerId | undefined

  constructor(leases: readonly LiveLease[]) {
    this.live = new Map(leases.map((lease) => [lease.leaseId, lease]))
    for (const { key, leaseId } of leases) this.newest.set(key, leaseId)
  }
}

export class AppliedLeases implements Observer {
  private readonly takeovers: Takeovers
  /** By the first index of the log. */
  private readonly logs = new Map<number, LogLeases>([[0, new LogLeases([])]])

  constructor(takeovers: Takeovers) {
    this.takeovers = takeovers
  }

  /** Whether this is the first application of its entry. */
  isFirstApply({ index, node }: LeaseEvent): boolean {
    const { lastIndex, lastNode } = this.logOf(index)
    return index > lastIndex || (index === lastIndex && node === lastNode)
  }

  /** The lease, if it is live in any log. */
  get(leaseId: LeaseId): LiveLease | undefined {
    for (const { live } of this.logs.values()) {
      const lease = live.get(leaseId)
      if (lease !== undefined) return lease
    }
    return undefined
  }

  /** The newest lease that was granted for the key in the log to which `index` belongs. */
  newestOf(key: ScopeKey, index: number): LeaseId | undefined {
    return this.logOf(index).newest.get(key)
  }

  /** The leases that are live in the log to which `index` belongs. */
  all(index: number): readonly LiveLease[] {
    return [...this.logOf(index).live.values()]
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'took-over':
        this.logs.set(observation.index, new LogLeases(observation.leases))
        return
      case 'life-began':
        // After a restart the node may apply its last entry again, which is then nothing new.
        for (const log of this.logs.values()) if (observation.node === log.lastNode) log.lastNode = undefined
        return
      case 'lease-granted': {
        if (!this.take(observation)) return
        const { live, newest } = this.logOf(observation.index)
        live.set(observation.leaseId, observation)
        newest.delete(observation.key)
        newest.set(observation.key, observation.leaseId)
        return
      }
      case 'lease-ended':
        if (this.take(observation)) this.logOf(observation.index).live.delete(observation.leaseId)
        return
      case 'lease-renewed':
      case 'lease-revoked':
        this.take(observation)
        return
      default:
        return
    }
  }

  private logOf(index: number): LogLeases {
    return present(this.logs.get(this.takeovers.logOf(index)), 'the leases of a log')
  }

  private take(event: LeaseEvent): boolean {
    if (!this.isFirstApply(event)) return false
    const log = this.logOf(event.index)
    log.lastIndex = event.index
    log.lastNode = event.node
    return true
  }
}
