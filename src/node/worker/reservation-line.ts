/**
 * Tracks which tasks hold this machine's cores and memory, and which wait for them. It does no I/O.
 *
 * Tasks queue by priority and then by arrival. While a waiting task is blocked by tasks that arrived before it, smaller tasks may
 * overtake it (backfilling), so that no cores stay idle beside a task that runs for days. Once only later arrivals block the task,
 * it is *due*, and freed resources are held back for it. A task therefore waits for at most one generation of smaller tasks (ADR
 * 0082).
 */

import {
  addAmounts,
  findInsufficientResource,
  type PeerId,
  type ResourceAmount,
  subtractAmounts,
  ZERO_RESOURCES,
} from '../../base/index.ts'

interface Request {
  readonly submitter: PeerId
  readonly taskId: number
  readonly need: ResourceAmount
  readonly priority: number
}

/** A queued request. `turn` is its arrival sequence number. */
export interface ReservationTicket extends Request {
  readonly turn: number
}

interface LinePosition {
  /** The tickets whose resources are available. */
  readonly ready: ReadonlySet<ReservationTicket>
  /** The resources set aside for each waiting ticket that is ready or may no longer be overtaken. Later tickets cannot use them. */
  readonly heldBack: ReadonlyMap<ReservationTicket, ResourceAmount>
  /** The resources left for a task at the end of the queue. */
  readonly free: ResourceAmount
}

export class ReservationQueue {
  private waiting: ReservationTicket[] = []
  private readonly holders = new Set<ReservationTicket>()
  private turns = 0

  get held(): ReadonlySet<ReservationTicket> {
    return this.holders
  }

  get tickets(): readonly ReservationTicket[] {
    return this.waiting
  }

  /** Enqueues a request. A task that is already queued keeps its sequence number. */
  join(request: Request): ReservationTicket {
    const { submitter, taskId, priority } = request
    const before = this.waiting.find((one) => one.taskId === taskId && one.submitter === submitter)
    if (before !== undefined) this.leave(before)
    const ticket = { ...request, turn: before?.turn ?? ++this.turns }
    const ahead = this.waiting.findLastIndex((one) =>
      one.priority === priority ? one.turn < ticket.turn : one.priority > priority,
    )
    this.waiting.splice(ahead + 1, 0, ticket)
    return ticket
  }

  /** Removes a waiting ticket from the queue, or releases the resources that a ticket holds. */
  leave(ticket: ReservationTicket): void {
    if (!this.holders.delete(ticket)) this.waiting = this.waiting.filter((one) => one !== ticket)
  }

  /**
   * Dequeues the ticket and grants its resources if it is ready.
   * @param available the machine's total for all reservations.
   * @returns the resource that is short, or `undefined` on success.
   */
  take(ticket: ReservationTicket, available: ResourceAmount): 'cores' | 'memory' | undefined {
    const { ready, free } = this.position(available, ticket)
    this.leave(ticket)
    if (!ready.has(ticket)) return findInsufficientResource(ticket.need, free) ?? 'cores'
    this.holders.add(ticket)
    return undefined
  }

  /** Computes which waiting tickets are ready and how much stays free. @param last stop evaluating the queue at this ticket. */
  position(available: ResourceAmount, last?: ReservationTicket): LinePosition {
    const ready = new Set<ReservationTicket>()
    const heldBack = new Map<ReservationTicket, ResourceAmount>()
    let free = subtractAmounts(available, this.heldBefore(Number.POSITIVE_INFINITY))
    for (const ticket of this.waiting) {
      const { need, turn } = ticket
      if (findInsufficientResource(need, free) === undefined) ready.add(ticket)
      if (ticket === last) break
      if (
        !ready.has(ticket) &&
        findInsufficientResource(need, subtractAmounts(available, this.heldBefore(turn))) !== undefined
      )
        continue
      heldBack.set(ticket, need)
      free = subtractAmounts(free, need)
    }
    return { ready, heldBack, free }
  }

  /** Holds the resources of a command that already runs, whether or not they fit. */
  hold(request: Request): ReservationTicket {
    const ticket = { ...request, turn: 0 }
    this.holders.add(ticket)
    return ticket
  }

  private heldBefore(turn: number): ResourceAmount {
    let sum = ZERO_RESOURCES
    for (const holder of this.holders) if (holder.turn < turn) sum = addAmounts(sum, holder.need)
    return sum
  }
}
