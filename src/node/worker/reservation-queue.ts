/**
 * Tracks which tasks hold this machine's GPUs, cores and memory, and which wait for them. It does no I/O.
 *
 * Tasks queue by priority and then by arrival. Those with GPUs swap places among themselves, so that the share with the fewest GPUs comes
 * first (ADR 0125). While a waiting task is blocked by tasks that came before it, smaller tasks may overtake it (backfilling), so that
 * nothing stays idle beside a task that runs for days. Once only later tasks block it, it is *due*, and freed resources are held back for
 * it. A task therefore waits for at most one generation of smaller tasks (ADR 0082).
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

interface GpuRequest {
  readonly resources: Resources
  readonly share: string
  /** The GPUs that the share uses on other machines. */
  readonly usedElsewhere?: number
  /** Orders the tasks of one share, the lowest first. */
  readonly rank?: number
  /** No GPU stays idle for it here, because another machine holds some back. */
  readonly drainsElsewhere?: boolean | undefined
  /** It keeps its place, but cannot start yet. */
  readonly isPreparing?: boolean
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
}

/** The machine's total for all reservations, and its GPUs as they are now. */
export interface MachineSupply extends ResourceAmount {
  readonly gpus: readonly PlacementGpu[]
}

export interface LinePosition {
  readonly order: readonly ReservationTicket[]
  /** The tickets whose resources are available. */
  readonly ready: ReadonlySet<ReservationTicket>
  /** The resources set aside for each waiting ticket that is ready or may no longer be overtaken. Later tickets cannot use them. */
  readonly heldBack: ReadonlyMap<ReservationTicket, ResourceAmount>
  readonly heldGpus: ReadonlyMap<ReservationTicket, readonly string[]>
  /** The resources left for a task at the end of the queue. */
  readonly free: ResourceAmount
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
    const { turn = ++this.turns, overtakenTurn, isCalled } = before ?? {}
    const gpus = request.gpus && { ...before?.gpus, isPreparing: false, ...request.gpus }
    const ticket = { ...request, gpus, turn, overtakenTurn, isCalled }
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
    const rivals = this.sortByShares(
      this.waiting.filter((one) => one.gpus),
      ready,
    )
    for (const place of this.waiting) {
      const ticket = (place.gpus && rivals.shift()) ?? place
      const { need, taskId } = ticket
      order.push(ticket)
      if (ticket.gpus?.isPreparing) continue
      const chosen = ticket.gpus ? chooseSparing(ticket.gpus, gpus, rivals) : []
      if (chosen && findInsufficientResource(need, free) === undefined) ready.add(ticket)
      const kept = ready.has(ticket) ? chosen : this.chooseIfDue(ticket, { ...supply, gpus })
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
      }
      if (ticket === last) break
      // No core stays idle while the task waits for a GPU.
      if (chosen === undefined || kept === undefined) continue
      heldBack.set(ticket, need)
      free = subtractAmounts(free, need)
    }
    return { order, ready, heldBack, heldGpus, free }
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
    const drained = supply.gpus.map((gpu): PlacementGpu => {
      const users = [...this.holders].filter(({ uuids }) => uuids?.includes(gpu.uuid))
      const endsSoon = users.length > 0 && !users.some(isEarlier) && gpu.reason !== 'gpu_serving'
      return endsSoon ? { ...gpu, state: 'free', freeMib: gpu.memoryMib } : gpu
    })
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
        const { priority, turn, gpus: { share = '', rank = LAST } = {} } = ticket
        const count = used.get(share) ?? 0
        if (countsAhead) used.set(share, count + (ticket.gpus?.resources.gpus ?? 0))
        return [ticket, [-priority, Number(!isCalled), count, this.lastTurns.get(share) ?? 0, rank, turn]]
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
