/** Judges a finished history by what the user typed and what the worker ran. It follows `replaces`, while the product follows `successor`. */

import type { TaskId } from '../../../src/base/index.ts'
import { deriveMemberTaskId, type TaskRecord } from '../../../src/task/index.ts'
import type { ReplacementScene } from './scene.ts'

export type Dependencies = NonNullable<TaskRecord['after']>

export const MEMBERS_MAX = 3

export class Typed {
  /** By the name of the task, because a crash may swallow the answer with its id. */
  readonly after = new Map<string | undefined, Dependencies>()
  /** The tasks that their submitter has acknowledged. */
  readonly acknowledged = new Set<TaskId>()
  readonly cancelled = new Set<TaskId>()
  readonly held = new Set<TaskId>()
  /** When a release was first typed. */
  readonly releasedMs = new Map<TaskId, number>()
}

export function listViolations({ records, spans, time, mesh }: ReplacementScene, typed: Typed): string[] {
  const tasks = new Map(records.filter(({ partOf }) => !partOf).map((one) => [one.taskId, one]))
  const sinceStart = (unixMs = Number.POSITIVE_INFINITY) => unixMs - time.wall() + time.now()
  const listRuns = (id: TaskId) => {
    const members = Array.from({ length: MEMBERS_MAX }, (_, at) => deriveMemberTaskId(id, at))
    return spans.filter(({ key }) => [id, ...members].includes(key as TaskId))
  }
  const listSuccessors = (id: TaskId) => [...tasks.values()].filter(({ replaces }) => replaces === id)
  const findLast = (id: TaskId): TaskId => listSuccessors(id).map(({ taskId }) => findLast(taskId))[0] ?? id
  const listEarlier = (id: TaskId | undefined): TaskId[] =>
    id ? [id, ...listEarlier(tasks.get(id)?.replaces)] : []
  const listDependencies = ({ name, retryOf, replaces }: TaskRecord): Dependencies | undefined => {
    const old = retryOf && tasks.get(retryOf)
    const own = retryOf && (!old || old.name === name) ? undefined : typed.after.get(name)
    return own ?? (replaces && old ? listDependencies(old) : undefined)
  }
  const found = [...mesh.failures.map((error) => `${Object(error).stack}`), ...mesh.overlaps()]
  for (const id of typed.acknowledged) if (!tasks.has(id)) found.push(`${id} was acknowledged and is lost`)
  for (const task of tasks.values()) {
    const { taskId: id, state, reason, retryOf, replaces, createdUnixMs } = task
    const runs = listRuns(id)
    const startMs = Math.min(...runs.map(({ from }) => from))
    const successors = listSuccessors(id)
    if (task.endedUnixMs === undefined) found.push(`${id} never ends: ${state}, ${reason}`)
    if (successors.length > 1) found.push(`${id} has ${successors.length} successors`)
    if (successors.length > 0 && runs.length > 0) found.push(`${id} ran although it was replaced`)
    if (task.successor !== successors[0]?.taskId) found.push(`${id} names the successor ${task.successor}`)
    const repeated = retryOf && !replaces ? tasks.get(retryOf) : undefined
    if (repeated && sinceStart(repeated.endedUnixMs) > sinceStart(createdUnixMs))
      found.push(`${id} repeats ${retryOf}, which had not ended, without replacing it`)

    const dependencies = listDependencies(task)
    const awaited = (dependencies ?? []).map(({ taskId, anyEnd }) => ({ anyEnd, id: findLast(taskId) }))
    const failed = awaited.filter((one) => !one.anyEnd && tasks.get(one.id)?.state !== 'completed')
    for (const one of awaited) {
      const ends = listRuns(one.id).map(({ to = Number.POSITIVE_INFINITY }) => to)
      const recorded = tasks.has(one.id) ? sinceStart(tasks.get(one.id)?.endedUnixMs) : 0
      if (startMs < Math.max(recorded, ...ends)) found.push(`${id} started before the end of ${one.id}`)
    }
    if (runs.length > 0 && failed.length > 0)
      found.push(`${id} ran although ${failed[0]?.id} did not complete`)

    // The retry of an ended task finds its dependencies by itself.
    const hasFailedDependency = dependencies ? failed.length > 0 : reason === 'dependency_failed'
    const isExcused = typed.cancelled.has(id) || successors.length > 0 || hasFailedDependency
    if (!isExcused && (state === 'cancelled' || runs.length === 0))
      found.push(`${id} is ${state} after ${runs.length} runs: ${reason}, ${task.error}`)

    const line = listEarlier(id)
    const wasHeld = line.slice(1).some((one) => typed.held.has(one))
    const wasReleased = line.some((one) => (typed.releasedMs.get(one) ?? Number.POSITIVE_INFINITY) <= startMs)
    if (wasHeld && !wasReleased && runs.length > 0)
      found.push(`${id} started although it replaces a held task`)
  }
  return found
}
