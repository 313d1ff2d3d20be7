/** Finds the machines that array members can fill, and the workers at which a waiting task queues. */

import { isReservationShortage, type NodeId, type PeerId, type Reason, reservationOf } from '../base/index.ts'
import { findObjections } from './eligibility.ts'
import type { Candidate, PlacementChoice, PlacementPolicy, PlacementTask } from './plan.ts'

/**
 * Short-lived objections. `worker_suspect` is short-lived because a machine that has just woken or lost a connection briefly suspects
 * its peers.
 */
const BRIEF: ReadonlySet<Reason> = new Set<Reason>([
  'cores_taken',
  'memory_taken',
  'worker_full',
  'worker_tried_before',
  'worker_suspect',
  'worker_not_connected',
])

const isOnlyBusy = (against: readonly Reason[]): boolean => against.every((reason) => BRIEF.has(reason))

/** A task that reserves cores or memory runs on its submitter only if the submitter accepts remote work or no other node could run it. */
export function withLocalNodeSpared(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): PlacementPolicy {
  const isSpared = reservesWithoutGpus(task) && policy.author === undefined
  if (!isSpared || candidates.some(({ self, remoteExecute }) => self && remoteExecute)) return policy
  const hasOther = candidates.some((one) => !one.self && isOnlyBusy(findObjections(task, one, policy)))
  return hasOther ? { ...policy, sparesHome: true } : policy
}

export const reservesWithoutGpus = ({ resources, group }: PlacementTask): boolean =>
  group === undefined && (resources.gpus ?? 0) === 0 && reservationOf(resources) !== undefined

/** The cores of all machines that could run the task now, if they were idle. */
export function countEligibleCores(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): number {
  const policy = withLocalNodeSpared(task, candidates, given)
  return candidates
    .filter((one) => isOnlyBusy(findObjections(task, one, policy)))
    .reduce((sum, { capacity }) => sum + (capacity?.total.cores ?? 0), 0)
}

/**
 * The workers at which a waiting task queues: those that lack only free cores or memory. An array member without a reservation
 * (`isFiller`) does not queue behind only this node's tasks: no task is smaller, and this node sees its own tasks end.
 */
export function findWorkersToQueueAt(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): readonly PeerId[] {
  if (reservationOf(task.resources) === undefined || task.group !== undefined) return []
  const policy = withLocalNodeSpared(task, candidates, given)
  const isSmallest = task.isFiller === true && task.resources.memory_mib === undefined
  return candidates.flatMap((one) => {
    const { isCounted = false, isContested, shortage } = one.capacity ?? {}
    if (!isCounted || (isSmallest && !isContested && shortage === undefined)) return []
    return findObjections(task, one, policy).every(isReservationShortage) ? one.peer : []
  })
}

/** For an unplaced task, the node closest to eligible, provided that it lacks only free cores or memory. */
export const findNearestBusyNode = (choice: PlacementChoice): NodeId | undefined =>
  choice.surface === 'none' && choice.nearest?.reasons.every(isReservationShortage) === true
    ? choice.nearest.nodeId
    : undefined
