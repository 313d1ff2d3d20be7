/** Records the states of data sets in the journal of a task, and of its array or group. */

import type { FixedDataset, PeerId } from '../../base/index.ts'
import { addTakenDataset } from '../../task/index.ts'
import type { Submission, SubmissionTable } from './submission.ts'

/** The task whose states hold for this one: its array or group, or else the task itself. */
export function findDatasetOwner(tasks: Pick<SubmissionTable, 'get'>, submission: Submission): Submission {
  const { partOf } = submission.task.record
  const whole = partOf && tasks.get(partOf)
  return whole ? findDatasetOwner(tasks, whole) : submission
}

/** @returns the state that is fixed afterwards, which is another one if the worker came too late. */
export function recordTakenDataset(
  tasks: Pick<SubmissionTable, 'get'>,
  submission: Submission,
  taken: FixedDataset,
  worker: PeerId,
): FixedDataset {
  const owner = findDatasetOwner(tasks, submission)
  const before = owner.task.record.datasets ?? []
  const datasets = addTakenDataset(before, taken, worker)
  if (datasets !== before) owner.handle({ type: 'datasets-taken', datasets })
  if (submission.task.record.datasets !== datasets) submission.handle({ type: 'datasets-taken', datasets })
  return datasets.find(({ name }) => name === taken.name) ?? taken
}
