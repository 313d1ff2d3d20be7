/** `--all` and its filters, with which `cancel`, `wait` and `queue` take many tasks (ADR 0107). */

import type { Command } from 'commander'
import { invalidInput, LIMITS, TASK_STATES } from '../base/index.ts'
import type { TaskUse, TaskView } from '../node/control/index.ts'
import type { Cli, TaskFilters } from './command.ts'
import { choiceOptionParser, listGivenOptions, repeatableOptionParser, sinceOptionParser } from './options.ts'

export const TASK_SINCE_MS_MAX = 366 * 24 * 3_600_000

export interface TaskSelection extends TaskFilters {
  readonly all?: boolean
}

export const addTaskSelection = (command: Command): Command =>
  command
    .argument(
      '[id...]',
      'ids or names of the tasks, or `last`; with --all or a filter, words that their name or command contains',
    )
    .option(
      '--all',
      'take all unfinished tasks that were submitted on this machine, except shells, connections, servers and runs of schedules',
    )
    .option('--from <node>', 'like --all, for the tasks that were submitted on that machine')
    .option(
      '--state <state>',
      'like --all, but only tasks in this state; can be repeated',
      repeatableOptionParser(choiceOptionParser('--state', TASK_STATES)),
    )
    .option('--on <node>', 'like --all, but only tasks that run on this machine or wait for it')
    .option('--before <task>', 'like --all, but only tasks that were submitted before this one')
    .option('--members <task>', 'take the members of this array or group')

export const addEndedTaskSelection = (cli: Cli, command: Command): Command =>
  command.option(
    '--since <when>',
    'like --all, with the tasks that have ended since then, such as 17:30 or 8h',
    sinceOptionParser('--since', TASK_SINCE_MS_MAX, cli.io),
  )

/** @returns the selected tasks, oldest first, or `undefined` if `words` name the tasks. @throws CodedError `input.invalid` */
export async function selectTasks(
  cli: Cli,
  selection: TaskSelection,
  words: readonly string[],
  use: TaskUse,
): Promise<readonly TaskView[] | undefined> {
  const { all, from, state, on, before, members, since } = selection
  const isSelection = listGivenOptions({ all, from, state, on, before, members, since }).length > 0
  if (!isSelection && words.length > 0) return undefined
  // An unset shell variable must not widen the selection to all tasks.
  if (!isSelection || [...words, from, on].some((word) => word?.trim() === ''))
    throw invalidInput('task', '', 'an id, a name, `last` or --all')
  const tasks = await findFilteredTasks(cli, selection, words, use)
  if (tasks.length === 0 && !cli.json)
    await cli.tell(
      `no unfinished task from ${from ?? 'this machine'} matches; \`populi tasks --mesh\` lists those of all machines`,
    )
  return tasks
}

export const findFilteredTasks = async (
  cli: Cli,
  filters: TaskFilters,
  words: readonly string[],
  use: TaskUse = 'read',
): Promise<readonly TaskView[]> =>
  (await cli.features.find((one) => one.filterTasks)?.filterTasks?.(cli, filters, words, use)) ?? []

export function splitIntoIdBatches(tasks: readonly TaskView[]): readonly (readonly string[])[] {
  const ids = tasks.map(({ taskId }) => taskId)
  return [...Map.groupBy(ids, (_, at) => Math.floor(at / LIMITS.selectedTasksAtOnceMax)).values()]
}
