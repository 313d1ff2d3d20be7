/** Evaluates what happened to a machine's tasks during and after its absence. */

import { isEndless, LIMITS, type Reason } from '../../../base/index.ts'
import { describeTaskState } from '../../../node/index.ts'
import { isFinal, type TaskRecord } from '../../../task/index.ts'
import type { AbsenceReconnectReport } from '../spec.ts'
import { truncateFleetText } from './fleet-context.ts'

const OUT_OF_REACH: ReadonlySet<Reason | undefined> = new Set<Reason>([
  'worker_not_alive',
  'worker_not_connected',
  'worker_suspect',
  'worker_unknown',
])

interface KeptWork extends Omit<AbsenceReconnectReport, 'tookMs'> {
  /** True once no task is waiting for a connection, a lease or a worker's reply. */
  readonly isSettled: boolean
}

export function summarizeTasksAfterAbsence(
  records: readonly TaskRecord[],
  fromUnixMs: number,
  backUnixMs: number,
): KeptWork {
  // Skips schedule runs, which other machines have taken over, and arrays and groups, whose members have their own records.
  const tasks = records.filter(
    ({ schedule, array, group, createdUnixMs }) =>
      (schedule ?? array ?? group) === undefined && createdUnixMs <= backUnixMs,
  )
  const kept = tasks.filter(({ endedUnixMs = backUnixMs }) => endedUnixMs >= backUnixMs)
  const offline = tasks.filter(
    ({ endedUnixMs = 0, starts }) => starts > 0 && endedUnixMs >= fromUnixMs && endedUnixMs < backUnixMs,
  )
  return {
    ranOffline: offline.length,
    kept: kept.length,
    startedOnce: kept.filter((task) => task.starts > 0 && !isRepeated(task)).length,
    troubles: kept.flatMap(problemOf).slice(0, LIMITS.absenceProblemsMax).map(truncateFleetText),
    isSettled: !kept.some(
      (task) => isOnItsWay(task) || (task.state === 'queued' && OUT_OF_REACH.has(task.reason)),
    ),
  }
}

const isOnItsWay = ({ state }: TaskRecord): boolean =>
  !isFinal(state) && state !== 'running' && state !== 'queued'

const isRepeated = ({ starts, retries, demand, group }: TaskRecord): boolean =>
  !isEndless(demand.resources) && starts > (group?.size ?? 1) + (retries?.failedOn.length ?? 0)

/** Describes what the mesh did wrong with a task: started it twice, lost it, or left it stuck. A command's own failure does not count. */
function problemOf(task: TaskRecord): readonly string[] {
  const { taskId, starts, state, outcome } = task
  if (isRepeated(task)) return [`task ${taskId} was started ${starts} times`]
  const isLost = state === 'failed' && outcome === undefined
  // Omit the task's error: it may quote the command, which must not be disclosed to other machines.
  return isLost || isOnItsWay(task)
    ? [`task ${taskId} ${describeTaskState({ ...task, error: undefined })}`]
    : []
}
