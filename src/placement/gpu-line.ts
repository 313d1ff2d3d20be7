/** Finds the workers in whose queue for GPUs a waiting task stands (ADR 0125). */

import { isTakenByTasks, type Reason } from '../base/index.ts'
import { findPlacementBlockers } from './eligibility.ts'
import { GPU_HELD_REASONS } from './passing.ts'
import type { Candidate, PlacementPolicy, PlacementTask } from './plan.ts'

/** The workers with a queue for GPUs at which the task lacks only its turn. */
export function findGpuLines(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): readonly Candidate[] {
  // A group keeps GPUs idle while it waits, so it does not queue behind the owner's game or a broken card.
  const isWorthWaiting = (reason: Reason): boolean =>
    isTakenByTasks(reason) || (task.group === undefined && GPU_HELD_REASONS.has(reason))
  return candidates.filter(
    (one) => one.gpuLine !== undefined && findPlacementBlockers(task, one, policy).every(isWorthWaiting),
  )
}
