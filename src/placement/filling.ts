/** Finds the machines that array members can fill, and the workers at which a waiting task queues. */

import { isReservationShortage, type NodeId, type PeerId, type Reason, reservationOf } from '../base/index.ts'
import { findPlacementBlockers } from './eligibility.ts'
import type { Candidate, PlacementChoice, PlacementPolicy, PlacementTask } from './plan.ts'

/** Rejection reasons that usually clear quickly. Includes `worker_suspect`: a node briefly suspects its peers after waking or losing a connection. */
const BRIEF: ReadonlySet<Reason> = new Set<Reason>([
  'cores_taken',
  'memory_taken',
  'worker_full',
  'worker_tried_before',
  'worker_suspect',
  'worker_not_connected',
])

const isOnlyBusy = (against: readonly Reason[]): boolean => against.every((reason) => BRIEF.has(reason))

/** Adjusts the policy to keep a task that reserves cores or memory off this node, unless this node accepts remote work or no other could run it. */
export function avoidLocalNodeIfPossible(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): PlacementPolicy {
  const isSpared = reservesWithoutGpus(task) && policy.author === undefined
  if (!isSpared || candidates.some(({ self, remoteExecute }) => self && remoteExecute)) return policy
  const hasOther = candidates.some(
    (one) => !one.self && !one.missingPath && isOnlyBusy(findPlacementBlockers(task, one, policy)),
  )
  return hasOther ? { ...policy, sparesHome: true } : policy
}

const reservesWithoutGpus = ({ resources, group }: PlacementTask): boolean =>
  group === undefined && (resources.gpus ?? 0) === 0 && reservationOf(resources) !== undefined

/** Counts the cores, busy or not, of all machines that are eligible to run the task. */
export function countEligibleCores(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): number {
  const policy = avoidLocalNodeIfPossible(task, candidates, given)
  return candidates
    .filter((one) => isOnlyBusy(findPlacementBlockers(task, one, policy)))
    .reduce((sum, { capacity }) => sum + (capacity?.total.cores ?? 0), 0)
}

/**
 * Lists the workers whose reservation queue a waiting task should join: those that lack only free cores or memory. A one-core array
 * member (`isFiller`) skips workers that run only this node's tasks: no smaller task can overtake it, and this node sees when its own
 * tasks end.
 */
export function findWorkersToQueueAt(
  task: PlacementTask,
  candidates: readonly Candidate[],
  given: PlacementPolicy,
): readonly PeerId[] {
  if (reservationOf(task.resources) === undefined || task.group !== undefined) return []
  const policy = avoidLocalNodeIfPossible(task, candidates, given)
  const isSmallest = task.isFiller === true && task.resources.memory_mib === undefined
  return candidates.flatMap((one) => {
    const { capacity } = one
    // Its place in the queue for GPUs covers the cores too.
    if (task.resources.gpus && one.gpuLine) return []
    if (capacity === undefined || (isSmallest && !capacity.isContested && capacity.shortage === undefined))
      return []
    return findPlacementBlockers(task, one, policy).every(isReservationShortage) ? one.peer : []
  })
}

/** For an unplaced task, the node closest to eligible, provided that it lacks only free cores or memory. */
export const findNearestBusyNode = (choice: PlacementChoice): NodeId | undefined =>
  choice.surface === 'none' && choice.nearest?.reasons.every(isReservationShortage) === true
    ? choice.nearest.nodeId
    : undefined
