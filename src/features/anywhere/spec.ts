/** The control calls that find tasks, regardless of which machine they were submitted on. */

import { type TaskId, toCodedError } from '../../base/index.ts'
import {
  type ControlDispatcher,
  defineCall,
  foundTaskSchema,
  NO_AUDIT,
  type TaskUse,
  taskLookupRequestSchema,
  taskPageSchema,
  taskQuerySchema,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

export const ANYWHERE_CALLS = {
  /** One page of tasks, including the history. Only an admin can query other machines. */
  searchTasks: defineCall({
    route: 'POST /v1/task-search',
    roles: ALL,
    input: taskQuerySchema,
    output: taskPageSchema,
    audit: NO_AUDIT,
  }),
  /** Resolves a name or id prefix to a task. Also returns the machines that could not be asked and may have a better match. */
  findTask: defineCall({
    route: 'POST /v1/task-name',
    roles: ALL,
    input: taskLookupRequestSchema,
    findsTask: true,
    output: foundTaskSchema,
    audit: NO_AUDIT,
  }),
}

/** Whether the text is long enough to be a full task id. Ids are random 49-bit numbers, so nearly all have 13 digits or more. */
export const isFullTaskId = (typed: string): boolean => /^[1-9]\d{12,15}$/.test(typed)

/** Resolves an argument that may name either a task or a machine. @returns `undefined` if no task matches. @throws CodedError `task.ambiguous` */
export async function findTaskIdByName(
  control: Pick<ControlDispatcher, 'as'>,
  typed: string,
  use: TaskUse,
): Promise<TaskId | undefined> {
  if (isFullTaskId(typed)) return typed as TaskId
  try {
    return (await control.as('node', ANYWHERE_CALLS).findTask({ typed, use })).task.taskId
  } catch (thrown) {
    if (toCodedError(thrown).code === 'task.ambiguous') throw thrown
    return /^[1-9]\d{0,15}$/.test(typed) ? (typed as TaskId) : undefined
  }
}

export { abridgeTaskView, nameOfTask, nameWithValues, originOfTask } from './listing.ts'
