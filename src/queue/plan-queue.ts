/**
 * Scans all waiting tasks together, in queue order (`placement/waiting.ts`).
 *
 * The queue consists of the journal's tasks in state `queued`, so it survives a restart without storage of its own. Changes that no event
 * announces, such as the end of a maintenance, are noticed within a second. A placed task is not scanned again.
 */

import { assert, type TaskId } from '../base/index.ts'
import {
  type Candidate,
  chooseGpusToUnload,
  hasModelOnGpu,
  machinesToWake,
  type PlacementTurn,
} from '../placement/index.ts'
import { SubmittedTask, type SubmitterEvent, type TaskRecord } from '../task/index.ts'
import { listCandidates } from './candidates.ts'
import { planClaims } from './claim-plan.ts'
import { renewClaims } from './claims.ts'
import { readMeasuredUnixMs } from './gpu-memory.ts'
import { planPreemptions, withPreemptionWait } from './preemption.ts'
import { findPreparationWait, listFillingWorkers, planPreparations } from './preparations.ts'
import { dropRefusals } from './refusals.ts'
import { type Pass, type QueuePlan, type QueueView, requestScan, updateState } from './state.ts'
import {
  buildChoiceEvent,
  dropIdleSessions,
  planTurns,
  recordFolder,
  recordTurn,
  withGpuPlan,
} from './turns.ts'
import { findWaits, listWaitingForCapacity } from './waits.ts'

export const SCAN_MS = 1000

export function planQueue(view: QueueView): QueuePlan {
  const pass: Pass = { ...view, effects: [] }
  const isRefusalLifted = dropRefusals(pass)
  if (!pass.tasks.some(({ state }) => state === 'queued')) return planEmptyQueue(pass)
  const nodes = listCandidates(pass)
  if (!recordScanBasis(pass, nodes) && !isRefusalLifted) return keepWaiting(pass)

  const turns = placeTasks(pass, nodes)
  const placed = applyTaskEvents(pass)
  planPreemptions(placed, turns)
  planPreparations(placed, turns, nodes)
  planDemands(placed, turns)
  planClaims(placed, turns, nodes)
  return keepWaiting({ ...placed, turns })
}

function planEmptyQueue(pass: Pass): QueuePlan {
  updateState(pass, { plannedClaims: [], preemptions: new Map() })
  planPreparations(pass, [], [])
  return renewClaims(pass)
}

function keepWaiting(pass: Pass): QueuePlan {
  pass.effects.push(...pass.state.demands)
  requestScan(pass, SCAN_MS)
  return renewClaims(pass)
}

/** Places each waiting task, or tells it why it waits. That also lets it notice a passed deadline. */
function placeTasks(pass: Pass, nodes: readonly Candidate[]): readonly PlacementTurn[] {
  const waits = findWaits(pass)
  for (const [taskId, { reason, detail }] of waits)
    pass.effects.push({ type: 'tell-task', taskId, event: { type: 'must-wait', reason, detail } })
  dropIdleSessions(pass)
  const turns = planTurns(pass, listWaitingForCapacity(pass, waits), nodes)
  for (const { waiting, choice } of turns) {
    const record = pass.findTask(waiting.task.id)
    assert(record !== undefined, 'a waiting task is in the journal')
    const event =
      findPreparationWait(pass, record, choice) ??
      withPreemptionWait(pass, record, waiting.task, withGpuPlan(pass, record, buildChoiceEvent(choice)))
    if (event.type === 'placed') {
      recordTurn(pass, waiting.session)
      recordFolder(pass, record.work, event.peer)
    }
    pass.effects.push({ type: 'tell-task', taskId: record.taskId, event })
  }
  return turns
}

/** Continues the pass with the tasks as they will be after its events. A task's state machine is pure too, so a copy of it can tell. */
function applyTaskEvents(pass: Pass): Pass {
  const self = pass.members.find((node) => node.self)
  assert(self !== undefined, 'one candidate is this node')
  const home = { peer: self.peer, nodeId: self.nodeId, spanMs: (ttlMs: number) => ttlMs, runsNothing: false }
  const changed = new Map<TaskId, TaskRecord>()
  for (const effect of pass.effects) {
    if (effect.type !== 'tell-task') continue
    const record = pass.findTask(effect.taskId)
    if (record === undefined || !mayLeaveQueue(record, effect.event)) continue
    const task = new SubmittedTask(home, record)
    task.handle(effect.event, pass.time)
    changed.set(record.taskId, task.record)
  }
  const tasks = pass.tasks.map((record) => changed.get(record.taskId) ?? record)
  return { ...pass, tasks, findTask: (id) => changed.get(id) ?? pass.findTask(id) }
}

const mayLeaveQueue = ({ deadlineUnixMs }: TaskRecord, { type }: SubmitterEvent): boolean =>
  type === 'placed' || deadlineUnixMs !== undefined

/** Makes space for the tasks that fit nowhere: unloads models from GPUs, and wakes machines. */
function planDemands(pass: Pass, turns: readonly PlacementTurn[]): void {
  const { members, policy } = pass
  const unplaced = turns.flatMap(({ waiting, choice }) => (choice.surface === 'none' ? waiting : []))
  const toUnload = members.some(hasModelOnGpu)
    ? chooseGpusToUnload(unplaced, listCandidates(pass), policy)
    : []
  const tasks = unplaced.map(({ task }) => task)
  const toWake = members.some(({ sleep }) => sleep) ? machinesToWake(tasks, listCandidates(pass), policy) : []
  updateState(pass, {
    demands: [
      ...Array.from(toUnload, ([peer, uuids]) => ({ type: 'unload-gpus', peer, uuids }) as const),
      ...toWake.map((peer) => ({ type: 'wake', peer }) as const),
    ],
  })
}

/**
 * A scan is skipped unless a task, node or refusal has changed, or a waiting task has reached a time limit. A long queue therefore costs
 * nothing while nothing happens.
 * @returns whether a scan could find something new.
 */
function recordScanBasis(pass: Pass, candidates: readonly Candidate[]): boolean {
  const avoided = pass.tasks.flatMap(({ state, partOf }) =>
    state === 'queued' && partOf ? [...pass.listFailingWorkers(partOf).keys()] : [],
  )
  const tasks = pass.tasks.map(summarizeTask)
  const offers = [...pass.state.workers].flatMap(([peer, { line }]) =>
    (line?.answer.preemptions ?? []).map(({ lossMs, ...offer }) => [peer, offer, lossMs !== undefined]),
  )
  const nodes = JSON.stringify([candidates, avoided, offers], withoutNoise)
  const [last, now] = [pass.state.lastScan, pass.time.wall]
  const isSame =
    nodes === last?.nodes &&
    now < last.dueUnixMs &&
    tasks.length === last.tasks.length &&
    tasks.every((task, at) => task === last.tasks[at])
  if (isSame) return false
  const dueUnixMs = Math.min(...pass.tasks.flatMap(listDueTimes).filter((at) => at > now))
  updateState(pass, { lastScan: { tasks, nodes, dueUnixMs } })
  return true
}

/** The value compared to detect a changed task: the immutable record if queued, else only id and worker, since output keeps changing the record. */
const summarizeTask = (record: TaskRecord): TaskRecord | string =>
  record.state === 'queued'
    ? record
    : `${record.taskId} ${record.attempt?.peer} ${listFillingWorkers(record)} ${readMeasuredUnixMs(record)}`

/** A JSON replacer that omits round-trip times and sleep notices. They change constantly and never decide whether a task waits. */
const withoutNoise = (key: string, value: unknown): unknown =>
  key === 'rttMs' || key === 'notice' ? undefined : value

/** The times at which a waiting task must be rescanned even if nothing else has changed. */
function listDueTimes(record: TaskRecord): readonly number[] {
  const { state, deadlineUnixMs } = record
  if (state !== 'queued') return [readMeasuredUnixMs(record)]
  return [deadlineUnixMs ?? Number.POSITIVE_INFINITY]
}
