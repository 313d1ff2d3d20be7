import { LIMITS, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { printable } from '../../../cli/render/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { formatUnqueriedNodes, nameOfTask } from '../listing.ts'
import { ANYWHERE_CALLS, isFullTaskId } from '../spec.ts'

/** Ignores the error from an older node (not restarted since an update), which supports only full task ids. */
export function ignoreUnknownCallError(thrown: unknown): undefined {
  if (toCodedError(thrown).code !== 'wire.unknown_type') throw thrown
  return undefined
}

/** Resolves a task name, id prefix or `last` to a task id. @returns `undefined` if `typed` should be used as a full id. */
export async function findTask(cli: Cli, typed: string, ends: boolean): Promise<TaskId | undefined> {
  if (isFullTaskId(typed) || typed === '') return undefined
  const found = await cli.clientOf(ANYWHERE_CALLS).findTask({ typed, ends }).catch(ignoreUnknownCallError)
  if (found === undefined) return undefined
  const { task, unasked } = found
  const isChoice = !task.taskId.startsWith(typed)
  if (isChoice && !cli.json && cli.io.stderr.isTerminal) {
    const name = typed === 'last' ? ` (${nameOfTask(task)})` : ''
    await cli.say(
      `populi: ${printable(`${typed} is task ${task.taskId}${name}${formatUnqueriedNodes(unasked)}`)}\n`,
    )
  }
  return task.taskId
}

export async function listRunningMeshTasks(cli: Cli): Promise<readonly TaskView[] | undefined> {
  const query = { mesh: true, states: ['running'], members: 'all', limit: LIMITS.taskPageMax } as const
  const search = cli.clientOf(ANYWHERE_CALLS).searchTasks(query)
  return (await search.catch(() => undefined))?.tasks.toReversed()
}
