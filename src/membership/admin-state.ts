/** The combined effect of all admin orders about one node. Read by workers, submitters and the authority. */
import type { UnixMs } from '../base/index.ts'
import type { MaintenanceStatement } from './order.ts'

export interface AdminState {
  readonly isQuarantined: boolean
  readonly isRetired: boolean
  readonly hasFreezeOrder?: boolean
  /** The active maintenance order, if any. */
  readonly maintenance: MaintenanceStatement | undefined
}

/** Reason codes for a node that gets no new work. */
export type AdminBlockReason = 'quarantined' | 'retired' | 'maintenance'

/** The most severe reason why the node gets no new work. `undefined` when it may get work. */
export function findNewWorkBlocker({
  isQuarantined,
  isRetired,
  maintenance,
}: AdminState): AdminBlockReason | undefined {
  if (isQuarantined) return 'quarantined'
  if (isRetired) return 'retired'
  return maintenance === undefined ? undefined : 'maintenance'
}

/** Whether the node gets only new work that names it explicitly. The fleet role `legacy` freezes a node without an order. */
export const isFrozen = ({ hasFreezeOrder }: AdminState, fleetRole: string | null | undefined): boolean =>
  hasFreezeOrder === true || fleetRole === 'legacy'

/** Why the node's running tasks must stop when their current leases expire, or `undefined` if they may continue. */
export function findRunningWorkBlocker(adminState: AdminState, now: UnixMs): AdminBlockReason | undefined {
  const { isQuarantined, isRetired } = adminState
  if (isQuarantined || isRetired) return findNewWorkBlocker(adminState)
  return isPastDrainDeadline(adminState, now) ? 'maintenance' : undefined
}

/** Whether the deadline of the drain has passed, so that running work has to be ended. */
export function isPastDrainDeadline({ maintenance }: AdminState, now: UnixMs): boolean {
  const deadline = maintenance?.drainDeadlineUnixMs
  return deadline !== undefined && now >= deadline
}
