import { type AuthorityEvent, type AuthorityStateMachine, isTakeoverWait } from '../../authority/index.ts'
import { unreachable } from '../../base/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Submitter } from '../submitter/submitter.ts'
import type { Worker } from '../worker/worker.ts'

interface Parts {
  readonly authority: { readonly machine: AuthorityStateMachine }
  readonly orders: OrdersDriver
  readonly submitter: Submitter
  readonly worker: Worker
}

/** Dispatches the event of an applied log entry to the other components of this node. */
export function dispatchAuthorityEvent(
  event: AuthorityEvent,
  registry: MemberRegistry,
  { authority: { machine }, orders, submitter, worker }: Parts,
): void {
  /** Reports ended leases to the submitter. Needed because log entries that arrive inside a snapshot emit no `lease-ended` events. */
  const reportMissing = (upTo: number): void =>
    submitter.leasesMissing((id) => id <= upTo && machine.lease(id) === undefined)
  switch (event.type) {
    case 'peer-admitted':
      registry.add([event.entry])
      return
    case 'lease-ended': {
      const { scopeKey, leaseId } = event.lease
      submitter.leaseEnded(scopeKey, leaseId, event.how === 'unseen' ? 'expired' : event.how)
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
