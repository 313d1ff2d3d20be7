/** The queue's view, its state between two passes, and its effects. */

import type { PeerId, Reason, Resources, TaskId } from '../base/index.ts'
import type { NodeRecord } from '../membership/index.ts'
import type { Candidate, PlacementPolicy, PlacementTurn } from '../placement/index.ts'
import type { SubmitterEvent, TaskRecord, TaskTime } from '../task/index.ts'
import type { CapacityClaim, ClaimAnswer, PreparationStatus } from './messages.ts'

/** The reason, if any, why `machine` cannot run a task with these resources. Must be pure. */
export type PlacementFilter = (resources: Resources, machine: NodeRecord) => string | undefined

/** The queue's state and all its inputs at one moment. The functions only look things up. */
export interface QueueView {
  readonly state: QueueState
  readonly time: TaskTime
  /** The time of the node's timers. */
  readonly nowMs: number
  readonly isScanPending: boolean
  /** The unfinished tasks, oldest first. */
  readonly tasks: readonly TaskRecord[]
  /** All nodes, as their records describe them. `listCandidates` adds what the queue knows better. */
  readonly members: readonly Candidate[]
  readonly policy: PlacementPolicy
  readonly settings: {
    readonly bindsTasks: boolean
    readonly gpuChoice: string
    readonly remote: { readonly switchedOffBecause?: string | undefined }
  }
  readonly filters: readonly PlacementFilter[]
  readonly isOutsideCanary: ((task: Pick<TaskRecord, 'demand' | 'channel'>) => boolean) | undefined
  /** This and `listAllTasks` include ended tasks. */
  readonly findTask: (id: TaskId) => TaskRecord | undefined
  readonly listAllTasks: () => readonly TaskRecord[]
  readonly isBackground: (id: TaskId) => boolean
  readonly readOverbooking: (array: TaskId) => number | undefined
  /** The machines that an array avoids, each with its failures in a row. */
  readonly listFailingWorkers: (array: TaskId) => ReadonlyMap<PeerId, number>
  readonly findNodeRecord: (peer: PeerId) => NodeRecord | undefined
  readonly nameOf: (peer: PeerId) => string
}

export interface QueueState {
  readonly workers: ReadonlyMap<PeerId, WorkerRow>
  /** The sequence number of each session's latest placement, for fair sharing. */
  readonly lastTurns: ReadonlyMap<string, number>
  /** Numbers the placements and the preparations. */
  readonly serial: number
  /** The workers to which each folder was sent. They probably still have a copy. */
  readonly folders: ReadonlyMap<string, ReadonlySet<PeerId>>
  /** The claims of tasks that do not exist yet. */
  readonly placeholders: ReadonlyMap<TaskId, Placeholder>
  readonly preemptions: ReadonlyMap<TaskId, Preemption>
  readonly lastScan?: ScanBasis | undefined
  /** The requests of the last scan to the workers. These are repeated while scans are skipped. */
  readonly plannedClaims: readonly PlannedClaim[]
  readonly demands: readonly QueueEffect[]
}

/** All that the queue knows of one worker beyond its node record. */
interface WorkerRow {
  readonly refusals: ReadonlyMap<TaskId, Refusal>
  /** It has refused a task for lack of free GPUs, cores or memory. */
  readonly shortage?: Refusal & { readonly reason: Reason }
  /** The tasks whose container cannot start there. */
  readonly failedContainers: readonly TaskId[]
  /** By array. Only its last missing program is kept, because `--each` can give every member its own. */
  readonly missingPrograms: ReadonlyMap<TaskId, string>
  readonly line?: ClaimLine | undefined
  readonly preparations: readonly Preparation[]
}

/** A refusal applies until its time is over, or until the worker's node record differs from `record`. */
export interface Refusal {
  readonly record: NodeRecord | undefined
  readonly untilMs: number
}

/** This node's claims at a worker, and the worker's last answer. Each value is sent in exactly one request. */
export interface ClaimLine {
  readonly claims: readonly CapacityClaim[]
  readonly answer: ClaimAnswer
}

export interface PlannedClaim {
  readonly claim: CapacityClaim
  readonly peer: PeerId
  readonly fromUnixMs: number
  readonly isPlaced?: boolean
}

/** The worker that stops other tasks for a waiting one. From the order on, the task takes no other. */
export interface Preemption {
  readonly peer: PeerId
  readonly isOrdered: boolean
}

interface Placeholder {
  readonly claims: readonly PlannedClaim[]
  readonly sinceUnixMs: number
}

export interface Preparation {
  /** The task, or the array whose members share the preparation. */
  readonly id: TaskId
  readonly record: TaskRecord
  readonly peer: PeerId
  readonly serial: number
  /** Its position among the preparations of all workers, the most important first. */
  readonly rank: number
  readonly status: PreparationStatus
  /** It takes so long that ready tasks may pass. */
  readonly isSlow: boolean
  /** The task has had its turn at this worker. */
  readonly wasChosen: boolean
}

/** The inputs of the last scan, and the time at which a waiting task reaches a time limit. */
interface ScanBasis {
  readonly tasks: readonly (TaskRecord | string)[]
  readonly nodes: string
  readonly dueUnixMs: number
}

export type QueueEffect =
  /** Places a task, or tells it why it waits. */
  | { readonly type: 'tell-task'; readonly taskId: TaskId; readonly event: SubmitterEvent }
  | { readonly type: 'send-claims'; readonly peer: PeerId; readonly line: ClaimLine }
  | { readonly type: 'prepare' | 'cancel-preparation' | 'show-progress'; readonly preparation: Preparation }
  | { readonly type: 'unload-gpus'; readonly peer: PeerId; readonly uuids: readonly string[] }
  | { readonly type: 'wake'; readonly peer: PeerId }
  /** Brings a pending scan forward. */
  | { readonly type: 'scan-soon' }
  | { readonly type: 'scan-after-task'; readonly taskId: TaskId }

/** The result of a pass. The rules fill it in, and replace `state` instead of changing it. */
export interface QueuePlan {
  state: QueueState
  readonly effects: QueueEffect[]
  /** The longest delay before the next scan. */
  scanInMs?: number
  /** The waiting tasks in queue order, if the pass has scanned them. */
  turns?: readonly PlacementTurn[]
}

export type Pass = QueuePlan & Omit<QueueView, 'state'>

export const EMPTY_QUEUE: QueueState = {
  workers: new Map(),
  lastTurns: new Map(),
  serial: 0,
  folders: new Map(),
  placeholders: new Map(),
  preemptions: new Map(),
  plannedClaims: [],
  demands: [],
}

const EMPTY_ROW: WorkerRow = {
  refusals: new Map(),
  failedContainers: [],
  missingPrograms: new Map(),
  preparations: [],
}

export const readWorker = ({ workers }: QueueState, peer: PeerId): WorkerRow => workers.get(peer) ?? EMPTY_ROW

export function updateState(plan: QueuePlan, change: Partial<QueueState>): void {
  plan.state = { ...plan.state, ...change }
}

export function updateWorker(plan: QueuePlan, peer: PeerId, change: Partial<WorkerRow>): void {
  const row = { ...readWorker(plan.state, peer), ...change }
  updateState(plan, { workers: new Map(plan.state.workers).set(peer, row) })
}

/** @param added workers that may have no row yet. */
export function updateWorkers(
  plan: QueuePlan,
  added: Iterable<PeerId>,
  change: (row: WorkerRow, peer: PeerId) => Partial<WorkerRow>,
): void {
  const workers = new Map<PeerId, WorkerRow>()
  for (const peer of new Set([...plan.state.workers.keys(), ...added])) {
    const row = readWorker(plan.state, peer)
    workers.set(peer, { ...row, ...change(row, peer) })
  }
  updateState(plan, { workers })
}

export function requestScan(plan: QueuePlan, delayMs: number): void {
  plan.scanInMs = Math.min(plan.scanInMs ?? delayMs, delayMs)
}

/** Makes the next scan a full one, because a new policy or a preparation can give different results for unchanged nodes. */
export function forceScan(plan: QueuePlan): void {
  updateState(plan, { lastScan: undefined })
  plan.effects.push({ type: 'scan-soon' })
}

/** A copy of `map` in which `key` has `value`, or is absent. */
export function withEntry<Key, Value>(
  map: ReadonlyMap<Key, Value>,
  key: Key,
  value: Value | undefined,
): ReadonlyMap<Key, Value> {
  if (map.get(key) === value) return map
  return value === undefined ? new Map([...map].filter(([one]) => one !== key)) : new Map(map).set(key, value)
}
