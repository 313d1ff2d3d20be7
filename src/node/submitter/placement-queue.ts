/**
 * Places this node's tasks on workers, and rescans the tasks that must wait.
 *
 * The queue consists of the journal's tasks in state `queued`, so it survives a restart without storage of its own. All waiting tasks are
 * scanned together, in queue order (`placement/waiting.ts`), whenever the mesh or a task has changed (`ScanBasis`). Changes that no event
 * announces, such as the end of a maintenance, are noticed within a second. A placed task is not scanned again.
 */

import {
  type Clock,
  featureNameForOption,
  isTakenByTasks,
  LIMITS,
  type PeerId,
  REASONS,
  type Reason,
  reservationOf,
  type TaskId,
} from '../../base/index.ts'
import { countNumbersInRanges } from '../../base/values/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import {
  type Candidate,
  type ConnectionKind,
  chooseGpusToUnload,
  choosePlacement,
  countEligibleCores,
  describeLargestMachine,
  explainBlockingSettings,
  explainPlacement,
  fairShareWeightOf,
  findGpuLines,
  hasModelOnGpu,
  machinesToWake,
  mayRunOn,
  type PlacementChoice,
  type PlacementPlan,
  type PlacementPolicy,
  type PlacementTask,
  type PlacementTurn,
  placeWaitingTasks,
  planPlacement,
  resolveGpuKind,
  type SessionShare,
  type TaskAwaitingPlacement,
} from '../../placement/index.ts'
import type { WorkerResourceShortage } from '../../task/index.ts'
import {
  deriveMemberTaskId,
  describeTaskHold,
  findSessionPredecessors,
  hasEndlessAttempts,
  isLastingContainerProblem,
  isMemberWithoutProgram,
  isPastPlacement,
  isTaskOnHold,
  readShare,
  readTaskPriority,
  runsInSessionOrder,
  type SubmitterEvent,
  type TaskRecord,
} from '../../task/index.ts'
import type { FeatureGate } from '../authority/feature-gate.ts'
import type { NodeConfig } from '../config/index.ts'
import type { QueuePlace } from '../control/views/explanation-view.ts'
import type { PeerLinkMonitor } from '../members/link-watch.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { Worker } from '../worker/worker.ts'
import { type FunctionExecutor, NO_FUNCTIONS } from '../worker/worker-context.ts'
import { AvoidedMachines } from './avoided-machines.ts'
import type { PlacementMeshState } from './candidates.ts'
import { buildPlacementCandidates, type PlacementFilter, type WakeableMachines } from './candidates.ts'
import { CLAIM_AFTER_MS, type ClaimingTask, planClaims, planGpuClaims } from './claim-plan.ts'
import { CapacityClaims } from './claims.ts'
import { FolderLocations } from './folder-locations.ts'
import { applyOwnPlacements } from './placed-tasks.ts'
import {
  asFiller,
  buildPlacementPolicy,
  buildPlacementTask,
  chooseArrayReservationMode,
  excludeFailedNodes,
  type PlacementFields,
} from './placing.ts'
import type { Submitter } from './submitter.ts'
import { listFillingWorkers, TaskPreparations } from './task-preparations.ts'

const SCAN_MS = 1000
/** Debounces scans, because changes come in bursts. */
const SOON_MS = 10
/** The minimum pause after a scan, as a multiple of the scan's duration. */
const REST_FACTOR = 9
/** A node that refused a task is asked again when its record has changed, or after this time. */
const REFUSAL_MS = 30_000
/** The standard messages of these reasons lack the sizes and names that the user needs. */
const NEED_FACTS: readonly Reason[] = [
  'gpu_too_small',
  'gpu_model_missing',
  'option_unmet',
  'secrets_need_trust',
]

/** A worker's refusal of a task. It applies until the time `until`, or until the worker's node record differs from `record`. */
interface Refusal {
  readonly record: NodeRecord | undefined
  readonly until: number
}

interface PlacementQueueInit extends Pick<PlacementMeshState, 'traits'> {
  readonly config: NodeConfig
  readonly clock: Clock
  readonly transport: { readonly self: PeerId }
  readonly scheduler: Scheduler
  readonly functions?: FunctionExecutor
  readonly onGpusWanted: (peer: PeerId, uuids: readonly string[]) => void
  readonly hooks: {
    one(name: 'sleepers'): WakeableMachines | undefined
    one(name: 'trustedWorkers'): (() => readonly PeerId[]) | undefined
    all(name: 'filter'): readonly PlacementFilter[]
  }
  readonly registry: Pick<MemberRegistry, 'roleOf'>
}

/** The node components from which placement reads the state of the mesh and the tasks. */
interface PlacementParts {
  readonly rpc: Rpc
  readonly submitter: Submitter
  readonly membership: MembershipDriver
  readonly links: PeerLinkMonitor
  readonly worker: Worker
  readonly orders: OrdersDriver
  readonly features: FeatureGate
  canReach(peer: PeerId): boolean
}

export class PlacementQueue {
  /** Whether the task is excluded from the canary of a rollout. The `rollout` feature replaces this function. */
  isOutsideCanary: (task: Pick<PlacementFields, 'demand' | 'channel'>) => boolean = () => false
  private readonly init: PlacementQueueInit
  private readonly node: PlacementParts
  private readonly refusals = new Map<TaskId, ReadonlyMap<PeerId, Refusal>>()
  /** Workers that have refused a task for lack of free GPUs, cores or memory. */
  private readonly shortages = new Map<PeerId, Refusal & WorkerResourceShortage>()
  readonly claims: CapacityClaims
  readonly preparations: TaskPreparations
  private readonly folders = new FolderLocations(() => this.node.submitter.records())
  private readonly avoided = new AvoidedMachines({
    listFailing: (array) => this.node.submitter.listAvoidedBy(array),
    find: (array) => this.node.submitter.get(array),
    candidates: () => this.members(),
    policy: () => this.policy(),
  })
  /** Maps each reserved node to the long-waiting task for which it is kept free. */
  private reserved: ReadonlyMap<PeerId, TaskId> = new Map()
  private basis = new ScanBasis()
  private readonly lastTurns = new Map<string, number>()
  private turn = 0
  /** The GPUs, by peer, whose models should be unloaded so that waiting tasks can use them. */
  private toClear: ReadonlyMap<PeerId, readonly string[]> = new Map()
  /** The sleeping machines to wake, because waiting tasks could run on them. */
  private toWake: readonly PeerId[] = []
  /** The next scan; `undefined` while no task waits. */
  private next: { readonly at: number; readonly cancel: StopTimer } | undefined
  private restsUntil = 0
  constructor(init: PlacementQueueInit, node: PlacementParts) {
    this.init = init
    this.node = node
    this.preparations = new TaskPreparations({
      rpc: node.rpc,
      scheduler: init.scheduler,
      find: (id) => node.submitter.get(id),
      canPrepare: (peer) => Array.isArray(this.recordOf(peer)?.gpus_held),
      countSuccessors: (id) => this.findSuccessors(id)?.count ?? 0,
      changed: () => this.policyChanged(),
    })
    this.claims = new CapacityClaims({
      rpc: node.rpc,
      clock: init.clock,
      changed: () => this.changed(),
      recordOf: (id) => node.submitter.get(id)?.task.record,
    })
  }

  /** Tries to place a task, and returns the outcome as an event for the task's state machine. */
  place(record: TaskRecord, refused: readonly PeerId[], short?: WorkerResourceShortage): SubmitterEvent {
    this.avoided.addContainerProblem(record)
    const exclude = [...refused, ...this.avoided.listWithoutContainer(record)]
    if (short !== undefined) {
      this.shortages.set(short.peer, { ...short, ...this.refusalOf(short.peer) })
      this.claims.refused(short.peer)
    }
    const { remote } = this.init.config
    const lacking = isMemberWithoutProgram(record) ? record.attempt?.peer : undefined
    if (lacking !== undefined) this.avoided.addMissingProgram(record, lacking)
    const task = this.taskOf(record)
    if (lacking !== undefined && !task.rejected?.has(lacking))
      return { type: 'unplaceable', reason: 'cannot_start', detail: 'no other machine can try its program' }
    const candidates = this.candidates()
    const policy = this.policy(exclude)
    const choice = choosePlacement(task, candidates, excludeFailedNodes(record, task, candidates, policy))
    const hold = describeTaskHold(record)
    const before = runsInSessionOrder(record)
      ? findSessionPredecessors(this.records()).get(record.taskId)
      : undefined
    // Let a scheduled run queue even with `noWait`. Otherwise a large array that keeps every core or GPU busy would starve it.
    const isInLine =
      record.schedule !== undefined &&
      choice.surface === 'none' &&
      choice.nearest?.reasons.every(isTakenByTasks) === true
    const isHeldBack = hold !== undefined && hold.reason !== 'array_at_work'
    const mayWait = record.demand.noWait !== true || before !== undefined || isHeldBack || isInLine
    const hasFailedEverywhere =
      isLastingContainerProblem(record.attempt?.outcome) &&
      !mayRunOn(task, candidates, policy, (peer) => !exclude.includes(peer))
    // A machine that has just booted may still lack its GPU driver or container engine, which must not end `--restart always`.
    if (
      choice.surface === 'none' &&
      (choice.nearest === undefined || !mayWait || hasFailedEverywhere) &&
      !hasEndlessAttempts(record)
    ) {
      const missing = explainBlockingSettings(task, candidates, policy, remote.switchedOffBecause)
      const plan = planPlacement(task, candidates, policy)
      const facts = plan.verdicts.flatMap(({ reasons, conditions }) =>
        reasons.every((one) => NEED_FACTS.includes(one)) ? conditions : [],
      )
      const detail = [
        describeLargestMachine(task, candidates) ?? [],
        facts,
        explainPlacement(plan),
        missing ?? [],
      ]
        .flat()
        .join('\n')
      return { type: 'unplaceable', reason: choice.reason, detail }
    }
    if (hold !== undefined) {
      this.scanIn(SCAN_MS)
      return { type: 'must-wait', ...hold }
    }
    if (before !== undefined) {
      void this.node.submitter.find(before).ended.then(() => this.changed())
      this.scanIn(SCAN_MS)
      return behind(before)
    }
    const outranked =
      choice.surface !== 'none' && mayWait ? this.placeAfterHigherPriorities(record, candidates) : undefined
    const wait =
      outranked?.surface === 'none' ? eventOf(outranked) : this.preparations.findWait(record, choice)
    if (wait !== undefined) {
      this.remember(record.taskId, exclude)
      this.scanIn(SOON_MS)
      return wait
    }
    if (choice.surface === 'none') {
      this.remember(record.taskId, exclude)
      const canMakeSpace = candidates.some((node) => hasModelOnGpu(node) || node.sleep !== undefined)
      this.scanIn(
        canMakeSpace || task.resources.gpus
          ? SOON_MS
          : reservationOf(task.resources)
            ? CLAIM_AFTER_MS
            : SCAN_MS,
      )
    }
    // Record the placement for fair sharing between sessions, but only if other tasks are waiting.
    else if (this.next !== undefined) this.tookTurn(readShare(record))
    const event = eventOf(choice)
    if (event.type === 'placed') this.folders.add(record.work, event.peer)
    if (event.type !== 'placed' || choice.reason !== 'local_queue_default') return event
    const missing = explainBlockingSettings(task, candidates, policy, remote.switchedOffBecause)
    return { ...event, detail: missing && `runs here, because ${missing}` }
  }

  /** Capacity that was freed since the last scan belongs to waiting tasks with a higher priority. @returns `undefined` if there are none. */
  private placeAfterHigherPriorities(
    record: TaskRecord,
    candidates: readonly Candidate[],
  ): PlacementChoice | undefined {
    const records = this.records()
    const isHigher = (other: TaskRecord): boolean => readTaskPriority(other) > readTaskPriority(record)
    const higher = records.some(isHigher) ? waitingForCapacity(records).filter(isHigher) : []
    if (higher.length === 0) return undefined
    const waiting = [...higher, record].map((one) => this.waitingOf(one))
    return placeWaitingTasks(waiting, candidates, this.policy(), this.shares(records)).turns.at(-1)?.choice
  }

  /** Counts the cores, busy or not, of all machines that are eligible to run the task. */
  coresFor(about: PlacementFields): number {
    return countEligibleCores(this.taskOf(about), this.members(), this.policy())
  }

  /** Whether anything but the members of `array` reserves cores in the mesh, or some node is too old for shares. */
  hasOtherReservations(array: TaskId): boolean {
    return (
      this.members().some(
        ({ peer, capacity }) =>
          capacity?.isContested === true || this.node.features.lacks(peer, 'core_shares'),
      ) ||
      this.records().some(({ partOf, demand }) => partOf !== array && demand.resources?.cores !== undefined)
    )
  }

  /** The current placement plan for a task in any state, and its place in the queue. That of an array is its next member's. */
  explain(about: PlacementFields & Pick<TaskRecord, 'retries'>): {
    readonly plan: PlacementPlan
    readonly place: QueuePlace | undefined
  } {
    const candidates = this.candidates(about.taskId)
    const policy = this.policy()
    const records = this.records()
    const queued = this.node.submitter.isQueued(about.taskId) ? waitingForCapacity(records) : []
    const waiting = queued.map((record) => this.waitingOf(record))
    const { turns } = placeWaitingTasks(waiting, candidates, policy, this.shares(records))
    const own = new Set(
      queued.flatMap(({ taskId, partOf }) => ([taskId, partOf].includes(about.taskId) ? taskId : [])),
    )
    const at = turns.findIndex((turn) => own.has(turn.waiting.task.id))
    const task = this.taskOf(about)
    const plan = planPlacement(task, candidates, excludeFailedNodes(about, task, candidates, policy))
    return { plan, place: at < 0 ? undefined : this.findPlace(turns, at, candidates) }
  }

  /** The placement plans of the first `max` waiting tasks, in queue order. */
  waiting(max: number): readonly {
    readonly taskId: TaskId
    readonly plan: PlacementPlan
    readonly place: QueuePlace
    readonly prepared: ReturnType<TaskPreparations['describe']>
  }[] {
    const records = this.records()
    const queued = waitingForCapacity(records)
    if (queued.length === 0) return []
    const candidates = this.candidates()
    const policy = buildPlacementPolicy(this.init.config)
    const waiting = queued.map((record) => this.waitingOf(record))
    const { turns } = placeWaitingTasks(waiting, candidates, policy, this.shares(records))
    return turns.slice(0, max).map(({ waiting: { task, exclude } }, at) => {
      return {
        taskId: task.id,
        prepared: this.preparations.describe(this.node.submitter.find(task.id).task.record),
        place: this.findPlace(turns, at, candidates),
        plan: planPlacement(task, candidates, { ...policy, exclude }),
      }
    })
  }

  /** Counts the tasks that want GPUs of the same workers. One that stands in no queue yet comes after all that its predecessors come after. */
  private findPlace(
    turns: readonly PlacementTurn[],
    at: number,
    candidates: readonly Candidate[],
  ): QueuePlace {
    const policy = this.policy()
    const findLines = (turn: PlacementTurn | undefined, among: readonly Candidate[]): readonly Candidate[] =>
      turn?.waiting.task.resources.gpus ? findGpuLines(turn.waiting.task, among, policy) : []
    const lines = findLines(turns[at], candidates)
    if (lines.length === 0) return { ahead: at }
    const earlier = turns
      .slice(0, at + 1)
      .filter((turn) => findLines(turn, lines).length > 0)
      .reverse()
    const others =
      earlier.map(({ waiting }) => this.claims.listOthersAhead(waiting.task.id)).find(Boolean) ?? []
    const aheadFrom = [...new Set(others)].map((share) => share || 'other machines')
    return { ahead: earlier.length - 1 + others.length, ...(others.length > 0 && { aheadFrom }) }
  }

  /** The placement plan for a task, ignoring the queue. */
  planFor(about: PlacementFields): PlacementPlan {
    return planPlacement(this.taskOf(about), this.members(), this.policy())
  }

  /** Whether any node that `isAsked` selects could run the task, now or after a wait. */
  mayRunOn(about: PlacementFields, isAsked: (peer: PeerId) => boolean): boolean {
    return mayRunOn(this.taskOf(about), this.members(), this.policy(), isAsked)
  }

  /** Returns how this node is connected to the task's worker: local, LAN, overlay or cloud. */
  surfaceOf({ attempt }: Pick<TaskRecord, 'attempt'>): ConnectionKind | undefined {
    return this.members().find(({ peer }) => peer === attempt?.peer)?.surface
  }

  /** Schedules an early scan if tasks are waiting. Called when the mesh has changed. */
  changed(): void {
    if (this.next !== undefined) this.scanIn(SOON_MS)
  }

  /** Forces a full scan, because a new policy or a preparation can give different results for unchanged nodes. */
  policyChanged(): void {
    this.basis = new ScanBasis()
    this.changed()
  }

  stop(): void {
    this.next?.cancel()
    this.next = undefined
    this.claims.stop()
    this.preparations.stop()
  }

  private scanIn(delayMs: number): void {
    const { scheduler } = this.init
    const now = scheduler.now()
    const at = Math.max(now + delayMs, this.restsUntil)
    if (this.next !== undefined && this.next.at <= at) return
    this.next?.cancel()
    const cancel = scheduler.after(at - now, () => {
      this.next = undefined
      this.scan()
    })
    this.next = { at, cancel }
  }

  private scan(): void {
    const { scheduler, config } = this.init
    const from = scheduler.now()
    for (const one of this.node.submitter.unfinished())
      if (isTaskOnHold(one.task.record)) one.handle({ type: 'hold-checked' })
    const records = this.records()
    const queued = records.filter(({ state }) => state === 'queued')
    const isAnyLifted = this.dropRefusals()
    if (queued.length === 0) {
      this.reserved = new Map()
      this.claims.planned = []
      this.preparations.update([], records, [], this.policy())
      return this.renewClaims()
    }
    const nodes = this.candidates()
    const unreserved = nodes.map((node) => ({ ...node, reservedFor: undefined }))
    const avoided = queued.flatMap(({ partOf }) =>
      partOf ? [...this.node.submitter.listAvoidedBy(partOf).keys()] : [],
    )
    if (!this.basis.isNew(records, [unreserved, avoided], this.init.clock.wall()) && !isAnyLifted)
      return this.goOnWaiting()
    this.reserved = new Map()
    // Also notify tasks that wait behind another task of their session, so that they notice a passed deadline.
    for (const [held, before] of findSessionPredecessors(records))
      this.node.submitter.find(held).handle(behind(before))
    const waiting = waitingForCapacity(records).map((record) => this.waitingOf(record))
    const { turns, reserved } = placeWaitingTasks(
      waiting,
      unreserved,
      buildPlacementPolicy(config),
      this.shares(records),
    )
    this.reserved = reserved
    const claiming = turns.flatMap((turn) => this.carryOut(turn))
    this.preparations.update(turns, this.records(), unreserved, this.policy())
    const unplaced = turns.flatMap((turn) => (turn.choice.surface === 'none' ? [turn.waiting] : []))
    this.toClear = nodes.some(hasModelOnGpu)
      ? chooseGpusToUnload(unplaced, this.candidates(), buildPlacementPolicy(config))
      : new Map()
    const tasks = unplaced.map(({ task }) => task)
    this.toWake = nodes.some(({ sleep }) => sleep !== undefined)
      ? machinesToWake(tasks, this.candidates(), this.policy())
      : []
    this.claims.planned = planClaims({
      unplaced: claiming,
      records: this.records(),
      candidates: unreserved,
      policy: buildPlacementPolicy(config),
      nowUnixMs: this.init.clock.wall(),
    })
    const now = scheduler.now()
    this.restsUntil = now + REST_FACTOR * (now - from)
    this.goOnWaiting()
  }

  /** Places the task, or lets it wait. @returns the tasks that queue at the workers for this turn. */
  private carryOut({ waiting, choice }: PlacementTurn): readonly ClaimingTask[] {
    const submission = this.node.submitter.find(waiting.task.id)
    const { record } = submission.task
    const event = this.preparations.findWait(record, choice) ?? eventOf(choice)
    if (event.type === 'placed') {
      this.tookTurn(waiting.session)
      this.folders.add(record.work, event.peer)
    }
    submission.handle(event)
    // An array makes its next member only when the last one is placed. They queue ahead of that, since several GPUs can become free at once.
    const ids = [
      ...(event.type === 'placed' ? [] : [record.taskId]),
      ...(this.findSuccessors(record.taskId)?.first ?? []),
    ]
    const letsOthersPass = (peer: PeerId): boolean => this.preparations.letsOthersPass(record, choice, peer)
    return ids.map((id) => ({ ...waiting, task: { ...waiting.task, id }, letsOthersPass }))
  }

  /** The members that an array with GPUs will make after this one, if it is the newest. */
  private findSuccessors(
    id: TaskId,
  ): { readonly count: number; readonly first: readonly TaskId[] } | undefined {
    const { submitter } = this.node
    const { partOf, demand } = submitter.get(id)?.task.record ?? {}
    const array = partOf && demand?.resources?.gpus ? submitter.get(partOf)?.task.record.array : undefined
    if (!partOf || !array || array.atOnce !== undefined || id !== deriveMemberTaskId(partOf, array.next - 1))
      return undefined
    const count = countNumbersInRanges(array.indices) - array.next
    const length = Math.min(count, LIMITS.claimsMax)
    return { count, first: Array.from({ length }, (_, at) => deriveMemberTaskId(partOf, array.next + at)) }
  }

  /** Queues for GPUs on behalf of a task that its worker will submit. Repeat this while it waits. */
  keepPlaceFor(
    waiting: TaskAwaitingPlacement,
    candidates: readonly Candidate[],
    policy: PlacementPolicy,
  ): void {
    this.claims.setPlaceholder(
      waiting.task.id,
      planGpuClaims({ unplaced: [waiting], records: [], candidates, policy }),
    )
    this.renewClaims()
  }

  private goOnWaiting(): void {
    for (const [peer, uuids] of this.toClear) this.init.onGpusWanted(peer, uuids)
    for (const peer of this.toWake) this.init.hooks.one('sleepers')?.want(peer)
    this.scanIn(SCAN_MS)
    this.renewClaims()
  }

  /** Fills in a new task's `gpu_kind` if the mesh's machines determine it, and this node's choice of GPUs. */
  withGpuDefaults<About extends PlacementFields>(about: About): About {
    const { demand } = about
    if ((demand.resources?.gpus ?? 0) === 0) return about
    const gpu_kind = resolveGpuKind(buildPlacementTask(about), this.members(), this.policy())
    const choice = this.init.config.gpuChoice === 'smallest' && { smallest_gpu: true }
    const resources = { ...demand.resources, ...(gpu_kind && { gpu_kind }), ...choice }
    return { ...about, demand: { ...demand, resources } }
  }

  private renewClaims(): void {
    if (this.claims.renew()) this.scanIn(CLAIM_AFTER_MS)
  }

  private policy(exclude: readonly PeerId[] = []): PlacementPolicy {
    return { ...buildPlacementPolicy(this.init.config), exclude: new Set(exclude) }
  }

  private records(): readonly TaskRecord[] {
    return this.node.submitter.unfinished().map(({ task }) => task.record)
  }

  private taskOf(about: PlacementFields): PlacementTask {
    // An array is evaluated with the requirements of its next member.
    const isFiller = chooseArrayReservationMode(about, (member) => this.coresFor(member)) === 'filler'
    const judged = this.init.config.bindsTasks ? about : { ...about, mayBind: false }
    const task = this.applyFilters(buildPlacementTask(isFiller ? asFiller(judged) : judged))
    const overbooking = about.partOf && this.node.submitter.overbookingOf(about.partOf)
    const { array } = (about.partOf && this.node.submitter.get(about.partOf)?.task.record) || {}
    return this.avoided.apply(about.array ? { ...about, partOf: about.taskId } : about, {
      ...task,
      ...(array?.machines && { isOnImplied: true }),
      filesOn: this.folders.find(about.work),
      ...this.preparations.describeForPlacement(this.node.submitter.get(about.taskId)?.task.record),
      overbooking: overbooking || undefined,
      isOutsideCanary: this.isOutsideCanary(about),
      isBackground: this.node.submitter.pools.isBackground(about.taskId),
    })
  }

  applyFilters(task: PlacementTask): PlacementTask {
    const { resources } = task
    const { extra } = resources
    if (extra === undefined) return task
    const rejected = this.node.membership.members().flatMap(({ peer, record }) => {
      if (record === undefined) return []
      const unknown = Object.keys(extra).find(
        (name) => !record.features?.includes(featureNameForOption(name)),
      )
      const why =
        unknown === undefined
          ? this.init.hooks
              .all('filter')
              .flatMap((filter) => filter(resources, record) ?? [])
              .join('; ')
          : `its version does not know the option ${unknown.replaceAll('_', '-')}, so it needs an update`
      return why === '' ? [] : [[peer, why] as const]
    })
    return { ...task, rejected: new Map(rejected) }
  }

  private waitingOf(record: TaskRecord): TaskAwaitingPlacement {
    const { taskId, createdUnixMs, placeUnixMs = createdUnixMs } = record
    const refusals = [...(this.refusals.get(taskId) ?? [])].filter((one) => this.isInForce(one))
    return {
      task: this.taskOf(record),
      priority: readTaskPriority(record),
      session: readShare(record),
      waitedMs: this.init.clock.wall() - placeUnixMs,
      exclude: new Set([...refusals.map(([peer]) => peer), ...this.avoided.listWithoutContainer(record)]),
    }
  }

  private tookTurn(session: string): void {
    this.lastTurns.set(session, ++this.turn)
  }

  /** The usage of each session with unfinished tasks. Also removes all other sessions from `lastTurns`. */
  private shares(records: readonly TaskRecord[]): ReadonlyMap<string, SessionShare> {
    const shares = new Map<string, SessionShare>()
    for (const record of records) {
      const session = readShare(record)
      const { atWork = 0, lastTurn = this.lastTurns.get(session) ?? 0 } = shares.get(session) ?? {}
      const more =
        isPastPlacement(record) && record.group === undefined
          ? fairShareWeightOf(buildPlacementTask(record))
          : 0
      shares.set(session, { atWork: atWork + more, lastTurn })
    }
    for (const session of this.lastTurns.keys()) if (!shares.has(session)) this.lastTurns.delete(session)
    return shares
  }

  private remember(taskId: TaskId, peers: readonly PeerId[]): void {
    if (peers.length === 0) return
    this.refusals.set(taskId, new Map(peers.map((peer) => [peer, this.refusalOf(peer)])))
  }

  private refusalOf(peer: PeerId): Refusal {
    return { record: this.recordOf(peer), until: this.init.scheduler.now() + REFUSAL_MS }
  }

  private isInForce([peer, { until, record }]: readonly [PeerId, Refusal]): boolean {
    return this.init.scheduler.now() < until && record === this.recordOf(peer)
  }

  /** Drops expired refusals and those of tasks that no longer wait. @returns whether a waiting task can try a worker again. */
  private dropRefusals(): boolean {
    let isAnyLifted = false
    for (const [taskId, refusals] of this.refusals) {
      const left = [...refusals].filter((one) => this.isInForce(one))
      const isWaiting = this.node.submitter.isQueued(taskId)
      if (isWaiting && left.length < refusals.size) isAnyLifted = true
      if (isWaiting && left.length > 0) this.refusals.set(taskId, new Map(left))
      else this.refusals.delete(taskId)
    }
    return isAnyLifted
  }

  private recordOf(peer: PeerId): NodeRecord | undefined {
    return this.node.membership.member(peer)?.record
  }

  /** Returns all nodes of the mesh as placement candidates. */
  members(): readonly Candidate[] {
    const { membership, links, worker, orders, features } = this.node
    return buildPlacementCandidates({
      members: membership.members(),
      canReach: (peer) => this.node.canReach(peer),
      linkOf: (peer) => links.linkOf(peer),
      runningHere: worker.running,
      traits: this.init.traits,
      runsNoCommandsHere: this.init.config.runsNoCommands,
      self: this.init.transport.self,
      functionsHere: (this.init.functions ?? NO_FUNCTIONS).names,
      adminState: orders.adminState,
      isOutdated: (peer) => !features.canReadState(peer),
      isSubmitter: (peer) => this.init.registry.roleOf(peer) === 'submitter',
      hasWorkerRole: (peer) => this.init.registry.roleOf(peer) === 'worker',
      trustedWorkers: this.init.hooks.one('trustedWorkers')?.(),
      sleepers: this.init.hooks.one('sleepers'),
    })
  }

  /** All nodes with their reservations. @param except a task to treat as not yet placed. */
  candidates(except?: TaskId): readonly Candidate[] {
    for (const entry of this.shortages) if (!this.isInForce(entry)) this.shortages.delete(entry[0])
    const nodes = this.members().map(({ capacity, ...node }) => {
      const refusal = this.shortages.get(node.peer)?.reason
      const recorded = node.sleep === undefined ? this.recordOf(node.peer)?.gpus_held : undefined
      // A refusal shows that the record is out of date.
      const isStale = refusal === 'reserved_for_earlier'
      const held = node.machine?.gpus.flatMap(({ uuid }, at) =>
        isStale || recorded?.includes(at) ? uuid : [],
      )
      const updates = {
        shortage: isStale ? undefined : refusal,
        heldFor: this.claims.readyAt(node.peer),
      }
      return {
        ...node,
        gpuLine: recorded && held ? this.claims.describeGpuLine(node.peer, held) : undefined,
        reservedFor: this.reserved.get(node.peer),
        capacity: capacity && { ...capacity, ...updates },
      }
    })
    return applyOwnPlacements(nodes, this.records(), (record) => this.taskOf(record), except)
  }
}

const behind = (before: TaskId): SubmitterEvent => ({
  type: 'must-wait',
  reason: 'session_busy',
  detail: `task ${before} of its session comes first`,
})

/** The tasks that wait for nothing but free capacity on a node. */
function waitingForCapacity(records: readonly TaskRecord[]): readonly TaskRecord[] {
  const held = findSessionPredecessors(records)
  return records.filter((one) => one.state === 'queued' && !held.has(one.taskId) && !isTaskOnHold(one))
}

function eventOf(choice: PlacementChoice): SubmitterEvent {
  const { reason, group } = choice
  if (choice.surface !== 'none')
    return { type: 'placed', peer: choice.peer, nodeId: choice.nodeId, reason, group }
  const { nodeId, reasons } = choice.nearest ?? { nodeId: undefined, reasons: [reason] }
  const sentences = reasons.map((one) => REASONS[one].sentence).join('; ')
  return { type: 'must-wait', reason, detail: nodeId === undefined ? sentences : `${nodeId}: ${sentences}` }
}

/**
 * Remembers the inputs of the last queue scan. The next scan is skipped unless a task, node or refusal has changed, or a waiting task has
 * reached a time limit. A long queue therefore costs nothing while nothing happens.
 */
class ScanBasis {
  private tasks: readonly (TaskRecord | string)[] = []
  private nodes = ''
  private dueUnixMs = 0

  /**
   * Whether another scan could find something new. A caller that gets `true` must scan.
   * @param records of all unfinished tasks
   * @param nodes the candidates, and those that arrays avoid
   */
  isNew(records: readonly TaskRecord[], nodes: unknown, nowUnixMs: number): boolean {
    const tasks = records.map(taskPart)
    const nodesText = JSON.stringify(nodes, withoutNoise)
    const isSame =
      nowUnixMs < this.dueUnixMs &&
      nodesText === this.nodes &&
      tasks.length === this.tasks.length &&
      tasks.every((task, at) => task === this.tasks[at])
    if (isSame) return false
    this.tasks = tasks
    this.nodes = nodesText
    this.dueUnixMs = Math.min(...records.flatMap(timesOf).filter((at) => at > nowUnixMs))
    return true
  }
}

/** The value compared to detect a changed task: the immutable record if queued, else only id and worker, since output keeps changing the record. */
const taskPart = (record: TaskRecord): TaskRecord | string =>
  record.state === 'queued'
    ? record
    : `${record.taskId} ${record.attempt?.peer} ${listFillingWorkers(record)}`

/** A JSON replacer that omits round-trip times and sleep notices. They change constantly and never decide whether a task waits. */
const withoutNoise = (key: string, value: unknown): unknown =>
  key === 'rttMs' || key === 'notice' ? undefined : value

/** The times at which a waiting task must be rescanned even if nothing else has changed. */
function timesOf({ state, createdUnixMs, deadlineUnixMs }: TaskRecord): readonly number[] {
  if (state !== 'queued') return []
  return [createdUnixMs + LIMITS.passedOverMsMax, deadlineUnixMs ?? Number.POSITIVE_INFINITY]
}
