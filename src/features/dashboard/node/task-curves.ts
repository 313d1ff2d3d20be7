/** Collects one metric of several tasks, from their artifacts and their output. */

import { LIMITS, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Client, CoreClient, TaskView } from '../../../node/control/index.ts'
import { type ANYWHERE_CALLS, nameOfTask, nameWithValues } from '../../anywhere/spec.ts'
import type { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { hasEnded } from '../../overview/render/index.ts'
import { chooseMetric, rankRuns } from '../../runs/index.ts'
import type { DashboardApi, DashboardRight, TaskCurve } from '../spec.ts'
import type { MetricCache, Reading } from './metric-cache.ts'

interface Sources {
  readonly control: CoreClient & Client<typeof ARTIFACT_CALLS & typeof ANYWHERE_CALLS>
  readonly cache: MetricCache
  readonly may: readonly DashboardRight[]
  /** Whether this machine may query the tasks of other machines. */
  readonly mesh: boolean
}

export async function collectTaskCurves(
  sources: Sources,
  ids: readonly TaskId[],
  wanted: string | undefined,
): Promise<DashboardApi['curves']['gets']> {
  const chosen = await Promise.all(ids.slice(0, LIMITS.pageCurvesMax).map((id) => find(sources, id)))
  const all = [...new Map(chosen.flatMap(({ tasks }) => tasks).map((one) => [one.taskId, one])).values()]
  const read: Awaited<ReturnType<typeof readTask>>[] = []
  // One task at a time, so that parsing never holds up the node's other work for long.
  for (const task of all.slice(0, LIMITS.pageCurvesMax)) read.push(await readTask(sources, task))
  const metrics = [...new Set(read.flatMap(({ curves }) => [...curves.keys()]))]
  const metric = metrics.find((name) => name === wanted) ?? chooseMetric(metrics)
  return {
    metrics,
    metric,
    direction: rankRuns([], metric ?? '').direction,
    hasMore: Math.max(ids.length, all.length) > LIMITS.pageCurvesMax,
    tasks: read.map(({ curves, hasFailed: _, ...task }) => ({ ...task, curve: curves.get(metric ?? '') })),
    isFinal: chosen.every(({ isFinal }) => isFinal) && !read.some(({ hasFailed }) => hasFailed),
  }
}

/** A task, or the reason why it cannot be found. */
type Found = Pick<TaskView, 'taskId'> & { readonly task?: TaskView; readonly failure?: string }

/** Returns the task itself or, for an array or group, its most recent members in chronological order. */
async function find(
  { control, mesh }: Sources,
  taskId: TaskId,
): Promise<{ tasks: readonly Found[]; isFinal: boolean }> {
  try {
    const task = await control.task(taskId)
    const { tasks } =
      (task.array ?? task.members) === undefined
        ? { tasks: [task] }
        : await control.searchTasks({ mesh, partOf: taskId, limit: LIMITS.pageCurvesMax + 1 })
    return {
      tasks: tasks.map((one) => ({ taskId: one.taskId, task: one })).toReversed(),
      isFinal: hasEnded(task),
    }
  } catch (thrown) {
    return { tasks: [{ taskId, failure: toCodedError(thrown).message }], isFinal: false }
  }
}

async function readTask(
  { control, may, cache }: Sources,
  { taskId, task, failure }: Found,
): Promise<Omit<TaskCurve, 'curve'> & Reading> {
  if (task === undefined)
    return {
      taskId,
      name: `task ${taskId}`,
      isFailed: false,
      curves: new Map(),
      notice: failure,
      hasFailed: true,
    }
  const readsOutput = may.includes('output')
  const name = readsOutput ? nameWithValues(task) : nameOfTask(task)
  const { curves, notice, tableFlaw, hasFailed } = await cache.read(control, task, readsOutput)
  return { taskId, name, isFailed: task.state === 'failed', curves, notice, tableFlaw, hasFailed }
}
