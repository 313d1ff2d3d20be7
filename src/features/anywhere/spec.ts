/** The control calls that find tasks, whichever machine they were typed on. */

import { type TaskId, toCodedError } from '../../base/index.ts'
import {
  type Control,
  call,
  NO_AUDIT,
  taskNameRequestSchema,
  taskPageSchema,
  taskQuerySchema,
  taskSchema,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

export const ANYWHERE_CALLS = {
  /** One page of tasks, with those of the history. Only an admin can ask other machines. */
  searchTasks: call({
    route: 'POST /v1/task-search',
    roles: ALL,
    input: taskQuerySchema,
    output: taskPageSchema,
    audit: NO_AUDIT,
  }),
  /** The task that a person means, and the machines that might have a better one. */
  findTask: call({
    route: 'POST /v1/task-name',
    roles: ALL,
    input: taskNameRequestSchema,
    output: taskPageSchema.pick({ unasked: true }).extend({ task: taskSchema }),
    audit: NO_AUDIT,
  }),
}

/** Ids are random numbers of 49 bits, so nearly all have at least this many digits. */
export const isWholeId = (typed: string): boolean => /^[1-9]\d{12,15}$/.test(typed)

/** For a word that can also name a machine. @returns `undefined` when no task fits. @throws CodedError `task.ambiguous` */
export async function taskNamed(control: Pick<Control, 'as'>, typed: string): Promise<TaskId | undefined> {
  if (isWholeId(typed)) return typed as TaskId
  try {
    return (await control.as('node', ANYWHERE_CALLS).findTask({ typed, ends: false })).task.taskId
  } catch (thrown) {
    if (toCodedError(thrown).code === 'task.ambiguous') throw thrown
    return /^[1-9]\d{0,15}$/.test(typed) ? (typed as TaskId) : undefined
  }
}

export { shortened } from './listing.ts'
