/** Fetches the additional lists of `populi top` from the node. */

import { LIMITS } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import { MODELS_CALLS } from '../../models/spec.ts'
import { SCHEDULE_CALLS } from '../../schedules/spec.ts'
import { formatMissingTasksNotice, toListedTask } from '../render/listed-task.ts'
import { modelsSummary } from '../render/models.ts'
import { scheduleSummary } from '../render/schedules.ts'
import type { OverviewView } from '../spec.ts'
import type { TopLists, TopState } from './state.ts'

export async function readSchedules(cli: Cli): Promise<TopLists> {
  const { schedules } = await cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'list' })
  return { schedules: schedules.map((one) => scheduleSummary(one, cli.io.now())) }
}

export const readModels = async (cli: Cli): Promise<TopLists> => ({
  models: modelsSummary(await cli.clientOf(MODELS_CALLS).models({})),
})

export async function readTasks(
  cli: Cli,
  { filter, partOf }: TopState,
  { node, machines }: OverviewView,
): Promise<TopLists> {
  const isAdmin = machines.some(({ self, role }) => self && role === undefined)
  const { tasks, next, unasked } = await cli.clientOf(ANYWHERE_CALLS).searchTasks({
    mesh: isAdmin,
    partOf,
    onlyListed: true,
    limit: LIMITS.topTasksMax,
    text: filter.slice(0, LIMITS.taskSearchCharsMax) || undefined,
  })
  const notices = [
    ...unasked.map(formatMissingTasksNotice),
    ...(tasks.length === 0 ? ['No task was found.'] : []),
    ...(next === undefined ? [] : [`These are the newest ${tasks.length}. / searches older ones too.`]),
  ]
  return { found: { tasks: tasks.map((task) => toListedTask(task, node)), notices } }
}
