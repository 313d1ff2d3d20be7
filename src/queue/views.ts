/** Answers questions about the queue, for `queue`, `explain`, `top` and the page. They use the rules of a scan, and change nothing. */

import { CodedError, type PeerId, type TaskId } from '../base/index.ts'
import {
  type Candidate,
  findGpuLines,
  mayRunOn,
  type PlacementPlan,
  type PlacementTurn,
  planPlacement,
} from '../placement/index.ts'
import type { TaskRecord } from '../task/index.ts'
import { listCandidates } from './candidates.ts'
import { excludeFailedNodes, type PlacementFields } from './placement-task.ts'
import { describePreparation, listPreparations } from './preparations.ts'
import { type QueueView, readWorker } from './state.ts'
import { buildQueuedTask, planTurns } from './turns.ts'
import { listWaitingForCapacity } from './waits.ts'

export interface TaskExplanation {
  readonly taskId: TaskId
  readonly plan: PlacementPlan
  /** Absent unless the task waits for capacity. */
  readonly place: { readonly ahead: number; readonly aheadFrom?: readonly string[] } | undefined
  /** One clause for each worker that prepares it. It quotes no output. */
  readonly prepared: readonly { readonly peer: PeerId; readonly text: string }[]
}

/** The current placement plan for a task in any state, and its place in the queue. That of an array is its next member's. */
export function explainTask(
  view: QueueView,
  about: PlacementFields & Pick<TaskRecord, 'retries'>,
): TaskExplanation {
  const { taskId } = about
  const candidates = listCandidates(view, taskId)
  const queued = view.findTask(taskId)?.state === 'queued' ? listWaitingForCapacity(view) : []
  const turns = planTurns(view, queued, candidates)
  const at = turns.findIndex(({ waiting: { task } }) =>
    [task.id, view.findTask(task.id)?.partOf].includes(taskId),
  )
  const task = buildQueuedTask(view, about)
  return {
    taskId,
    plan: planPlacement(task, candidates, excludeFailedNodes(about, task, candidates, view.policy)),
    place: at < 0 ? undefined : findPlace(view, turns, at, candidates),
    prepared: describePreparations(view, taskId),
  }
}

/** The placement plan for a task if no other task waited or ran. */
export const planWithoutQueue = (view: QueueView, about: PlacementFields): PlacementPlan =>
  planPlacement(buildQueuedTask(view, about), view.members, view.policy)

/** Whether any node that `isAsked` selects could run the task, now or after a wait. */
export const mayTaskRunOn = (
  view: QueueView,
  record: TaskRecord,
  isAsked: (peer: PeerId) => boolean,
): boolean => mayRunOn(buildQueuedTask(view, record), view.members, view.policy, isAsked)

/** Explains the first `max` waiting tasks, in queue order. */
export function explainWaitingTasks(view: QueueView, max: number): readonly TaskExplanation[] {
  const queued = listWaitingForCapacity(view)
  if (queued.length === 0) return []
  const candidates = listCandidates(view)
  const turns = planTurns(view, queued, candidates)
  return turns.slice(0, max).map(({ waiting: { task, exclude } }, at) => ({
    taskId: task.id,
    plan: planPlacement(task, candidates, { ...view.policy, exclude }),
    place: findPlace(view, turns, at, candidates),
    prepared: describePreparations(view, task.id),
  }))
}

/** Counts the tasks that want GPUs of the same workers. One that stands in no queue yet comes after all that its predecessors come after. */
function findPlace(
  view: QueueView,
  turns: readonly PlacementTurn[],
  at: number,
  candidates: readonly Candidate[],
): TaskExplanation['place'] {
  const findLines = (turn: PlacementTurn | undefined, among: readonly Candidate[]): readonly Candidate[] =>
    turn?.waiting.task.resources.gpus ? findGpuLines(turn.waiting.task, among, view.policy) : []
  const lines = findLines(turns[at], candidates)
  if (lines.length === 0) return { ahead: at }
  const earlier = turns
    .slice(0, at + 1)
    .filter((turn) => findLines(turn, lines).length > 0)
    .reverse()
  const others = earlier.map(({ waiting }) => listOthersAhead(view, waiting.task.id)).find(Boolean) ?? []
  const aheadFrom = [...new Set(others)].map((share) => share || 'other machines')
  return { ahead: earlier.length - 1 + others.length, ...(others.length > 0 && { aheadFrom }) }
}

/** The shares of other submitters' tasks before this one, at the worker where they are fewest. `undefined` if it is in no queue for GPUs. */
function listOthersAhead({ state }: QueueView, id: TaskId): readonly string[] | undefined {
  return Array.from(state.workers.values(), ({ line }) => line?.answer.order ?? [])
    .filter((order) => order.includes(Number(id)))
    .map((order) => order.slice(0, order.indexOf(Number(id))).filter((one) => typeof one === 'string'))
    .sort((one, other) => one.length - other.length)[0]
}

/** The highest priority of other submitters in the queues for GPUs in which this node stands, or -1. */
export const findRivalPriority = ({ state }: QueueView): number =>
  Math.max(-1, ...Array.from(state.workers.values(), ({ line }) => line?.answer.rivalPriority ?? -1))

function describePreparations(view: QueueView, id: TaskId): TaskExplanation['prepared'] {
  const record = view.findTask(id)
  return (record?.state === 'queued' ? listPreparations(view.state, record) : []).map((one) => ({
    peer: one.peer,
    text: describePreparation(view, one).replace(/\n.*/s, ''),
  }))
}

export function listPreparationFailures(view: QueueView, peer: PeerId): readonly CodedError[] {
  return readWorker(view.state, peer).preparations.flatMap(({ id: taskId, status: { failure } }) =>
    failure && view.findTask(taskId)?.state === 'queued'
      ? new CodedError('task.preparation_failed', { taskId, reason: `${failure.error}`.replace(/\n.*/s, '') })
      : [],
  )
}
