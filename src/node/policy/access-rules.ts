/**
 * Decides which machine may access another's ports (`populi forward`) and files (`populi cp`). Both nodes check the rules at the start,
 * and periodically until the access ends.
 */

import { type Clock, CodedError, type PeerId } from '../../base/index.ts'
import {
  type AdminBlockReason,
  type AdminState,
  findNewWorkBlocker,
  findRunningWorkBlocker,
} from '../../membership/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventSink } from '../events/node-events.ts'
import type { GuestSandboxPolicy } from '../mesh/hooks.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { StreamRouter } from '../peers/stream-router.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'

/** The rules are polled at this interval, because orders, settings and tasks have no common change notification. */
export const ACCESS_CHECK_MS = 200
/** How long each access check keeps the peer connection alive. Longer than several check intervals, so one missed check does not close it. */
export const KEEP_CONNECTED_MS = 5000

/** The error codes for each kind of access. */
const ERRORS = {
  forward: { offHere: 'forward.off_here', notLent: 'forward.not_lent', barred: 'forward.barred' },
  files: { offHere: 'files.off_here', notLent: 'files.not_lent', barred: 'files.barred' },
  models: { barred: 'models.barred' },
} as const
/** The kinds of access that `populi lend` controls. Models have their own switch. */
type Use = 'forward' | 'files'

export interface AccessRuleContext {
  readonly transport: Pick<Transport, 'self'>
  readonly clock: Clock
  readonly remote: Readonly<NodeConfig['remote']>
  readonly adminState: (peer: PeerId) => AdminState
  readonly nameOf: (peer: PeerId) => string
}

/** The parts of the node that both ends of a forward, a copy or a model request use. */
export interface PeerAccessContext extends AccessRuleContext {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly streams: StreamRouter
  readonly scheduler: Scheduler
  readonly events: EventSink
  /** Whether a loopback connection may come from a sandboxed guest task (see `GuestSandboxPolicy`). Absent in a simulation. */
  readonly mayBeGuest?: GuestSandboxPolicy['mayBeGuest']
}

const HOW = {
  quarantined: 'in quarantine',
  retired: 'retired',
  maintenance: 'in maintenance',
} as const satisfies Record<AdminBlockReason, string>

/** Returns an error if this machine may not access the ports or files of `owner`. @param isOpen whether the access has already begun. */
export function findOutboundAccessError(
  context: AccessRuleContext,
  use: Use,
  owner: PeerId,
  isOpen: boolean,
): CodedError | undefined {
  const { remote, transport } = context
  if (!remote.remoteExecute || !remote.leaseGating) return new CodedError(ERRORS[use].offHere)
  return findAdminOrderAccessError(context, use, { user: transport.self, owner }, isOpen)
}

/** Returns an error if the peer `user` may not access this machine's ports or files. */
export function findInboundAccessError(
  context: AccessRuleContext,
  use: Use,
  user: PeerId,
  isOpen: boolean,
): CodedError | undefined {
  const { remote, transport, nameOf } = context
  const order = findAdminOrderAccessError(context, use, { user, owner: transport.self }, isOpen)
  if (order !== undefined || remote.lends) return order
  return new CodedError(ERRORS[use].notLent, { node: nameOf(transport.self) })
}

/** Checks the admin orders about both nodes. If `owner` is in maintenance, an open access may continue until the drain deadline, like a task. */
export function findAdminOrderAccessError(
  { adminState, clock, nameOf }: Omit<AccessRuleContext, 'remote'>,
  use: keyof typeof ERRORS,
  { user, owner }: { readonly user: PeerId; readonly owner: PeerId },
  isOpen: boolean,
): CodedError | undefined {
  const ofOwner = isOpen
    ? findRunningWorkBlocker(adminState(owner), clock.wall())
    : findNewWorkBlocker(adminState(owner))
  if (ofOwner !== undefined)
    return new CodedError(ERRORS[use].barred, { node: nameOf(owner), how: HOW[ofOwner] })
  const ofUser = findNewWorkBlocker({ ...adminState(user), maintenance: undefined })
  return ofUser && new CodedError(ERRORS[use].barred, { node: nameOf(user), how: HOW[ofUser] })
}
