/**
 * Tracks which tasks hold this machine's GPUs, cores and memory, and which wait for them. It does no I/O.
 *
 * Tasks queue by priority and then by arrival. Those with GPUs swap places among themselves, so that the share with the fewest GPUs comes
 * first (ADR 0125). While a waiting task is blocked by tasks that came before it, smaller tasks may overtake it (backfilling), so that
 * nothing stays idle beside a task that runs for days. Once only later tasks block it, it is *due*, and freed resources are held back for
 * it. A task therefore waits for at most one generation of smaller tasks (ADR 0125). A task whose time limit proves that it ends in time
 * may use GPUs that are held back. An urgent task gets the GPUs of those that were stopped for it (ADR 0150).
 */

import {
  addAmounts,
  findInsufficientResource,
  isEndless,
  LIMITS,
  type PeerId,
  type Reason,
  type ResourceAmount,
  type Resources,
  subtractAmounts,
  ZERO_RESOURCES,
} from '../../base/index.ts'
import {
  chooseGpusForTask,
  findGpuBlockers,
  type PlacementGpu,
  withGpusTaken,
} from '../../placement/index.ts'
import { type FreeResources, type PreemptionPlan, planPreemption, releaseHolders } from './preemption.ts'

interface GpuRequest {
  readonly resources: Resources
  readonly share: string
  /** The GPUs that the share uses on other machines. */
  readonly usedElsewhere?: number
  /** Orders the tasks of one share, the lowest first. */
  readonly rank?: number
  /** The claim of a preempted task is new, but the task came before those that its share has at a keeper. */
  readonly hasRun?: boolean | undefined
  /** No GPU stays idle for it here, because another machine holds some back. */
  readonly drainsElsewhere?: boolean | undefined
  /** It keeps its place, but cannot start yet. */
  readonly isPreparing?: boolean
  /** The longest time for which it would hold its GPUs. */
  readonly limitMs?: number | undefined
  /** With `ordered`, this is the one machine that stops other tasks for it. */
  readonly preemption?: 'wanted' | 'ordered' | undefined
}

export interface ReservationRequest {
  readonly submitter: PeerId
  readonly taskId: number
  readonly need: ResourceAmount
  readonly priority: number
  readonly gpus?: GpuRequest | undefined
}

/** A queued request. Its arrival, its start and the first start that overtook it are numbered from one sequence. */
export interface ReservationTicket extends ReservationRequest {
  readonly turn: number
  overtakenTurn?: number | undefined
  startTurn?: number
  /** It is ready, or GPUs are held for it, so it keeps its place when the shares change. */
  isCalled?: boolean | undefined
  /** The GPUs that it holds. */
  uuids?: readonly string[]
  /** The GPUs that no other task gets, because their tasks were stopped for it. */
  promise?: { readonly uuids: readonly string[]; untilMs: number } | undefined
  /** Promised GPUs that it could not use after all. Nothing is stopped for them again. */
  useless?: readonly string[] | undefined
}

/** The attempt that holds a ticket. */
export interface HolderFacts {
  readonly isEnding: boolean
  /** The time until its limit; infinite without one. It may end at once then, so its grace period does not count. */
  readonly leftMs: number
  /** The time since its start or its last checkpoint. Absent if it must not be stopped. */
  readonly unsavedMs: number | undefined
}

/** The machine's total for all reservations, and its GPUs as they are now. */
export interface MachineSupply extends FreeResources {
  /** The GPUs that have become free a moment ago. */
  readonly fresh?: readonly string[]
  readonly describe?: (holder: ReservationTicket) => HolderFacts | undefined
}

export interface LinePosition {
  readonly order: readonly ReservationTicket[]
  /** The tickets whose resources are available. */
  readonly ready: ReadonlySet<ReservationTicket>
  /** The resources set aside for each waiting ticket that is ready or may no longer be overtaken. Later tickets cannot use them. */
  readonly heldBack: ReadonlyMap<ReservationTicket, ResourceAmount>
  readonly heldGpus: ReadonlyMap<ReservationTicket, readonly string[]>
  /** Fresh GPUs that wait for a moment, because a task that needs several gets them if the others become free too. */
  readonly paused: readonly string[]
  /** The resources left for a task at the end of the queue. */
  readonly free: ResourceAmount
  /** The resources that no ticket before the last one gets or waits for. */
  readonly leftForLast: FreeResources | undefined
}

const LAST = Number.MAX_SAFE_INTEGER

export class ReservationQueue {
  private waiting: ReservationTicket[] = []
  private readonly holders = new Set<ReservationTicket>()
  /** When each share last got GPUs, the oldest first. */
  private readonly lastTurns = new Map<string, number>()
  private turns = 0

  get held(): ReadonlySet<ReservationTicket> {
    return this.holders
  }

  get tickets(): readonly ReservationTicket[] {
    return this.waiting
  }

  find(submitter: PeerId, taskId: number): ReservationTicket | undefined {
    return this.waiting.find((one) => one.taskId === taskId && one.submitter === submitter)
  }

  /** Enqueues a request. @param before the ticket whose place it takes. */
  join(
    request: ReservationRequest,
    before = this.find(request.submitter, request.taskId),
  ): ReservationTicket {
    if (before !== undefined) this.leave(before)
    const { turn = ++this.turns, overtakenTurn, isCalled, useless } = before ?? {}
    const gpus = request.gpus && { ...before?.gpus, isPreparing: false, ...request.gpus }
    const promise = gpus?.preemption === 'ordered' ? before?.promise : undefined
    const ticket = { ...request, gpus, turn, overtakenTurn, isCalled, promise, useless }
    const ahead = this.waiting.findLastIndex((one) =>
      one.priority === request.priority ? one.turn < turn : one.priority > request.priority,
    )
    this.waiting.splice(ahead + 1, 0, ticket)
    return ticket
  }

  /** As `join`, but a new request comes before these tasks of its submitter. */
  joinBefore(request: ReservationRequest, taskIds: readonly number[]): ReservationTicket {
    const { submitter, taskId, priority } = request
    const equals = taskIds.length === 0 ? [] : this.waiting.filter((one) => one.priority === priority)
    const at = equals.findIndex((one) => one.submitter === submitter && taskIds.includes(one.taskId))
    const next = equals[at]
    if (next === undefined || this.find(submitter, taskId)) return this.join(request)
    return this.join(request, { ...request, turn: ((equals[at - 1]?.turn ?? next.turn - 1) + next.turn) / 2 })
  }

  /** Removes a waiting ticket from the queue, or releases the resources that a ticket holds. */
  leave(ticket: ReservationTicket): void {
    if (!this.holders.delete(ticket)) this.waiting = this.waiting.filter((one) => one !== ticket)
  }

  /** Dequeues the ticket and grants its resources if it is ready. @returns what is short, or `undefined` on success. */
  take(ticket: ReservationTicket, supply: MachineSupply): Reason | undefined {
    const { order, ready, heldGpus, free } = this.position(supply, ticket)
    // Being called has moved it before the tickets that it overtakes.
    ticket.isCalled = false
    const passed = ticket.gpus ? this.position(supply, ticket).order : order
    this.leave(ticket)
    if (!ready.has(ticket)) {
      const lack = findInsufficientResource(ticket.need, free)
      if (lack !== undefined || ticket.gpus === undefined) return `${lack ?? 'cores'}_taken`
      return findGpuBlockers(ticket.gpus.resources, supply.gpus)[0] ?? 'reserved_for_earlier'
    }
    ticket.startTurn = ++this.turns
    ticket.uuids = heldGpus.get(ticket) ?? []
    for (const ahead of passed) if (!ready.has(ahead)) ahead.overtakenTurn ??= ticket.startTurn
    if (ticket.gpus !== undefined) this.recordTurn(ticket.gpus.share)
    this.holders.add(ticket)
    return undefined
  }

  /** Holds the resources of a command that already runs, whether or not they fit. */
  hold(request: ReservationRequest, uuids: readonly string[]): ReservationTicket {
    const ticket = { ...request, turn: 0, uuids }
    this.holders.add(ticket)
    return ticket
  }

  /** Computes which waiting tickets are ready and how much stays free. @param last stop evaluating the queue at this ticket. */
  position(supply: MachineSupply, last?: ReservationTicket): LinePosition {
    const order: ReservationTicket[] = []
    const ready = new Set<ReservationTicket>()
    const heldBack = new Map<ReservationTicket, ResourceAmount>()
    const heldGpus = new Map<ReservationTicket, readonly string[]>()
    let free = subtractAmounts(
      supply,
      this.sumHeld(() => true),
    )
    let { gpus } = supply
    let leftForLast: FreeResources | undefined
    const paused: string[] = []
    /** The GPUs of due tickets, each with the time after which its ticket starts at the latest. */
    const awaited = new Map<PlacementGpu, number>()
    const promised = new Map(
      this.waiting.flatMap((one) => (one.promise?.uuids ?? []).map((uuid) => [uuid, one])),
    )
    const rivals = this.sortByShares(
      this.waiting.filter((one) => one.gpus),
      ready,
    )
    for (const place of this.waiting) {
      const ticket = (place.gpus && rivals.shift()) ?? place
      const { need, taskId, promise } = ticket
      order.push(ticket)
      const open =
        promised.size === 0 ? gpus : gpus.filter(({ uuid }) => (promised.get(uuid) ?? ticket) === ticket)
      if (ticket === last) leftForLast = { ...free, gpus: open.filter((one) => !awaited.has(one)) }
      if (ticket.gpus?.isPreparing) continue
      const chosen = ticket.gpus
        ? (chooseSparing(ticket.gpus, open, rivals) ?? chooseBackfill(ticket.gpus, open, awaited))
        : []
      if (chosen && findInsufficientResource(need, free) === undefined) ready.add(ticket)
      const kept = ready.has(ticket)
        ? chosen
        : promise
          ? open.filter(({ uuid }) => promised.has(uuid))
          : this.chooseIfDue(ticket, { ...supply, gpus: open })
      if (ticket.gpus && kept?.length) {
        const available = kept.filter(({ state }) => state !== 'leased')
        if (available.length > 0)
          heldGpus.set(
            ticket,
            available.map(({ uuid }) => uuid),
          )
        gpus = ready.has(ticket)
          ? withGpusTaken(gpus, kept, String(taskId), ticket.gpus.resources)
          : gpus.filter((one) => !available.includes(one))
        if (ready.has(ticket)) this.sortByShares(rivals, ready)
        for (const gpu of kept)
          if (ready.has(ticket)) awaited.delete(gpu)
          else if (!promise && !awaited.has(gpu)) awaited.set(gpu, this.findLatestStartMs(kept, supply))
      } else if (supply.fresh?.length && this.mayFitSoon(ticket, open, supply.fresh)) {
        paused.push(
          ...supply.fresh.filter((uuid) => open.some((one) => one.uuid === uuid && one.state !== 'leased')),
        )
        gpus = gpus.filter(({ uuid }) => !paused.includes(uuid))
      }
      if (ticket === last) break
      // No core stays idle while the task waits for a GPU.
      if ((chosen === undefined && !promise) || kept === undefined) continue
      heldBack.set(ticket, need)
      free = subtractAmounts(free, need)
    }
    return { order, ready, heldBack, heldGpus, paused, free, leftForLast }
  }

  /** The tasks to stop for a waiting one: none if it gets its GPUs anyway, or `undefined` if stopping those that it may would not help. */
  planStops(ticket: ReservationTicket, supply: MachineSupply): PreemptionPlan<ReservationTicket> | undefined {
    const { need, priority, gpus, promise, useless = [] } = ticket
    if (promise) return { victims: [], lossMs: 0, uuids: promise.uuids }
    const facts = new Map(Array.from(this.holders, (one) => [one, one.gpus && supply.describe?.(one)]))
    const ending = [...this.holders].filter((one) => facts.get(one)?.isEnding)
    const others = [...this.holders].filter((one) => !ending.includes(one))
    const unsavedMs = new Map(
      others.flatMap((one) => {
        const ms = one.priority < priority ? facts.get(one)?.unsavedMs : undefined
        return ms === undefined ? [] : [[one, ms] as const]
      }),
    )
    const soon = { ...releaseHolders(supply, ending, [...this.holders]), fresh: [] }
    const left = this.position(soon, ticket).leftForLast
    if (left === undefined || gpus === undefined) return undefined
    const usable = { ...left, gpus: left.gpus.filter(({ uuid }) => !useless.includes(uuid)) }
    return planPreemption({ need, resources: gpus.resources }, usable, others, unsavedMs)
  }

  /** @returns 0 if no limit says when the tasks on these GPUs end. */
  private findLatestStartMs(kept: readonly PlacementGpu[], { describe }: MachineSupply): number {
    const users = [...this.holders].filter(({ uuids }) => kept.some(({ uuid }) => uuids?.includes(uuid)))
    const latestMs = Math.max(0, ...users.map((one) => describe?.(one)?.leftMs ?? Number.POSITIVE_INFINITY))
    return Number.isFinite(latestMs) ? latestMs : 0
  }

  /** Whether a task with several GPUs would get a fresh one if the tasks that can end did so now. */
  private mayFitSoon(
    { gpus }: ReservationTicket,
    open: readonly PlacementGpu[],
    fresh: readonly string[],
  ): boolean {
    if (gpus === undefined || (gpus.resources.gpus ?? 0) < 2) return false
    const holders = [...this.holders]
    const ending = holders.filter((one) => !isEndless(one.gpus?.resources))
    const soon = releaseHolders({ ...ZERO_RESOURCES, gpus: open }, ending, holders).gpus
    const usable = soon.filter(({ uuid }) => fresh.includes(uuid))
    return (
      chooseGpusForTask(gpus.resources, soon) !== undefined &&
      chooseGpusForTask({ ...gpus.resources, gpus: 1 }, usable) !== undefined
    )
  }

  /** The order in which the tickets would get GPUs if all fitted and no task ended. */
  forecastGpuTurns(): readonly ReservationTicket[] {
    const next = this.sortByShares(
      this.waiting.filter(({ gpus }) => gpus),
      new Set(),
    )
    return this.sortByShares(next, new Set(), true)
  }

  /** The GPUs that a due ticket waits for. @returns `undefined` if it may still be overtaken. */
  private chooseIfDue(ticket: ReservationTicket, supply: MachineSupply): readonly PlacementGpu[] | undefined {
    // A server would keep its GPU, and so the others idle, for ever.
    const isEarlier = ({ turn, startTurn = 0, gpus }: ReservationTicket): boolean =>
      (turn < ticket.turn && startTurn < (ticket.overtakenTurn ?? LAST)) || isEndless(gpus?.resources)
    if (findInsufficientResource(ticket.need, subtractAmounts(supply, this.sumHeld(isEarlier))))
      return undefined
    if (ticket.gpus === undefined) return []
    if (ticket.gpus.drainsElsewhere) return undefined
    const holders = [...this.holders]
    const drained = releaseHolders(
      supply,
      holders.filter((one) => !isEarlier(one)),
      holders,
    ).gpus
    const { resources } = ticket.gpus
    const chosen = (chooseGpusForTask(resources, supply.gpus) ?? chooseGpusForTask(resources, drained))
      ?.devices
    return chosen && supply.gpus.filter(({ uuid }) => chosen.some((one) => one.uuid === uuid))
  }

  /** Sorts tickets with GPUs in place. Shares that use equally many take turns. @param countsAhead a share also uses the GPUs of its earlier tickets. */
  private sortByShares(
    tickets: ReservationTicket[],
    ready: ReadonlySet<ReservationTicket>,
    countsAhead = false,
  ): ReservationTicket[] {
    if (tickets.length < 2) return tickets
    const used = new Map<string | undefined, number>()
    for (const { gpus } of this.waiting)
      used.set(gpus?.share, Math.max(used.get(gpus?.share) ?? 0, gpus?.usedElsewhere ?? 0))
    for (const { gpus } of [...this.holders, ...ready])
      used.set(gpus?.share, (used.get(gpus?.share) ?? 0) + (gpus?.resources.gpus ?? 0))
    const called = tickets.filter(({ isCalled }) => isCalled)
    const keys = new Map(
      tickets.map((ticket) => {
        const isCalled = called.some((one) => one === ticket || isEqualAndEarlier(ticket, one))
        const { priority, turn, gpus: { share = '', rank = LAST, hasRun } = {} } = ticket
        const count = used.get(share) ?? 0
        if (countsAhead) used.set(share, count + (ticket.gpus?.resources.gpus ?? 0))
        const lastTurn = this.lastTurns.get(share) ?? 0
        return [ticket, [-priority, Number(!isCalled), count, lastTurn, rank, Number(!hasRun), turn]]
      }),
    )
    return tickets.sort((one, other) => compareKeys(keys.get(one), keys.get(other)))
  }

  private recordTurn(share: string): void {
    this.lastTurns.delete(share)
    this.lastTurns.set(share, this.turns)
    for (const old of [...this.lastTurns.keys()].slice(0, -LIMITS.rememberedSharesMax))
      this.lastTurns.delete(old)
  }

  private sumHeld(counts: (holder: ReservationTicket) => boolean): ResourceAmount {
    let sum = ZERO_RESOURCES
    for (const holder of this.holders) if (counts(holder)) sum = addAmounts(sum, holder.need)
    return sum
  }
}

/** An array makes its next member only when the last one is placed, so that must never stand behind it. */
const isEqualAndEarlier = (one: ReservationTicket, other: ReservationTicket): boolean =>
  one.submitter === other.submitter &&
  one.gpus?.share === other.gpus?.share &&
  one.priority === other.priority &&
  (one.gpus?.rank ?? LAST) < (other.gpus?.rank ?? 0) &&
  JSON.stringify(one.gpus?.resources) === JSON.stringify(other.gpus?.resources)

const compareKeys = (one: readonly number[] = [], other: readonly number[] = []): number =>
  one.reduce((order, key, at) => order || key - (other[at] ?? 0), 0)

/** GPUs among which are some that a due task waits with, and gets back before it needs them. */
function chooseBackfill(
  { resources, limitMs }: GpuRequest,
  open: readonly PlacementGpu[],
  awaited: ReadonlyMap<PlacementGpu, number>,
): readonly PlacementGpu[] | undefined {
  if (limitMs === undefined) return undefined
  const lent = [...awaited].flatMap(([gpu, startMs]) =>
    limitMs <= startMs && !open.includes(gpu) ? gpu : [],
  )
  return lent.length === 0 ? undefined : chooseGpusForTask(resources, [...open, ...lent])?.devices
}

/** The best GPUs for a task, unless a later one can use no others and there are enough for both. */
function chooseSparing(
  { resources }: GpuRequest,
  gpus: readonly PlacementGpu[],
  later: readonly ReservationTicket[],
): readonly PlacementGpu[] | undefined {
  const choose = (
    wanted: Resources = {},
    taken: readonly PlacementGpu[] = [],
  ): readonly PlacementGpu[] | undefined =>
    chooseGpusForTask(
      wanted,
      gpus.filter((one) => !taken.includes(one)),
    )?.devices
  const best = choose(resources)
  const next =
    best && later.find((one) => !one.gpus?.isPreparing && choose(one.gpus?.resources))?.gpus?.resources
  return next && !choose(next, best) ? (choose(resources, choose(next)) ?? best) : best
}
