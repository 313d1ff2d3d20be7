/** `populi queue --timeout` and `--at-once`. */

import { CodedError } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import { type Cli, listNamedParts, reportError, selectTasks, type TaskSelection } from '../../../cli/index.ts'
import { printable } from '../../../cli/render/index.ts'
import type { LimitsRequest, TaskView } from '../../../node/control/index.ts'
import { nameOfTask } from '../listing.ts'

const isUnfinished = ({ endedUnixMs }: TaskView): boolean => endedUnixMs === undefined

/** @param other an option that changes the order. One of the two changes could fail alone, so they do not combine. */
export async function changeLimits(
  cli: Cli,
  selection: TaskSelection,
  words: readonly string[],
  request: LimitsRequest,
  other: string | undefined,
): Promise<void> {
  const { timeoutMs, atOnce } = request
  const option = timeoutMs === undefined ? '--at-once' : '--timeout'
  if (other !== undefined) throw new CodedError('task.options_clash', { option, other })
  const selected = (await selectTasks(cli, selection, words, 'own'))?.filter(isUnfinished)
  const ids = selected?.map(({ taskId }) => taskId) ?? []
  for (const word of selected ? [] : words) {
    const id = await cli.task(word, 'end')
    const open = (await listNamedParts(cli, word, id)).map(({ task }) => task).filter(isUnfinished)
    ids.push(...(open.length > 0 ? open.map(({ taskId }) => taskId) : [id]))
  }
  for (const taskId of ids) {
    try {
      const task = await cli.client.changeLimits(taskId, request)
      const start = task.array === undefined ? 'its start' : 'the start of each member'
      const changes = [
        ...(timeoutMs === undefined
          ? []
          : [`has a time limit of ${formatDuration(timeoutMs)} from ${start}`]),
        ...(atOnce === undefined ? [] : [`runs ${atOnce} at once`]),
      ]
      await cli.answer(
        task,
        () => `Task ${taskId} (${printable(nameOfTask(task))}) ${changes.join(', and ')}.\n`,
      )
    } catch (thrown) {
      cli.exitCode = await reportError(thrown, cli, 'populi queue')
    }
  }
}
