/** Ranks the members of a sweep as `populi best` does. */

import { type Clock, LIMITS, type TaskId } from '../../../base/index.ts'
import { readShownState } from '../../../cli/render/index.ts'
import type { Client, CoreClient, TaskView } from '../../../node/control/index.ts'
import type { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import type { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { rankSweeps } from '../../runs/index.ts'
import type { RUN_CALLS } from '../../runs/spec.ts'
import type { DashboardApi, SweepDirection } from '../spec.ts'
import type { MetricCache } from './metric-cache.ts'

interface Sources {
  readonly control: CoreClient & Client<typeof ARTIFACT_CALLS & typeof ANYWHERE_CALLS & typeof RUN_CALLS>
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
  let unread = 0
  const readUnrecorded = async (tasks: readonly TaskView[]) => {
    const started = may.artifacts
      ? tasks.filter(({ state, node }) => state !== 'queued' && node !== undefined)
      : []
    await readStalest(sources, started)
    unread = started.filter((task) => cache.peek(task, may.output) === undefined).length
    return tasks.map((task) => {
      const {
        curves = new Map(),
        notice,
        tableFlaw,
      } = (may.artifacts ? cache.peek(task, may.output) : undefined) ?? {}
      return { task, curves, notice, tableFlaw }
    })
  }
  const { read, ranked, metrics, metric, direction, isAssumed, unasked, caveats } = await rankSweeps(
    may.artifacts ? control : { ...control, values: async () => ({ runs: [] }) },
    [await control.task(id)],
    { by: wanted.metric, direction: wanted.direction, readsOutput: may.output, readUnrecorded },
  )
  const tasks = new Map(read.map(({ task }) => [task.taskId, task]))
  const shown = ranked.slice(0, LIMITS.pageSweepMembersMax)
  const rows = shown.map(({ taskId, name, state, values, value, remark, isDiverged = false }) => {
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
  return {
    metrics,
    metric,
    direction,
    isAssumed,
    rows,
    size: ranked.length,
    unread,
    unasked,
    caveats: may.output ? caveats : [],
  }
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
