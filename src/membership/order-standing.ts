/** The combined effect of all orders about one node. Workers, submitters and the authority ask for it. */
import type { UnixMs } from '../base/index.ts'
import type { MaintenanceStatement } from './order.ts'

export interface Standing {
  readonly isQuarantined: boolean
  readonly isRetired: boolean
  readonly hasFreezeOrder?: boolean
  /** The maintenance that is in force and has not ended. */
  readonly maintenance: MaintenanceStatement | undefined
}

/** Reason codes for a node that gets no new work. */
export type Obstacle = 'quarantined' | 'retired' | 'maintenance'

/** The reason why the node gets no new work; with several reasons, the gravest. `undefined` when it may get work. */
export function obstacleOf({ isQuarantined, isRetired, maintenance }: Standing): Obstacle | undefined {
  if (isQuarantined) return 'quarantined'
  if (isRetired) return 'retired'
  return maintenance === undefined ? undefined : 'maintenance'
}

/** Whether the node gets new work only by name. The fleet role `legacy` freezes it without an order. */
export const isFrozen = ({ hasFreezeOrder }: Standing, fleetRole: string | null | undefined): boolean =>
  hasFreezeOrder === true || fleetRole === 'legacy'

/** The reason why running work must end with its present lease. `undefined` when it may continue. */
export function endOf(standing: Standing, now: UnixMs): Obstacle | undefined {
  const { isQuarantined, isRetired } = standing
  if (isQuarantined || isRetired) return obstacleOf(standing)
  return isDrainOver(standing, now) ? 'maintenance' : undefined
}

/** Whether the deadline of the drain has passed, so that running work has to be ended. */
export function isDrainOver({ maintenance }: Standing, now: UnixMs): boolean {
  const deadline = maintenance?.drainDeadlineUnixMs
  return deadline !== undefined && now >= deadline
}
