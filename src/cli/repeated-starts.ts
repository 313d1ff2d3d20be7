/** Warns that a command ran more than once. One without a folder works on the real files of its machine, where a rotation then happens twice. */

import type { TaskView } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { formatTruncatedList } from './render/files.ts'
import { findFilteredTasks, TASK_SINCE_MS_MAX } from './task-selection.ts'

/** The node names the restarts of a task with a folder among that folder's warnings. */
export async function warnAboutRepeatedStarts(cli: Cli, task: TaskView): Promise<void> {
  if (task.folder !== undefined || task.restartsAlways === true) return
  const filters = { members: task.taskId, since: TASK_SINCE_MS_MAX }
  // The exit code is that of the task, so a failed lookup must not change it.
  const tasks = task.array === undefined ? [task] : await findFilteredTasks(cli, filters, []).catch(() => [])
  const repeated = tasks.filter(({ restarts }) => restarts !== undefined)
  if (repeated[0] === undefined) return
  const names = formatTruncatedList(repeated.map(({ name, taskId }) => name ?? `task ${taskId}`))
  await cli.say(
    `populi: warning: ${names} started more than once, and may have made changes twice; \`populi task ${repeated[0].taskId}\` says why\n`,
  )
}
