/** Warns that a command ran more than once. One without a folder works on the real files of its machine, where a rotation then happens twice. */

import { type Notice, notice } from '../base/index.ts'
import type { TaskView } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { findFilteredTasks, TASK_SINCE_MS_MAX } from './task-selection.ts'

/** The node names the restarts of a task with a folder among that folder's warnings. */
export async function listRepeatedStarts(cli: Cli, task: TaskView): Promise<Notice[]> {
  if (task.folder !== undefined || task.restartsAlways === true) return []
  const filters = { members: task.taskId, since: TASK_SINCE_MS_MAX }
  // The exit code is that of the task, so a failed lookup must not change it.
  const tasks = task.array === undefined ? [task] : await findFilteredTasks(cli, filters, []).catch(() => [])
  const repeated = tasks.filter(({ restarts }) => restarts !== undefined)
  return notice('task.started_again', {
    tasks: repeated.map(({ name, taskId }) => name ?? `task ${taskId}`),
    task: repeated[0]?.taskId,
  })
}
