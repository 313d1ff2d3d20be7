/** A model for checkers: the attempts that the disks of their submitters have recorded as bound. */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observer } from '../observation.ts'
import type { LeaseOrNone } from '../work-facts.ts'
import { REMEMBERED_ENDED_MAX, RecentMap } from './checker.ts'
import { keyOfTask } from './terminated-at-end.ts'

export class BoundAttempts implements Observer {
  private readonly kinds = new RecentMap<string, 'attached' | 'detached'>(REMEMBERED_ENDED_MAX)

  private readonly doubled = new Set<PeerId>()

  observe(observation: Observation): void {
    if (observation.type === 'doubled') this.doubled.add(observation.node)
    if (observation.type !== 'task-recorded' || observation.isBound !== true) return
    const { task, leaseId, attached } = observation
    this.kinds.set(`${keyOfTask(task)} ${leaseId}`, attached ? 'attached' : 'detached')
  }

  has(key: ScopeKey, leaseId: LeaseOrNone): boolean {
    return this.kinds.get(`${key} ${leaseId}`) !== undefined
  }

  /** The copy of a worker reports its commands as ended while they run at the original. P1 ends there, with or without a lease. */
  isOnDoubledWorker({ node }: { readonly node: PeerId }): boolean {
    return this.doubled.has(node)
  }

  isDetached(key: ScopeKey, leaseId: LeaseOrNone): boolean {
    return this.kinds.get(`${key} ${leaseId}`) === 'detached'
  }
}
