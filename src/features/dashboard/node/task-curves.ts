/** Collects one metric of several tasks, from their artifacts and their output. */

import { LIMITS, type NodeId, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Client, CoreClient } from '../../../node/control/index.ts'
import type { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import type { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { hasEnded, type ListedTask, toListedTask } from '../../overview/render/index.ts'
import { chooseMetric, readTaskCurves } from '../../runs/index.ts'
import type { MetricCurve } from '../../runs/spec.ts'
import type { DashboardApi, DashboardRight, TaskCurve } from '../spec.ts'

interface Sources {
  readonly control: CoreClient & Client<typeof ARTIFACT_CALLS & typeof ANYWHERE_CALLS>
  readonly self: NodeId
  readonly may: readonly DashboardRight[]
  /** Whether this machine may query the tasks of other machines. */
  readonly mesh: boolean
}

type Curves = ReadonlyMap<string, MetricCurve>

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
    hasMore: Math.max(ids.length, all.length) > LIMITS.pageCurvesMax,
    tasks: read.map(({ curves, hasFailed: _, ...task }) => ({ ...task, curve: curves.get(metric ?? '') })),
    isFinal: chosen.every(({ isFinal }) => isFinal) && !read.some(({ hasFailed }) => hasFailed),
  }
}

type Named = Pick<ListedTask, 'taskId' | 'name'> & {
  readonly state?: ListedTask['state']
  readonly failure?: string
}

/** Returns the task itself or, for an array or group, its most recent members in chronological order. */
async function find(
  { control, self, mesh }: Sources,
  taskId: TaskId,
): Promise<{ tasks: readonly Named[]; isFinal: boolean }> {
  try {
    const task = toListedTask(await control.task(taskId), self)
    if (!task.hasMembers) return { tasks: [task], isFinal: hasEnded(task) }
    const { tasks } = await control.searchTasks({
      mesh,
      partOf: taskId,
      limit: LIMITS.pageCurvesMax + 1,
    })
    const members = tasks.map((member) => toListedTask(member, self))
    return { tasks: members.toReversed(), isFinal: hasEnded(task) }
  } catch (thrown) {
    return {
      tasks: [{ taskId, name: `task ${taskId}`, failure: toCodedError(thrown).message }],
      isFinal: false,
    }
  }
}

/** Reads a task's metric curves. Never rejects, so that one unreachable machine does not hide the curves of other tasks. */
async function readTask(
  sources: Sources,
  { taskId, name, state, failure }: Named,
): Promise<Omit<TaskCurve, 'curve'> & { curves: Curves; hasFailed: boolean }> {
  const { control, may } = sources
  const none = {
    taskId,
    name,
    isFailed: state === 'failed',
    curves: new Map(),
    notice: undefined,
    hasFailed: false,
  }
  if (failure !== undefined) return { ...none, hasFailed: true, notice: failure }
  try {
    return { ...none, ...(await readTaskCurves(control, taskId, { readsOutput: may.includes('output') })) }
  } catch (thrown) {
    return { ...none, hasFailed: true, notice: toCodedError(thrown).message }
  }
}
