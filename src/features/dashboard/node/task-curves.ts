/** Collects one metric of several tasks, from their artifacts and their output. */

import { LIMITS, type NodeId, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Client, CoreClient } from '../../../node/control/index.ts'
import type { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import type { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { hasEnded, type ListedTask, toListedTask } from '../../overview/render/index.ts'
import type { DashboardApi, DashboardRight, MetricCurve, TaskCurve } from '../spec.ts'
import { TrainingMetricParser } from './metric-reader.ts'
import { LineSplitter, readOutput } from './task-output.ts'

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
  const metric =
    metrics.find((name) => name === wanted) ??
    metrics.find((name) => name === 'loss') ??
    metrics.find((name) => name.includes('loss')) ??
    metrics[0]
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
    const { source, outputBytes, outputBytesKept } = await control.task(taskId)
    if (source === 'history') return { ...none, notice: 'its output is no longer kept' }
    const written = await fromArtifacts(sources, taskId)
    if (written.size > 0) return { ...none, curves: written }
    if (!may.includes('output')) return { ...none, notice: 'printed values need the right "output"' }
    const tail = { bytes: LIMITS.pageCurveOutputBytesMax }
    const curves = await parsed('output', (take) => readOutput(control, taskId, tail, take))
    const isCut = outputBytes > Math.min(tail.bytes, outputBytesKept)
    return { ...none, curves, notice: isCut ? 'from the end of its output' : undefined }
  } catch (thrown) {
    return { ...none, hasFailed: true, notice: toCodedError(thrown).message }
  }
}

async function fromArtifacts({ control }: Sources, id: TaskId): Promise<Curves> {
  const { artifacts } = await control.artifacts(id, { fetches: false })
  const tables = artifacts
    .filter(({ name }) => /\.(csv|jsonl)$/.test(name))
    .slice(0, LIMITS.pageCurveFilesMax)
  const curves = new Map<string, MetricCurve>()
  for (const { name } of tables) {
    const found = await parsed(name.endsWith('.csv') ? 'csv' : 'jsonl', (take) =>
      control.artifact(
        id,
        { name },
        async (event) => (event.type === 'output' ? take(event.chunk) : undefined),
        new AbortController().signal,
      ),
    )
    // Skip tables without a loss or step column, because predictions and data sets also contain numbers.
    const isTraining = [...found].some(([metric, { axis }]) => metric.includes('loss') || axis !== 'sample')
    if (isTraining)
      for (const [metric, curve] of found)
        curves.set(curves.has(metric) ? `${metric} (${name})` : metric, curve)
  }
  return curves
}

async function parsed(
  format: ConstructorParameters<typeof TrainingMetricParser>[0],
  read: (take: (chunk: Uint8Array) => void) => Promise<void>,
): Promise<Curves> {
  const reader = new TrainingMetricParser(format)
  const splitter = new LineSplitter((line) => reader.add(line))
  await read((chunk) => splitter.add(chunk))
  splitter.end()
  return reader.curves()
}
