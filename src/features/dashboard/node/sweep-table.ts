/** Ranks the members of a sweep as `populi best` does. */

import { type Clock, LIMITS, type TaskId } from '../../../base/index.ts'
import { readShownState } from '../../../cli/render/index.ts'
import type { Client, CoreClient, TaskView } from '../../../node/control/index.ts'
import { readSweep } from '../../anywhere/index.ts'
import type { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import type { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { chooseMetric, rankRuns } from '../../runs/index.ts'
import type { DashboardApi, SweepDirection } from '../spec.ts'
import type { MetricCache } from './metric-cache.ts'

interface Sources {
  readonly control: CoreClient & Client<typeof ARTIFACT_CALLS & typeof ANYWHERE_CALLS>
  readonly clock: Clock
  readonly cache: MetricCache
  readonly may: { readonly artifacts: boolean; readonly output: boolean }
}

export async function collectSweepTable(
  sources: Sources,
  id: TaskId,
  wanted: { readonly metric?: string | undefined; readonly direction?: SweepDirection | undefined },
): Promise<DashboardApi['sweep']['gets']> {
  const { control, cache, may } = sources
  const { members, unasked } = await readSweep(control, await control.task(id))
  const shown = members.slice(0, LIMITS.pageSweepMembersMax)
  const started = may.artifacts
    ? shown.filter(({ state, node }) => state !== 'queued' && node !== undefined)
    : []
  await readStalest(sources, started)
  const read = shown.map((task) => {
    const { curves = new Map(), notice } = (may.artifacts ? cache.peek(task, may.output) : undefined) ?? {}
    return { task, curves, notice }
  })
  const metrics = [...new Set(read.flatMap(({ curves }) => [...curves.keys()]))]
  const metric = metrics.find((name) => name === wanted.metric) ?? chooseMetric(metrics)
  const { direction, isAssumed, ranked } = rankRuns(read, metric ?? '', wanted.direction)
  const tasks = new Map(shown.map((task) => [task.taskId, task]))
  const rows = ranked.map(({ taskId, name, state, values, value, remark, isDiverged = false }) => {
    const task = tasks.get(taskId)
    return {
      taskId,
      name,
      state: task ? readShownState(task) : state,
      values: may.output ? values : undefined,
      ranMs: task?.ranMs,
      value,
      remark,
      isDiverged,
    }
  })
  const unread = started.filter((task) => cache.peek(task, may.output) === undefined).length
  return { metrics, metric, direction, isAssumed, rows, size: members.length, unread, unasked }
}

/** Reads one member at a time and for a limited time, so that a large sweep holds up neither the node nor the page. */
async function readStalest(
  { control, clock, cache, may }: Sources,
  tasks: readonly TaskView[],
): Promise<void> {
  const serialOf = (task: TaskView): number => cache.peek(task, may.output)?.serial ?? 0
  const until = clock.now() + LIMITS.pageSweepReadMsMax
  for (const task of tasks.toSorted((one, other) => serialOf(one) - serialOf(other)))
    if (clock.now() < until) await cache.read(control, task, may.output)
}
