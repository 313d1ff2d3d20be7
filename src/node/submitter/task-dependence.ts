/**
 * Whether a detached task needs the node that it was submitted to. The user may be about to close the lid of that
 * laptop, and is told first what happens to the task then.
 */

import type { PeerId } from '../../base/index.ts'
import { isFinal, type TaskRecord } from '../../task/index.ts'
import type { TaskView } from '../control/views/task-view.ts'

/** @param voters the voters of the authority. @param leaseTtlMs how long a lease is valid without renewal. */
export function dependenceOf(
  { state, attempt, group }: TaskRecord,
  self: PeerId,
  voters: readonly PeerId[],
  leaseTtlMs: number,
): Pick<TaskView, 'needsThisNode' | 'endsWithinMs'> {
  if (isFinal(state)) return {}
  if (state === 'queued' || state === 'placing' || group !== undefined) return { needsThisNode: 'waits_here' }
  if (attempt?.peer === self) return { needsThisNode: 'runs_here' }
  const isOnlyVoter = voters.length === 1 && voters[0] === self
  return isOnlyVoter ? { needsThisNode: 'only_voter', endsWithinMs: leaseTtlMs } : {}
}
