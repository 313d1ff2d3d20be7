import {
  type AuthorityEvent,
  type AuthorityStateMachine,
  isTakeoverWait,
  type Lease,
} from '../../authority/index.ts'
import { type LeaseId, unreachable } from '../../base/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Submitter } from '../submitter/submitter.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { Worker } from '../worker/worker.ts'

interface Parts {
  readonly authority: { readonly machine: AuthorityStateMachine }
  readonly orders: OrdersDriver
  readonly submitter: Submitter
  readonly worker: Worker
  readonly core: { readonly status: { readonly term: number } }
  readonly orphanedLeases: OrphanedLeases
}

/** The leases that this node has lost by following another log. Their holders may use them for one more time to live (ADR 0050). */
export class OrphanedLeases {
  private readonly waiting = new Set<LeaseId>()
  private readonly scheduler: Scheduler
  private readonly driftRatio: number

  constructor(scheduler: Scheduler, driftRatio: number) {
    this.scheduler = scheduler
    this.driftRatio = driftRatio
  }

  has(leaseId: LeaseId): boolean {
    return this.waiting.has(leaseId)
  }

  waitOut({ leaseId, ttlMs }: Lease, onExpired: () => void): void {
    this.waiting.add(leaseId)
    this.scheduler.after(Math.ceil(ttlMs * (1 + this.driftRatio)), () => {
      this.waiting.delete(leaseId)
      onExpired()
    })
  }
}

/** Dispatches the event of an applied log entry to the other components of this node. */
export function dispatchAuthorityEvent(
  event: AuthorityEvent,
  registry: MemberRegistry,
  { authority: { machine }, orders, submitter, worker, core, orphanedLeases }: Parts,
): void {
  /** Reports ended leases to the submitter. Needed because log entries that arrive inside a snapshot emit no `lease-ended` events. */
  const reportMissing = (upTo: number): void =>
    submitter.leasesMissing((id) => id <= upTo && machine.lease(id) === undefined && !orphanedLeases.has(id))
  switch (event.type) {
    case 'peer-admitted':
      registry.add([event.entry])
      return
    case 'lease-ended': {
      const { scopeKey, leaseId } = event.lease
      const report = (): void =>
        submitter.leaseEnded(scopeKey, leaseId, event.how === 'unseen' ? 'expired' : event.how)
      // The terms of a new log are above all indices of the logs before it.
      if (event.how === 'unseen' && leaseId < core.status.term) orphanedLeases.waitOut(event.lease, report)
      else report()
      if (event.how === 'forced') worker.leaseRevoked(leaseId)
      if (isTakeoverWait(event.lease)) reportMissing(leaseId)
      return
    }
    case 'lease-revoked':
      submitter.leaseRevoked(event.lease.scopeKey, event.lease.leaseId)
      worker.leaseRevoked(event.lease.leaseId)
      return
    case 'legacy-left':
      orders.clientLeft(event.node)
      return
    case 'state-installed':
      // Do not report missing leases during the wait after a takeover, because their holders may still be using them.
      if (machine.takeoverWait === undefined) reportMissing(event.appliedIndex)
      orders.forgetGone()
      return
    case 'lease-granted':
    case 'lease-renewed':
    case 'legacy-joined':
    case 'mail-dropped':
    case 'schedule-changed':
      return
    default:
      unreachable(event)
  }
}
