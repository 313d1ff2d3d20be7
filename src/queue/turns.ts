/** Gives placement the tasks with all that the queue knows of them, and records what it has placed. */

import { LIMITS, type PeerId, REASONS, type TaskId } from '../base/index.ts'
import {
  type Candidate,
  countEligibleCores,
  fairShareWeightOf,
  hasCardsForBuilds,
  type PlacementChoice,
  type PlacementTask,
  placeWaitingTasks,
  resolveGpuKind,
  type SessionShare,
} from '../placement/index.ts'
import {
  isPastPlacement,
  learnsGpuMemory,
  readShare,
  readTaskPriority,
  type SubmitterEvent,
  type TaskRecord,
  uploadedFolderOf,
  type Work,
} from '../task/index.ts'
import { planGpuMemory } from './gpu-memory.ts'
import {
  asFiller,
  buildPlacementTask,
  chooseArrayReservationMode,
  type PlacementFields,
} from './placement-task.ts'
import { rejectWorkersWithoutFiles } from './preemption.ts'
import { describeForPlacement } from './preparations.ts'
import { listExcludedWorkers, rejectAvoidedWorkers } from './refusals.ts'
import { type Pass, type QueueView, updateState } from './state.ts'

/** Orders the tasks, and chooses a worker for each that fits. */
export function planTurns(
  view: QueueView,
  records: readonly TaskRecord[],
  candidates: readonly Candidate[],
): ReturnType<typeof placeWaitingTasks> {
  const waiting = records.map((record) => ({
    task: buildQueuedTask(view, record),
    priority: readTaskPriority(record),
    session: readShare(record),
    waitedMs: view.time.wall - (record.placeUnixMs ?? record.createdUnixMs),
    exclude: new Set(listExcludedWorkers(view, record, true)),
  }))
  return placeWaitingTasks(waiting, candidates, view.policy, countShares(view))
}

export function buildChoiceEvent(choice: PlacementChoice, detail?: string): SubmitterEvent {
  const { reason, group } = choice
  if (choice.surface !== 'none')
    return { type: 'placed', peer: choice.peer, nodeId: choice.nodeId, reason, group, detail }
  if (choice.nearest?.detail) return { type: 'must-wait', reason, detail: choice.nearest.detail }
  const { nodeId, reasons } = choice.nearest ?? { nodeId: undefined, reasons: [reason] }
  const sentences = reasons.map((one) => REASONS[one].sentence).join('; ')
  return { type: 'must-wait', reason, detail: nodeId === undefined ? sentences : `${nodeId}: ${sentences}` }
}

/** Lets the attempt ask its worker for what it was placed by. */
export function withGpuPlan(view: QueueView, record: TaskRecord, event: SubmitterEvent): SubmitterEvent {
  const gpuPlan = event.type === 'placed' ? findGpuPlan(view, record.taskId) : undefined
  return gpuPlan && event.type === 'placed' ? { ...event, gpuPlan } : event
}

function findGpuPlan(view: QueueView, taskId: TaskId): TaskRecord['gpuPlan'] {
  const record = view.findTask(taskId)
  if (!record?.demand.resources?.gpus) return undefined
  return planGpuMemory(
    view,
    record,
    applyFilters(view, buildPlacementTask({ ...record, gpuPlan: undefined })),
  )
}

export function buildQueuedTask(view: QueueView, about: PlacementFields): PlacementTask {
  const { taskId, partOf } = about
  // An array is evaluated with the requirements of its next member.
  const isFiller = chooseArrayReservationMode(about, (member) => countCoresFor(view, member)) === 'filler'
  const record = view.findTask(taskId)
  const isLearned = record !== undefined && (record.gpuShortage !== undefined || learnsGpuMemory(record))
  const planned = isLearned ? { ...about, gpuPlan: findGpuPlan(view, taskId) } : about
  const judged = view.settings.bindsTasks ? planned : { ...planned, mayBind: false }
  const filtered = applyFilters(view, buildPlacementTask(isFiller ? asFiller(judged) : judged))
  return rejectAvoidedWorkers(view, about.array ? taskId : partOf, about.work, {
    ...rejectWorkersWithoutFiles(view, record, filtered),
    ...(partOf && view.findTask(partOf)?.array?.machines && { isOnImplied: true }),
    ...describeForPlacement(view, record),
    filesOn: findFolderWorkers(view, uploadedFolderOf(about.work)?.workspace),
    overbooking: partOf && view.readOverbooking(partOf),
    isOutsideCanary: view.isOutsideCanary?.(about) === true,
    isBackground: view.isBackground(taskId),
  })
}

/** Rejects the machines that a feature's filter excludes. */
export function applyFilters(view: QueueView, task: PlacementTask): PlacementTask {
  const rejected = view.members.flatMap(({ peer }) => {
    const record = view.findNodeRecord(peer)
    const why = record && view.filters.flatMap((filter) => filter(task.resources, record) ?? []).join('; ')
    return why ? [[peer, why] as const] : []
  })
  return rejected.length === 0 ? task : { ...task, rejected: new Map(rejected) }
}

/** Counts the cores, busy or not, of all machines that are eligible to run the task. */
export const countCoresFor = (view: QueueView, about: PlacementFields): number =>
  countEligibleCores(buildQueuedTask(view, about), view.members, view.policy)

/** Whether anything but the members of `array` reserves cores in the mesh. */
export const hasOtherReservations = ({ members, tasks }: QueueView, array: TaskId): boolean =>
  members.some(({ capacity }) => capacity?.isContested) ||
  tasks.some(({ partOf, demand }) => partOf !== array && demand.resources?.cores !== undefined)

/** Fills in a new task's `gpu_kind` if the mesh's machines determine it, and this node's choice of GPUs. */
export function withGpuDefaults<About extends PlacementFields>(view: QueueView, about: About): About {
  const { demand } = about
  if ((demand.resources?.gpus ?? 0) === 0) return about
  const gpu_kind = resolveGpuKind(buildPlacementTask(about), view.members, view.policy)
  const choice = view.settings.gpuChoice === 'smallest' && { smallest_gpu: true }
  const resources = { ...demand.resources, ...(gpu_kind && { gpu_kind }), ...choice }
  const chosen = { ...about, demand: { ...demand, resources } }
  const { gpu_builds, ...others } = resources
  if (
    !gpu_builds ||
    hasCardsForBuilds(
      applyFilters(view, buildPlacementTask(chosen)),
      view.members,
      view.policy,
      !demand.noWait,
    )
  )
    return chosen
  return { ...about, demand: { ...demand, resources: others } }
}

/** The usage of each session with unfinished tasks. */
function countShares({ state, tasks }: QueueView): ReadonlyMap<string, SessionShare> {
  const shares = new Map<string, SessionShare>()
  for (const record of tasks) {
    const session = readShare(record)
    const { atWork = 0, lastTurn = state.lastTurns.get(session) ?? 0 } = shares.get(session) ?? {}
    const isAtWork = isPastPlacement(record) && record.group === undefined
    const more = isAtWork ? fairShareWeightOf(record.demand.resources) : 0
    shares.set(session, { atWork: atWork + more, lastTurn })
  }
  return shares
}

export function recordTurn(pass: Pass, session: string): void {
  const serial = pass.state.serial + 1
  updateState(pass, { serial, lastTurns: new Map(pass.state.lastTurns).set(session, serial) })
}

export function dropIdleSessions(pass: Pass): void {
  const sessions = new Set(pass.tasks.map(readShare))
  updateState(pass, { lastTurns: new Map([...pass.state.lastTurns].filter(([one]) => sessions.has(one))) })
}

function findFolderWorkers(view: QueueView, folder: string | undefined): ReadonlySet<PeerId> | undefined {
  if (folder === undefined) return undefined
  const findWorker = ({ attempt, work }: TaskRecord): PeerId | [] =>
    attempt?.started && uploadedFolderOf(work)?.workspace === folder ? attempt.peer : []
  return view.state.folders.get(folder) ?? new Set(view.listAllTasks().flatMap(findWorker))
}

/** Remembers which workers have the task's folder, so that the journal is searched only once. @param added these are about to get it. */
export function recordFolder(pass: Pass, work: Work, ...added: readonly PeerId[]): void {
  const [folder, { folders }] = [uploadedFolderOf(work)?.workspace, pass.state]
  if (folder === undefined) return
  const peers = new Set([...(findFolderWorkers(pass, folder) ?? []), ...added])
  if (peers.size === folders.get(folder)?.size) return
  const kept = folders.size < LIMITS.locatedFoldersMax ? folders : listFoldersInUse(pass)
  updateState(pass, { folders: new Map(kept).set(folder, peers) })
}

/** Without these, each scan would search the journal once for every waiting task. */
function listFoldersInUse({ state, tasks }: QueueView): Iterable<readonly [string, ReadonlySet<PeerId>]> {
  const inUse = new Set(tasks.map(({ work }) => uploadedFolderOf(work)?.workspace))
  return [...state.folders].filter(([folder]) => inUse.has(folder))
}
