/**
 * Which machine may use another one: its ports with `populi forward`, and its files with `populi cp`. Both nodes check the rules at the beginning, and
 * again and again until the end.
 */

import { type Clock, CodedError, type PeerId } from '../../base/index.ts'
import { type AdminState, type Blocker, blockerOf, endOf } from '../../membership/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventSink } from '../events/node-events.ts'
import type { GuestRules } from '../mesh/hooks.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { StreamRouter } from '../peers/stream-router.ts'
import type { Scheduler, Transport } from '../transport/ports.ts'

/** How often the rules are checked. Orders, settings and tasks change without a common signal. */
export const CHECK_MS = 200
/** Several checks long, so that one missed check closes no connection between the nodes. */
export const WANTED_MS = 5000

/** The ways in which one machine uses another. Each use has errors with words of its own. */
const ERRORS = {
  forward: { offHere: 'forward.off_here', notLent: 'forward.not_lent', barred: 'forward.barred' },
  files: { offHere: 'files.off_here', notLent: 'files.not_lent', barred: 'files.barred' },
  models: { barred: 'models.barred' },
} as const
/** The uses that `populi lend` allows. Models have a switch of their own. */
type Use = 'forward' | 'files'

export interface RuleContext {
  readonly transport: Pick<Transport, 'self'>
  readonly clock: Clock
  readonly remote: Readonly<NodeConfig['remote']>
  readonly adminState: (peer: PeerId) => AdminState
  readonly nameOf: (peer: PeerId) => string
}

/** The parts of the node that both ends of a forward, a copy or a model request use. */
export interface PeerContext extends RuleContext {
  readonly rpc: Rpc
  readonly transport: Transport
  readonly streams: StreamRouter
  readonly scheduler: Scheduler
  readonly events: EventSink
  /** See `GuestRules`. Absent in a simulation. */
  readonly mayBeGuest?: GuestRules['mayBeGuest']
}

const HOW = {
  quarantined: 'in quarantine',
  retired: 'retired',
  maintenance: 'in maintenance',
} as const satisfies Record<Blocker, string>

/** Why this machine may not use `owner`. @param isOpen whether the use has begun. */
export function refusalToUse(
  context: RuleContext,
  use: Use,
  owner: PeerId,
  isOpen: boolean,
): CodedError | undefined {
  const { remote, transport } = context
  if (!remote.remoteExecute || !remote.leaseGating) return new CodedError(ERRORS[use].offHere)
  return barred(context, use, { user: transport.self, owner }, isOpen)
}

/** Why `user` may not use this machine. */
export function refusalToServe(
  context: RuleContext,
  use: Use,
  user: PeerId,
  isOpen: boolean,
): CodedError | undefined {
  const { remote, transport, nameOf } = context
  const order = barred(context, use, { user, owner: transport.self }, isOpen)
  if (order !== undefined || remote.lends) return order
  return new CodedError(ERRORS[use].notLent, { node: nameOf(transport.self) })
}

/**
 * Admin orders about the two nodes. Maintenance of the owner lets a use that has begun go on until its deadline, like
 * tasks.
 */
export function barred(
  { adminState, clock, nameOf }: Omit<RuleContext, 'remote'>,
  use: keyof typeof ERRORS,
  { user, owner }: { readonly user: PeerId; readonly owner: PeerId },
  isOpen: boolean,
): CodedError | undefined {
  const ofOwner = isOpen ? endOf(adminState(owner), clock.wall()) : blockerOf(adminState(owner))
  if (ofOwner !== undefined)
    return new CodedError(ERRORS[use].barred, { node: nameOf(owner), how: HOW[ofOwner] })
  const ofUser = blockerOf({ ...adminState(user), maintenance: undefined })
  return ofUser && new CodedError(ERRORS[use].barred, { node: nameOf(user), how: HOW[ofUser] })
}
