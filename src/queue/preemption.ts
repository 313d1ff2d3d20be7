/**
 * Chooses the one worker that stops other tasks for a task with `--preempt` (ADR 0150). Each worker answers the task's claim with what
 * that would cost. The cheapest prepares the task, and only then gets the order.
 */

import type { PeerId, TaskId } from '../base/index.ts'
import { mayRunOn, type PlacementTask, type PlacementTurn } from '../placement/index.ts'
import { findPreemptedFiles, type SubmitterEvent, type TaskRecord } from '../task/index.ts'
import type { PreemptionOffer } from './messages.ts'
import { isPrepared, listPreparations } from './preparations.ts'
import { forceScan, type Pass, type Preemption, type QueueView, updateState } from './state.ts'

const STAYS = 'it was preempted, and waits for'

/** The answers of the workers at which the task has a claim. */
function listOffers(view: QueueView, id: TaskId): readonly (Partial<PreemptionOffer> & { peer: PeerId })[] {
  const isOwn = ({ taskId }: { taskId: number }): boolean => taskId === Number(id)
  return [...view.state.workers].flatMap(([peer, { line }]) =>
    line?.claims.some(isOwn) ? { ...line.answer.preemptions?.find(isOwn), peer } : [],
  )
}

function chooseWorker(view: QueueView, record: TaskRecord): Preemption | undefined {
  const failed = listPreparations(view.state, record).flatMap(({ peer, status }) =>
    status.failure ? peer : [],
  )
  const all = listOffers(view, record.taskId)
  const offers = all
    .filter(({ peer, stops }) => stops !== undefined && !failed.includes(peer))
    .sort(
      (one, other) => Number(one.stops) - Number(other.stops) || Number(one.lossMs) - Number(other.lossMs),
    )
  const before = view.state.preemptions.get(record.taskId)
  const isStillOffered = offers.some(({ peer }) => peer === before?.peer)
  if (before?.isOrdered) return isStillOffered ? before : undefined
  const hasAllAnswers = all.every(({ lossMs }) => lossMs !== undefined)
  const peer = isStillOffered ? before?.peer : hasAllAnswers ? offers[0]?.peer : undefined
  return peer && { peer, isOrdered: isPrepared(view, record, peer) }
}

/** Call this after the placements of a scan. */
export function planPreemptions(pass: Pass, turns: readonly PlacementTurn[]): void {
  const before = pass.state.preemptions
  const preemptions = new Map<TaskId, Preemption>()
  for (const { waiting, choice } of turns) {
    const record = pass.findTask(waiting.task.id)
    // A task that waits only for its preparation needs no other's GPUs.
    if (!record?.demand.preempts || record.state !== 'queued' || choice.surface !== 'none') continue
    const chosen = chooseWorker(pass, record)
    if (chosen !== undefined) preemptions.set(record.taskId, chosen)
  }
  if (JSON.stringify([...before]) === JSON.stringify([...preemptions])) return
  updateState(pass, { preemptions })
  forceScan(pass)
}

/** A preempted task goes to no worker that would lack its files, unless the one that has them is lost or unfit. */
export function rejectWorkersWithoutFiles(
  view: QueueView,
  record: TaskRecord | undefined,
  task: PlacementTask,
): PlacementTask {
  const holder = record && findPreemptedFiles(record)
  const worker = holder && !holder.canMove && view.members.find(({ peer }) => peer === holder.peer)
  if (!worker || (!worker.self && worker.status !== 'alive' && worker.status !== 'suspect')) return task
  if (!mayRunOn(task, view.members, view.policy, (peer) => peer === worker.peer)) return task
  const why = `${STAYS} ${worker.nodeId}, whose files outside --checkpoint are too large to move`
  const others = view.members.flatMap(({ peer }) => (peer === worker.peer ? [] : [[peer, why] as const]))
  return { ...task, rejected: new Map([...others, ...(task.rejected ?? [])]) }
}

/** Says that others are stopped for a waiting task, why none is, or that `--preempt` would do that. */
export function withPreemptionWait(
  view: QueueView,
  { taskId, demand }: TaskRecord,
  { rejected }: PlacementTask,
  event: SubmitterEvent,
): SubmitterEvent {
  if (event.type !== 'must-wait') return event
  const { peer, isOrdered } = view.state.preemptions.get(taskId) ?? {}
  if (peer && isOrdered)
    return { ...event, reason: 'preempting', detail: `${view.nameOf(peer)} lets a task save and leave` }
  const offers = listOffers(view, taskId)
  const couldStop = offers.some(({ stops = 0 }) => stops > 0)
  const isRefused =
    offers.length > 0 && offers.every(({ stops, lossMs }) => stops === undefined && lossMs !== undefined)
  const stays = [...(rejected?.values() ?? [])].find((why) => why.startsWith(STAYS))
  const remarks = [
    isRefused &&
      '`--preempt` finds no task that may be stopped, which needs --checkpoint and a lower priority',
    couldStop &&
      !demand.preempts &&
      `\`populi queue ${taskId} --preempt\` lets a task of lower priority save and leave`,
  ]
  return {
    ...event,
    ...(stays && { reason: 'awaits_own_worker' }),
    detail: [stays ?? event.detail, ...remarks].filter(Boolean).join('; '),
  }
}
