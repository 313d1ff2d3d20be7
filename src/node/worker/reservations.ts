/**
 * Allocates this machine's cores and memory (`reservation-line.ts`). The queue has two kinds of entries. An offer waits briefly, so that
 * the next array member starts as soon as one ends. A *claim* holds a place for a task that waits at its submitter for any length of
 * time; the submitter renews the claim and is notified when it may offer the task.
 */

import { z } from 'zod'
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
import type { OfferRecord } from '../../task/index.ts'
import { peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { SUBMITTING_ROLES } from '../roles/role-table.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { executionIdOf } from './execution-spec.ts'
import { ReservationQueue, type ReservationTicket } from './reservation-line.ts'

/** The long-poll timeout of a claim request. A claim that is not renewed within three times this period is dropped. */
export const CLAIM_POLL_MS = 2000
/** Memory is polled, because no event signals that other programs have freed some. */
const MEMORY_POLL_MS = 1000
const MEMORY_STEP_MIB = 256

const taskNumber = z.int().positive()
const claimSchema = z.object({
  taskId: taskNumber,
  need: z.object({ cores: z.number().nonnegative(), memoryMib: z.number().nonnegative() }),
  priority: z.int().min(0).max(LIMITS.taskPriorityMax),
})
export type CapacityClaim = z.output<typeof claimSchema>

/** Replaces the submitter's claims on this worker. Long poll: responds with the ids of the tasks that can start once they differ from `ready`. */
export const CLAIM_CAPACITY_RPC = peerRequest('worker.claim', {
  roles: SUBMITTING_ROLES,
  input: z.object({
    claims: z.array(claimSchema).max(LIMITS.claimsMax),
    ready: z.array(taskNumber).max(LIMITS.claimsMax),
  }),
  output: z.array(taskNumber).max(LIMITS.claimsMax),
})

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
  readonly rpc: Rpc
  readonly scheduler: Scheduler
  /** Whether this node runs tasks of that submitter. */
  readonly serves: (submitter: PeerId) => boolean
}

interface Claimant {
  readonly tickets: readonly ReservationTicket[]
  readonly stopExpiry: StopTimer
  /** Answers the pending long poll if the ready claims have changed or `isLast` is set. */
  readonly answer: (ready: ReadonlySet<ReservationTicket>, isLast: boolean) => void
}

export class ResourceReservations {
  private readonly init: ReservationsInit
  private readonly line = new ReservationQueue()
  private readonly tickets = new Map<ExecutionId, ReservationTicket>()
  /** For each waiting offer, the function that ends its wait. */
  private readonly offers = new Map<ReservationTicket, () => void>()
  private readonly claimants = new Map<PeerId, Claimant>()
  private stopPoll: StopTimer | undefined
  private otherUse = ZERO_RESOURCES

  constructor(init: ReservationsInit) {
    this.init = init
    init.rpc.handle(CLAIM_CAPACITY_RPC, ({ claims, ready }, from) => this.claim(from, claims, ready))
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

  /** Queues the offer. Resolves when it is ready or times out; returns `undefined` if `take` can be called at once. */
  wait(record: OfferRecord): Promise<void> | undefined {
    const ticket = this.ticketOf(record)
    if (ticket === undefined || this.line.position(this.available, ticket).ready.has(ticket)) return undefined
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

  /** Reserves the attempt's cores and memory until `giveBack`. @returns the reason for a refusal, or `undefined` on success. */
  take(record: OfferRecord): Reason | undefined {
    const need = reservationOf(record.resources)
    if (need === undefined) return undefined
    const ticket = this.ticketOf(record)
    if (ticket === undefined)
      return `${findInsufficientResource(need, this.init.machine?.total ?? ZERO_RESOURCES) ?? 'cores'}_missing`
    const lack = this.line.take(ticket, this.available)
    return lack && `${lack}_taken`
  }

  /** Releases the reservation of an attempt that has ended or will not start. */
  giveBack(execution: ExecutionId): void {
    const ticket = this.tickets.get(execution)
    if (ticket === undefined) return
    this.tickets.delete(execution)
    this.line.leave(ticket)
    this.offers.get(ticket)?.()
    this.advance()
  }

  /** Restores the reservation of a command that kept running while the node restarted. */
  resume(record: OfferRecord): void {
    const { submitter, taskId, priority = LIMITS.taskPriorityDefault } = record
    const need = reservationOf(record.resources)
    if (need !== undefined)
      this.tickets.set(executionIdOf(record), this.line.hold({ submitter, taskId, need, priority }))
  }

  stop(): void {
    for (const end of [...this.offers.values()]) end()
    for (const submitter of [...this.claimants.keys()]) this.dropClaims(submitter)
    this.stopPoll?.()
  }

  /** The capacity fields of this node's record. @param running the number of running attempts. */
  recordFields(running: number): Partial<NodeRecord> {
    const { machine } = this.init
    if (machine === undefined) return {}
    const { available } = this
    const entries = new Map<string | undefined, ResourceAmount & { readonly tasks: number }>()
    const add = (name: string | undefined, need: ResourceAmount, tasks: number): void => {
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
    const { submitter, taskId, resources, priority = LIMITS.taskPriorityDefault } = record
    const need = reservationOf(resources)
    if (
      need === undefined ||
      findInsufficientResource(need, this.init.machine?.total ?? ZERO_RESOURCES) !== undefined
    )
      return undefined
    const execution = executionIdOf(record)
    const ticket = this.tickets.get(execution) ?? this.line.join({ submitter, taskId, need, priority })
    this.tickets.set(execution, ticket)
    return ticket
  }

  /** The total available for reservations. Free memory is measured only while a queued task needs memory. */
  private get available(): ResourceAmount {
    const { total = ZERO_RESOURCES } = this.init.machine ?? {}
    const isAsked = this.line.tickets.some(({ need }) => need.memoryMib > 0)
    return isAsked ? { ...total, memoryMib: this.usableMib } : total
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

  private claim(
    submitter: PeerId,
    claims: readonly CapacityClaim[],
    known: readonly number[],
  ): Promise<number[]> {
    const { scheduler, serves } = this.init
    const isOffered = ({ taskId }: CapacityClaim): boolean =>
      [...this.tickets.values()].some((one) => one.taskId === taskId && one.submitter === submitter)
    const wanted = serves(submitter) ? claims.filter((one) => !isOffered(one)) : []
    // Enqueue the new claims before dropping the old ones, so that renewed claims keep their queue position.
    const tickets = wanted.map((one) => this.line.join({ ...one, submitter }))
    this.dropClaims(submitter)
    const { promise, resolve } = Promise.withResolvers<number[]>()
    const answer: Claimant['answer'] = (ready, isLast) => {
      const ids = tickets.flatMap((ticket) => (ready.has(ticket) ? ticket.taskId : []))
      if (isLast || ids.join() !== known.join()) resolve(ids)
    }
    if (claims.length === 0) resolve([])
    else {
      const stopAnswer = scheduler.after(CLAIM_POLL_MS, () =>
        answer(this.line.position(this.available).ready, true),
      )
      void promise.then(stopAnswer)
      const stopExpiry = scheduler.after(3 * CLAIM_POLL_MS, () => {
        this.dropClaims(submitter)
        this.advance()
      })
      this.claimants.set(submitter, { tickets, answer, stopExpiry })
    }
    this.advance()
    return promise
  }

  private dropClaims(submitter: PeerId): void {
    const claimant = this.claimants.get(submitter)
    if (claimant === undefined) return
    this.claimants.delete(submitter)
    claimant.stopExpiry()
    claimant.answer(new Set(), true)
    for (const ticket of claimant.tickets) this.line.leave(ticket)
  }

  private advance(): void {
    const { tickets } = this.line
    if (tickets.length === 0) return
    const { ready } = this.line.position(this.available)
    for (const ticket of ready) this.offers.get(ticket)?.()
    for (const { answer } of this.claimants.values()) answer(ready, false)
    if (!tickets.some(({ need }) => need.memoryMib > 0)) return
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
