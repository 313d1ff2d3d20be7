/** The fast path for one task that is new or needs another worker. It uses the rules of a scan without scanning the queue. */

import { isTakenByTasks, type PeerId, type Reason, reservationOf } from '../base/index.ts'
import {
  type Candidate,
  choosePlacement,
  describeLargestMachine,
  explainBlockingSettings,
  explainPlacement,
  hasModelOnGpu,
  mayRunOn,
  type PlacementPolicy,
  type PlacementTask,
  planPlacement,
} from '../placement/index.ts'
import {
  describeTaskHold,
  hasEndlessAttempts,
  isLastingContainerProblem,
  readShare,
  readTaskPriority,
  type SubmitterEvent,
  type TaskRecord,
  type WorkerResourceShortage,
} from '../task/index.ts'
import { listCandidates } from './candidates.ts'
import { CLAIM_AFTER_MS } from './claim-plan.ts'
import { excludeFailedNodes } from './placement-task.ts'
import { SCAN_MS } from './plan-queue.ts'
import { findPreparationWait } from './preparations.ts'
import {
  listExcludedWorkers,
  recordFailedContainer,
  recordMissingProgram,
  recordRefusals,
  recordShortage,
} from './refusals.ts'
import { type Pass, type QueuePlan, type QueueView, requestScan } from './state.ts'
import {
  buildChoiceEvent,
  buildQueuedTask,
  planTurns,
  recordFolder,
  recordTurn,
  withGpuPlan,
} from './turns.ts'
import { findWaits, listWaitingForCapacity } from './waits.ts'

/** Debounces scans, because changes come in bursts. */
export const SOON_MS = 10
/** The standard messages of these reasons lack the sizes and names that the user needs. */
const NEED_FACTS: readonly Reason[] = [
  'gpu_too_small',
  'gpu_model_missing',
  'option_unmet',
  'secrets_need_trust',
]

/** @returns with the plan, the event for the task's state machine. */
export function planTask(
  view: QueueView,
  record: TaskRecord,
  refused: readonly PeerId[],
  shortage?: WorkerResourceShortage,
): readonly [QueuePlan, SubmitterEvent] {
  const pass: Pass = { ...view, effects: [] }
  if (shortage !== undefined) recordShortage(pass, shortage)
  recordFailedContainer(pass, record)
  recordFolder(pass, record.work)
  return [pass, placeTask(pass, record, [...refused, ...listExcludedWorkers(pass, record, false)])]
}

function placeTask(pass: Pass, record: TaskRecord, exclude: readonly PeerId[]): SubmitterEvent {
  const lacking = recordMissingProgram(pass, record)
  const task = buildQueuedTask(pass, record)
  if (lacking !== undefined && !task.rejected?.has(lacking))
    return { type: 'unplaceable', reason: 'cannot_start', detail: 'no other machine can try its program' }
  const candidates = listCandidates(pass)
  const policy = { ...pass.policy, exclude: new Set(exclude) }
  const choice = choosePlacement(task, candidates, excludeFailedNodes(record, task, candidates, policy))
  const hold = describeTaskHold(record)
  const wait = findWaits(pass, record).get(record.taskId)
  // Let a scheduled run queue even with `noWait`. Otherwise a large array that keeps every core or GPU busy would starve it.
  const isInLine =
    record.schedule !== undefined &&
    choice.surface === 'none' &&
    choice.nearest?.reasons.every(isTakenByTasks) === true
  const isHeldBack = hold !== undefined && hold.reason !== 'array_at_work'
  const mayWait = record.demand.noWait !== true || wait !== undefined || isHeldBack || isInLine
  const hasFailedEverywhere =
    isLastingContainerProblem(record.attempt?.outcome) &&
    !mayRunOn(task, candidates, policy, (peer) => !exclude.includes(peer))
  const explainSettings = (): string | undefined =>
    explainBlockingSettings(task, candidates, policy, pass.settings.remote.switchedOffBecause)
  // A machine that has just booted may still lack its GPU driver or container engine, which must not end `--restart always`.
  if (
    choice.surface === 'none' &&
    (choice.nearest === undefined || !mayWait || hasFailedEverywhere) &&
    !hasEndlessAttempts(record)
  ) {
    const detail = [explainFailure(task, candidates, policy), explainSettings() ?? []].flat().join('\n')
    return { type: 'unplaceable', reason: choice.reason, detail }
  }
  const blocker = hold ?? wait
  if (blocker !== undefined) {
    if (blocker === wait) pass.effects.push({ type: 'scan-after-task', taskId: wait.behind })
    requestScan(pass, SCAN_MS)
    return { type: 'must-wait', reason: blocker.reason, detail: blocker.detail }
  }
  const delay =
    (choice.surface !== 'none' && mayWait ? findPriorityWait(pass, record, candidates) : undefined) ??
    findPreparationWait(pass, record, choice)
  if (delay !== undefined || choice.surface === 'none') {
    recordRefusals(pass, record.taskId, exclude)
    requestScan(pass, delay ? SOON_MS : chooseScanDelayMs(task, candidates))
    return delay ?? buildChoiceEvent(choice)
  }
  // Record the placement for fair sharing between sessions, but only if other tasks are waiting.
  if (pass.isScanPending) recordTurn(pass, readShare(record))
  recordFolder(pass, record.work, choice.peer)
  const missing = choice.reason === 'local_queue_default' ? explainSettings() : undefined
  return withGpuPlan(pass, record, buildChoiceEvent(choice, missing && `runs here, because ${missing}`))
}

/** Capacity that was freed since the last scan belongs to waiting tasks with a higher priority. */
function findPriorityWait(
  view: QueueView,
  record: TaskRecord,
  candidates: readonly Candidate[],
): SubmitterEvent | undefined {
  const isHigher = (other: TaskRecord): boolean => readTaskPriority(other) > readTaskPriority(record)
  const higher = view.tasks.some(isHigher) ? listWaitingForCapacity(view).filter(isHigher) : []
  if (higher.length === 0) return undefined
  const choice = planTurns(view, [...higher, record], candidates).at(-1)?.choice
  return choice?.surface === 'none' ? buildChoiceEvent(choice) : undefined
}

function chooseScanDelayMs({ resources }: PlacementTask, candidates: readonly Candidate[]): number {
  const canMakeSpace = candidates.some((node) => hasModelOnGpu(node) || node.sleep !== undefined)
  if (canMakeSpace || resources.gpus) return SOON_MS
  return reservationOf(resources) ? CLAIM_AFTER_MS : SCAN_MS
}

function explainFailure(
  task: PlacementTask,
  candidates: readonly Candidate[],
  policy: PlacementPolicy,
): readonly string[] {
  const plan = planPlacement(task, candidates, policy)
  const facts = plan.verdicts.flatMap(({ reasons, conditions }) =>
    reasons.every((one) => NEED_FACTS.includes(one)) ? conditions : [],
  )
  return [describeLargestMachine(task, candidates) ?? [], facts, explainPlacement(plan)].flat()
}
