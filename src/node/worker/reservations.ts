/**
 * Allocates this machine's GPUs, cores and memory (`reservation-queue.ts`). The queue has two kinds of entries. An offer waits briefly, so that
 * the next array member starts as soon as one ends. A *claim* holds a place for a task that waits at its submitter for any length of
 * time; the submitter renews the claim and is notified when it may offer the task.
 */

import {
  addAmounts,
  type ExecutionId,
  findInsufficientResource,
  LIMITS,
  type PeerId,
  type Reason,
  type ResourceAmount,
  reservationOf,
  ZERO_RESOURCES,
} from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import {
  type CapacityClaim,
  type ClaimAnswer,
  type ClaimRequest,
  fingerprintAnswer,
  NO_ANSWER,
  type PreemptionOffer,
} from '../../queue/index.ts'
import { type OfferRecord, readGroupRankInfo } from '../../task/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { executionIdOf } from './execution-spec.ts'
import { CLAIM_CAPACITY_RPC, CLAIM_POLL_MS } from './queue-requests.ts'
import {
  type HolderFacts,
  type LinePosition,
  type MachineSupply,
  ReservationQueue,
  type ReservationRequest,
  type ReservationTicket,
} from './reservation-queue.ts'
import type { TaskGpuAllocator } from './worker-context.ts'

/** Memory is polled, also that of GPUs, because no event signals that other programs have freed some. */
const MEMORY_POLL_MS = 1000
const MEMORY_STEP_MIB = 256
/** GPUs that become free within this time count as free together. */
const TOGETHER_MS = 200
/** How long a task may fail to fit on its promised GPUs after their tasks have ended. The driver has been asked again by then. */
const PROMISE_MS = 15_000
/** The time from a prepared task's turn to the start of its command, which its time limit does not count. */
const START_MS = 1000
/** Stands for the task of a GPU that is held back for no particular one. */
const ANY_TASK = 0

/** The abbreviated peer id that identifies a submitter in node records. */
export const abbreviatePeerId = (peer: PeerId): string => peer.slice(-12)

export interface MachineResourceMeter {
  /** The cores and memory that the machine offers to tasks. */
  readonly total: ResourceAmount
  /** The memory that is currently available to a new process. */
  availableMib(): number
  /** The memory that the execution currently uses, which `availableMib` excludes. */
  usedMibOf(execution: ExecutionId): number
  /** The number of busy CPU cores, averaged over the last few seconds. */
  busyCores(): number
  isOnBattery(): boolean
}

interface ReservationsInit {
  readonly machine?: MachineResourceMeter | undefined
  readonly devices: TaskGpuAllocator
  readonly rpc: Rpc
  readonly scheduler: Scheduler
  /** Whether this node runs tasks of that submitter. */
  readonly serves: (submitter: PeerId) => boolean
  readonly isGuest: (submitter: PeerId) => boolean
  /** Called when the GPUs that are held back may have changed. */
  readonly onChanged: () => void
  readonly describe: (execution: ExecutionId) => HolderFacts | undefined
  /** Lets an attempt save and leave for a task of that share. */
  readonly preempt: (execution: ExecutionId, by: string | undefined) => void
  readonly config: { readonly stopGraceMs: number }
}

type TaskKey = Pick<ReservationRequest, 'submitter' | 'taskId'>

interface Claimant {
  readonly tickets: readonly ReservationTicket[]
  readonly known: string
  /** Answers the long poll. `undefined` afterwards. */
  resolve: ((answer: ClaimAnswer) => void) | undefined
  stopTimer: StopTimer
}

export class ResourceReservations {
  private readonly init: ReservationsInit
  private readonly line = new ReservationQueue()
  private readonly tickets = new Map<ExecutionId, ReservationTicket>()
  /** For each waiting offer, the function that ends its wait. */
  private readonly offers = new Map<ReservationTicket, () => void>()
  private readonly claimants = new Map<PeerId, Claimant>()
  private stopPoll: StopTimer | undefined
  /** The GPUs that are held back, each with its task, or with `ANY_TASK`. */
  private heldGpus: ReadonlyMap<string, number> = new Map()
  private fresh: readonly string[] = []
  private otherUse = ZERO_RESOURCES

  constructor(init: ReservationsInit) {
    this.init = init
    init.rpc.handle(CLAIM_CAPACITY_RPC, (request, from) => this.claim(from, request))
  }

  /** The number of attempts that hold cores. */
  get count(): number {
    let count = 0
    for (const { need } of this.line.held) if (need.cores > 0) count += 1
    return count
  }

  /** Whether an offer waits for cores or memory. */
  get hasWorkAhead(): boolean {
    return this.offers.size > 0
  }

  get hasGpuWaiters(): boolean {
    return this.line.tickets.some(({ gpus }) => gpus)
  }

  /** Queues the offer. Resolves when it is ready or times out; returns `undefined` if `take` can be called at once. */
  wait(record: OfferRecord): Promise<void> | undefined {
    const ticket = this.ticketOf(record)
    if (ticket === undefined) return undefined
    const isReady = this.line.position(this.available, ticket).ready.has(ticket)
    // The driver is asked before `take`, and a claim that arrives meanwhile must not pass the offer.
    if (ticket.gpus && isReady) ticket.isCalled = true
    // A task with GPUs waits at its submitter, where another machine can take it.
    if (ticket.gpus || isReady) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      stopTimer()
      this.offers.delete(ticket)
      resolve()
    }
    // Limit the wait for resources to a fraction of the first lease's TTL, because that lease is already counting down.
    const waitMs = Math.min(LIMITS.offerWaitMsMax, (record.leaseStart?.ttlMs ?? Number.POSITIVE_INFINITY) / 8)
    const stopTimer = this.init.scheduler.after(waitMs, end)
    this.offers.set(ticket, end)
    return promise
  }

  /** Reserves the attempt's resources until `giveBack`. @returns the reason for a refusal, or `undefined` on success. */
  take(record: OfferRecord): Reason | undefined {
    const { devices } = this.init
    const ticket = this.ticketOf(record)
    if (ticket === undefined) return this.findMissing(record)
    const lack = this.line.take(ticket, this.available)
    if (ticket.gpus === undefined) return lack
    // On this reason, the submitter queues the task here.
    if (lack !== undefined) return lack === 'gpu_leased' ? 'reserved_for_earlier' : lack
    const refusal = devices.take(
      record,
      devices.list().filter(({ uuid }) => ticket.uuids?.includes(uuid)),
    )
    this.advance()
    return refusal
  }

  /** Releases the reservation of an attempt that has ended or will not start. */
  giveBack(execution: ExecutionId): void {
    const ticket = this.tickets.get(execution)
    if (ticket === undefined) return
    this.tickets.delete(execution)
    this.line.leave(ticket)
    this.markFresh(ticket.uuids ?? [])
    this.init.devices.giveBack(execution)
    this.offers.get(ticket)?.()
    this.advance()
  }

  private markFresh(uuids: readonly string[]): void {
    if (!this.line.tickets.some(({ gpus }) => (gpus?.resources.gpus ?? 0) > 1) || uuids.length === 0) return
    this.fresh = [...this.fresh, ...uuids]
    this.init.scheduler.after(TOGETHER_MS, () => {
      this.fresh = this.fresh.filter((uuid) => !uuids.includes(uuid))
      this.advance()
    })
  }

  /** Restores the reservation of a command that kept running while the node restarted. */
  resume(record: OfferRecord, uuids: readonly string[]): void {
    const request = this.requestOf(record)
    if (request !== undefined) this.tickets.set(executionIdOf(record), this.line.hold(request, uuids))
    this.init.devices.resume?.(record, uuids)
  }

  /** Gives the place of one task to another that is about to be offered. */
  passPlace(from: TaskKey, to: TaskKey): void {
    const ticket = this.line.find(from.submitter, from.taskId)
    if (ticket !== undefined) this.dropUnlessUsed(this.line.join({ ...ticket, ...to }, ticket))
  }

  stop(): void {
    for (const end of [...this.offers.values()]) end()
    for (const submitter of [...this.claimants.keys()]) this.dropClaims(submitter)
    this.stopPoll?.()
  }

  /** The capacity fields of this node's record. @param running the number of running attempts. */
  recordFields(running: number): Partial<NodeRecord> {
    const { machine } = this.init
    const { available } = this
    const heldFor = available.gpus.flatMap(({ uuid }) => this.heldGpus.get(uuid) ?? [])
    const ofGpus = available.gpus.length > 0 && {
      gpus_held: available.gpus.flatMap(({ uuid }, at) => (this.heldGpus.has(uuid) ? at : [])),
      ...(heldFor.length > 0 && { gpus_held_for: heldFor }),
    }
    if (machine === undefined) return { ...ofGpus }
    const entries = new Map<string | undefined, ResourceAmount & { readonly tasks: number }>()
    const add = (name: string | undefined, need: ResourceAmount, tasks: number): void => {
      if (need.cores + need.memoryMib === 0) return
      const isListed = entries.has(name) || entries.size < LIMITS.recordedSubmittersMax
      const by = isListed ? name : undefined
      const before = entries.get(by) ?? { ...ZERO_RESOURCES, tasks: 0 }
      entries.set(by, { ...addAmounts(before, need), tasks: before.tasks + tasks })
    }
    for (const { submitter, need } of this.line.held)
      add(abbreviatePeerId(submitter), need, Number(need.cores > 0))
    const heldCores = [...entries.values()].reduce((sum, { cores }) => sum + cores, 0)
    for (const [ticket, need] of this.line.position(available).heldBack)
      if (!this.offers.has(ticket)) add(undefined, need, 0)
    const otherCores = machine.busyCores() - heldCores - (running - this.count)
    this.otherUse = {
      cores: steady(this.otherUse.cores, otherCores, Math.max(1, Math.round(machine.total.cores / 8))),
      memoryMib: steady(this.otherUse.memoryMib, machine.total.memoryMib - this.usableMib, MEMORY_STEP_MIB),
    }
    const reserved = Array.from(entries, ([by, { tasks, ...held }]) => ({
      ...recorded(held),
      tasks,
      ...(by && { by }),
    }))
    return {
      ...ofGpus,
      capacity: recorded(machine.total),
      other_use: recorded(this.otherUse),
      ...(reserved.length > 0 && {
        reserved: reserved.sort((a, b) => ((a.by ?? '') < (b.by ?? '') ? -1 : 1)),
      }),
      ...(machine.isOnBattery() && { on_battery: true }),
    }
  }

  /** Gets or enqueues the attempt's ticket. Returns `undefined` if the task reserves nothing, or more than the machine has. */
  private ticketOf(record: OfferRecord): ReservationTicket | undefined {
    const execution = executionIdOf(record)
    const request = this.requestOf(record)
    if (this.tickets.has(execution) || request === undefined || this.findMissing(record))
      return this.tickets.get(execution)
    const ticket = this.line.join(request, this.line.find(request.submitter, request.taskId))
    this.tickets.set(execution, ticket)
    return ticket
  }

  private findMissing({ resources }: OfferRecord): Reason | undefined {
    const { total = ZERO_RESOURCES } = this.init.machine ?? {}
    const lack = findInsufficientResource(reservationOf(resources) ?? ZERO_RESOURCES, total)
    return lack && `${lack}_missing`
  }

  private requestOf(record: OfferRecord): ReservationRequest | undefined {
    const { submitter, resources, work, share = '', priority = LIMITS.taskPriorityDefault } = record
    const [need, gpus] = [reservationOf(resources), resources?.gpus ? { resources, share } : undefined]
    const taskId = Number((gpus && work && readGroupRankInfo(work)?.taskId) ?? record.taskId)
    return (need ?? gpus) && this.admit({ submitter, taskId, need: need ?? ZERO_RESOURCES, priority, gpus })
  }

  /** A guest can neither outrank the owner's tasks, nor stop any, nor make up shares. */
  private admit(request: ReservationRequest): ReservationRequest {
    const { submitter, priority, gpus } = request
    const isGuest = this.init.isGuest(submitter)
    return {
      ...request,
      priority: isGuest ? Math.min(priority, LIMITS.taskPriorityDefault) : priority,
      gpus: gpus && {
        ...gpus,
        share: (!isGuest && gpus.share) || this.init.rpc.nameOf(submitter),
        ...(isGuest && { preemption: undefined }),
      },
    }
  }

  /** The total available for reservations. Free memory is measured only while a queued task needs memory. */
  private get available(): MachineSupply {
    const { total = ZERO_RESOURCES } = this.init.machine ?? {}
    const isAsked = this.line.tickets.some(({ need }) => need.memoryMib > 0)
    const { fresh, describe } = this
    return {
      ...total,
      ...(isAsked && { memoryMib: this.usableMib }),
      gpus: this.init.devices.list(),
      fresh,
      describe,
    }
  }

  private readonly describe = (holder: ReservationTicket): HolderFacts | undefined => {
    const execution = this.findExecution(holder)
    return execution && this.init.describe(execution)
  }

  private findExecution(holder: ReservationTicket): ExecutionId | undefined {
    return [...this.tickets].find(([, ticket]) => ticket === holder)?.[0]
  }

  /** The memory available for all reservations: free memory plus reserved memory in use, which would otherwise be subtracted twice. */
  private get usableMib(): number {
    const { machine } = this.init
    if (machine === undefined) return 0
    let mib = machine.availableMib()
    for (const [execution, { need }] of this.tickets)
      mib += Math.min(need.memoryMib, machine.usedMibOf(execution))
    return Math.min(machine.total.memoryMib, mib)
  }

  private claim(submitter: PeerId, request: ClaimRequest): Promise<ClaimAnswer> {
    const { scheduler, serves } = this.init
    const isOffered = ({ taskId }: CapacityClaim): boolean =>
      [...this.tickets.values()].some((one) => one.taskId === taskId && one.submitter === submitter)
    const wanted = serves(submitter) ? request.claims.filter((one) => !isOffered(one)) : []
    // Enqueue the new claims before dropping the old ones, so that renewed claims keep their queue position.
    const tickets = wanted.map(({ gpus, isSuccessor, ...claim }, rank) => {
      const limitMs =
        gpus?.timeoutMs && START_MS + gpus.timeoutMs + (gpus.graceMs ?? this.init.config.stopGraceMs)
      const terms = { rank, limitMs, preemption: gpus?.preemption }
      const request = this.admit({ ...claim, submitter, gpus: gpus && { ...gpus, ...terms } })
      const later = isSuccessor ? wanted.slice(rank + 1).map(({ taskId }) => taskId) : []
      return this.line.joinBefore(request, later)
    })
    this.dropClaims(submitter)
    const { promise, resolve } = Promise.withResolvers<ClaimAnswer>()
    if (request.claims.length === 0) resolve(NO_ANSWER)
    else {
      const stopTimer = scheduler.after(CLAIM_POLL_MS, () =>
        this.answer(submitter, this.line.position(this.available), true),
      )
      this.claimants.set(submitter, { tickets, known: fingerprintAnswer(request), resolve, stopTimer })
    }
    this.advance()
    return promise
  }

  /** Answers the pending long poll if there is news, or `isLast` is set. A submitter that does not ask again has gone to sleep. */
  private answer(submitter: PeerId, { ready, heldGpus }: LinePosition, isLast: boolean): void {
    const claimant = this.claimants.get(submitter)
    if (claimant?.resolve === undefined) return
    const isGuest = this.init.isGuest(submitter)
    const news = {
      rivalPriority:
        isGuest || !claimant.tickets.some(({ gpus }) => gpus)
          ? undefined
          : this.line.tickets.find((one) => one.gpus && one.submitter !== submitter)?.priority,
      ready: claimant.tickets.flatMap((one) => (ready.has(one) ? one.taskId : [])),
      held: claimant.tickets.flatMap((one) =>
        heldGpus.has(one) ? { taskId: one.taskId, uuids: heldGpus.get(one) ?? [] } : [],
      ),
      open: claimant.tickets.some(({ gpus }) => gpus?.isPreparing) ? this.listOpenGpus(heldGpus) : undefined,
      preemptions: isGuest ? undefined : this.listPreemptionOffers(claimant.tickets),
      order: this.line
        .forecastGpuTurns()
        .slice(0, LIMITS.listedClaimsMax)
        .map(
          (one) => (one.submitter === submitter && one.taskId) || (isGuest ? '' : (one.gpus?.share ?? '')),
        ),
    }
    if (!isLast && fingerprintAnswer(news) === claimant.known) return
    claimant.resolve(news)
    claimant.resolve = undefined
    claimant.stopTimer()
    claimant.stopTimer = this.init.scheduler.after(CLAIM_POLL_MS, () => {
      this.dropClaims(submitter)
      this.advance()
    })
  }

  /** A task without `--preempt` gets an offer too if it outranks a running one, so that its user can be told of that option. */
  private listPreemptionOffers(tickets: readonly ReservationTicket[]): PreemptionOffer[] | undefined {
    const lowest = Math.min(
      ...Array.from(this.line.held, (one) => (one.gpus ? one.priority : LIMITS.taskPriorityMax)),
    )
    const offers = tickets.flatMap((ticket): PreemptionOffer | [] => {
      const { taskId, gpus, priority } = ticket
      if (gpus === undefined || (gpus.preemption === undefined && priority <= lowest)) return []
      const { victims, lossMs = 0 } = this.line.planStops(ticket, this.available) ?? {}
      if (gpus.preemption) return { taskId, stops: victims?.length, lossMs: Math.round(lossMs) }
      return victims?.length ? { taskId, stops: victims.length } : []
    })
    return offers.length === 0 ? undefined : offers
  }

  /** Stops tasks for the urgent ones whose submitters have chosen this machine, the most urgent first. */
  private preempt(): void {
    const now = this.init.scheduler.now()
    for (const ticket of this.line.tickets) {
      const { gpus, promise, useless = [] } = ticket
      if (gpus?.preemption !== 'ordered') continue
      if (promise === undefined) {
        const { victims = [], uuids = [] } = this.line.planStops(ticket, this.available) ?? {}
        if (victims.length > 0) ticket.promise = { uuids, untilMs: now + PROMISE_MS }
        for (const victim of victims) {
          const execution = this.findExecution(victim)
          if (execution)
            this.init.preempt(execution, this.init.isGuest(victim.submitter) ? undefined : gpus.share)
        }
      } else if ([...this.line.held].some((one) => this.describe(one)?.isEnding))
        promise.untilMs = now + PROMISE_MS
      else if (now > promise.untilMs)
        Object.assign(ticket, { promise: undefined, useless: [...useless, ...promise.uuids] })
    }
  }

  private listOpenGpus(heldGpus: LinePosition['heldGpus']): string[] {
    const held = [...heldGpus.values()].flat()
    return this.init.devices
      .list()
      .flatMap(({ uuid, state }) => (state === 'leased' || held.includes(uuid) ? [] : uuid))
  }

  private dropUnlessUsed(ticket: ReservationTicket): void {
    this.init.scheduler.after(CLAIM_POLL_MS, () => {
      this.line.leave(ticket)
      this.advance()
    })
  }

  private dropClaims(submitter: PeerId): void {
    const claimant = this.claimants.get(submitter)
    if (claimant === undefined) return
    this.claimants.delete(submitter)
    claimant.stopTimer()
    claimant.resolve?.(NO_ANSWER)
    for (const ticket of claimant.tickets) this.line.leave(ticket)
  }

  /** Lets waiting tasks know of their turn. Call this when a GPU's state has changed. */
  advance(): void {
    const { tickets } = this.line
    if (tickets.length + this.heldGpus.size === 0) return
    this.preempt()
    const position = this.line.position(this.available)
    for (const ticket of tickets) {
      const isReady = position.ready.has(ticket)
      if (isReady) this.offers.get(ticket)?.()
      ticket.isCalled = isReady || position.heldGpus.has(ticket)
    }
    for (const submitter of this.claimants.keys()) this.answer(submitter, position, false)
    const before = this.heldGpus
    this.heldGpus = new Map([
      ...position.paused.map((uuid) => [uuid, ANY_TASK] as const),
      ...[...position.heldGpus].flatMap(([{ taskId }, uuids]) =>
        uuids.map((uuid) => [uuid, taskId] as const),
      ),
    ])
    if ([...before].sort().join() !== [...this.heldGpus].sort().join()) this.init.onChanged()
    if (!tickets.some(({ need, gpus }) => need.memoryMib > 0 || gpus)) return
    this.stopPoll ??= this.init.scheduler.after(MEMORY_POLL_MS, () => {
      this.stopPoll = undefined
      this.advance()
    })
  }
}

const recorded = ({ cores, memoryMib }: ResourceAmount): { cores: number; memory_mib: number } => ({
  cores: Number(cores.toFixed(3)),
  memory_mib: Math.round(memoryMib),
})

/** Rounds to a multiple of `step` with hysteresis, because each change is sent to all nodes. */
function steady(before: number, measured: number, step: number): number {
  const now = Math.max(0, measured)
  return Math.abs(now - before) < 0.9 * step ? before : Math.round(now / step) * step
}
