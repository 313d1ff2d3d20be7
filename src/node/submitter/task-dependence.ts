/** Works out whether a detached task still needs its submitter, so that the user can be warned before closing the laptop's lid. */

import type { PeerId } from '../../base/index.ts'
import { isFinal, type TaskRecord } from '../../task/index.ts'
import type { TaskView } from '../control/views/task-view.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { Submission } from './submission.ts'

/** The longest time to wait for a task to start. Exceeds the timeout for its first lease. */
const START_MS_MAX = 6000

interface Voters {
  readonly all: readonly PeerId[]
  /** The voters that this node can reach, including itself. */
  readonly there: readonly PeerId[]
}

/** Reports whether a detached task needs this node to stay online, and why. @param leaseTtlMs how long a lease is valid without renewal. */
export function describeSubmitterDependence(
  { state, attempt, group, reason }: TaskRecord,
  self: PeerId,
  {
    voters,
    willBeBound,
    worker = attempt?.peer,
  }: { readonly worker?: PeerId | undefined; readonly voters: Voters; readonly willBeBound: boolean },
  leaseTtlMs: number,
): Pick<TaskView, 'needsThisNode' | 'endsWithinMs'> {
  if (isFinal(state)) return {}
  const isPreparing = state === 'queued' && reason === 'preparing'
  if ((state === 'queued' && !isPreparing) || state === 'placing' || group !== undefined)
    return { needsThisNode: 'waits_here' }
  if (worker === self) return { needsThisNode: 'runs_here' }
  if (attempt?.bound !== undefined || ((state === 'leasing' || isPreparing) && willBeBound)) return {}
  const others = voters.there.filter((voter) => voter !== self)
  const needsThisVote = voters.all.includes(self) && 2 * others.length <= voters.all.length
  return needsThisVote ? { needsThisNode: 'only_voter', endsWithinMs: leaseTtlMs } : {}
}

/** Resolves when the task runs, uploads its folder, or has to wait for something. */
export async function waitForTaskStart(submission: Submission, scheduler: Scheduler): Promise<void> {
  const late = Promise.withResolvers<'late'>()
  const stopTimer = scheduler.after(START_MS_MAX, () => late.resolve('late'))
  while (isStarting(submission.task.record))
    if ((await Promise.race([submission.nextChange(), late.promise])) === 'late') break
  stopTimer()
}

function isStarting({ state, folder, history }: TaskRecord): boolean {
  if (state === 'leasing') return history.at(-1)?.reason !== 'lease_unavailable'
  return state === 'placing' || (state === 'offered' && folder === undefined)
}
