import { CodedError, invalidInput, LIMITS, TASK_STATES, traitsOfView } from '../../../base/index.ts'
import type { Cli, TaskFilters } from '../../../cli/index.ts'
import { readShownState } from '../../../cli/render/index.ts'
import type { TaskUse, TaskView } from '../../../node/control/index.ts'
import { nameOfTask, originOfTask } from '../listing.ts'
import { buildTaskQuery, collectTasks, ENDED_STATES } from './tasks.ts'

/** Finds the tasks for `--all`. The mesh has no user accounts, so a user's tasks are those that were submitted on one machine. */
export async function filterTasks(
  cli: Cli,
  filters: TaskFilters,
  words: readonly string[],
  use: TaskUse,
): Promise<readonly TaskView[]> {
  const { from, state, since, on, members } = filters
  const { nodeId: self, role } = await cli.client.status()
  const origin = from === undefined ? self : await findNode(cli, '--from', from)
  const worker = on === undefined ? undefined : await findNode(cli, '--on', on)
  // An admin always asks the mesh, because its own records of kept tasks are some seconds old.
  const mesh = role === 'admin' || origin !== self
  const query = await buildTaskQuery(cli, filters, words, use)
  const states = TASK_STATES.filter((one) => since !== undefined || !ENDED_STATES.includes(one))
  const { tasks, unasked } = await collectTasks(
    cli,
    { ...query, node: undefined, mesh, states, members: on === undefined ? 'folded' : 'all' },
    LIMITS.historyTasksMax,
  )
  for (const { node, why } of unasked)
    if (origin !== self || tasks.some(({ submitter }) => submitter === node))
      await cli.tell(`the tasks that ${node} keeps may be missing or outdated, because ${why}`)
  const matching = tasks
    .filter((task) => (members !== undefined && from === undefined) || originOfTask(task, self) === origin)
    .filter(({ node, queuedFor }) => worker === undefined || (queuedFor ?? node) === worker)
    .filter((task) => state?.includes(readShownState(task)) ?? true)
    // A script that runs as a task must not wait for itself.
    .filter(({ taskId }) => taskId !== cli.io.env['POPULI_TASK_ID'])
  const [silent] = unasked
  if (matching.length === 0 && origin !== self && silent !== undefined)
    throw new CodedError('net.peer_unreachable', { peer: silent.node })
  const spared = matching.filter(
    (task) => task.endedUnixMs === undefined && traitsOfView(task).isLast && !traitsOfView(task).isInAll,
  )
  if (spared.length > 0 && !cli.json) {
    const names = spared.map((task) => `${task.taskId} (${nameOfTask(task)})`).join(', ')
    await cli.tell(`shells and servers are left out: ${names}`)
  }
  const ids = new Set(matching.map(({ taskId }) => taskId))
  return matching
    .filter((task) => traitsOfView(task).isInAll && !(task.partOf && ids.has(task.partOf)))
    .reverse()
}

async function findNode(cli: Cli, field: string, typed: string): Promise<string> {
  const names = (await cli.client.nodes()).map(({ nodeId }) => nodeId)
  const found = names.find((name) => name.toLowerCase() === typed.toLowerCase())
  if (found !== undefined) return found
  throw invalidInput(field, typed, `one of ${names.join(', ')}`)
}
