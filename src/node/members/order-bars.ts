/** Enforces admin orders at the authority: a blocked node cannot acquire or keep a lease, but may always release one. */
import type { ClientCommand } from '../../authority/index.ts'
import { CodedError, type ErrorCode, type PeerId, type UnixMs } from '../../base/index.ts'
import {
  type AdminBlockReason,
  type AdminState,
  findNewWorkBlocker,
  findRunningWorkBlocker,
} from '../../membership/index.ts'

const CODES = {
  quarantined: 'lease.holder_quarantined',
  retired: 'lease.holder_retired',
  maintenance: 'lease.holder_in_maintenance',
} as const satisfies Record<AdminBlockReason, ErrorCode>

/** Maps the error code of a refused lease to the admin order that caused it. Returns `undefined` for other errors. */
export function adminBlockReasonOfError(code: ErrorCode): AdminBlockReason | undefined {
  return (['quarantined', 'retired', 'maintenance'] as const).find((blocker) => CODES[blocker] === code)
}

interface OrdersInForce {
  readonly adminState: (peer: PeerId) => AdminState
  readonly blockerOfClaimer: (nodeId: string) => AdminBlockReason | undefined
  readonly nameOf: (peer: PeerId) => string
  readonly now: UnixMs
}

/**
 * The leader calls this before it proposes a command, so that no node that has missed an order can bypass
 * it. The check needs no quorum or log entry, because orders are not part of the replicated state.
 * @throws CodedError `lease.holder_quarantined`, `lease.holder_retired`, `lease.holder_in_maintenance`
 */
export function refuseLeaseIfNodeBlocked(from: PeerId, command: ClientCommand, orders: OrdersInForce): void {
  const refuse = (holder: string, blocker: AdminBlockReason | undefined): void => {
    if (blocker !== undefined) throw new CodedError(CODES[blocker], { holder })
  }
  switch (command.type) {
    case 'lease.grant':
      return refuse(orders.nameOf(command.holder), findNewWorkBlocker(orders.adminState(command.holder)))
    case 'schedule.lease':
      return refuse(orders.nameOf(from), findNewWorkBlocker(orders.adminState(from)))
    case 'lease.renew':
      return refuse(orders.nameOf(from), findRunningWorkBlocker(orders.adminState(from), orders.now))
    // The legacy HTTP API has no draining, so maintenance blocks renewals as well as new grants.
    case 'exec.grant':
    case 'exec.renew':
    case 'mail.claim':
    case 'mail.renew':
      return refuse(command.claimer, orders.blockerOfClaimer(command.claimer))
    default:
      return
  }
}
