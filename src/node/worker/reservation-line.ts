/**
 * Tracks which tasks hold this machine's cores and memory, and which wait for them. It does no I/O.
 *
 * Tasks queue by priority and then by arrival. A task that does not fit may be overtaken while earlier tasks block it, so that nothing
 * stays idle beside a task that runs for days. Once only later tasks block it, it is *due*: freed resources are held back for it. So it
 * waits for at most one generation of smaller tasks (ADR 0082).
 */

import { type Amount, lackOf, minus, NO_AMOUNT, type PeerId, plus } from '../../base/index.ts'

interface Request {
  readonly submitter: PeerId
  readonly taskId: number
  readonly need: Amount
  readonly priority: number
}

/** A queued request. `turn` is its arrival sequence number. */
export interface Ticket extends Request {
  readonly turn: number
}

interface LinePosition {
  /** The tickets whose resources are available. */
  readonly ready: ReadonlySet<Ticket>
  /** The resources that ready and due tickets withhold from later tickets. */
  readonly heldBack: ReadonlyMap<Ticket, Amount>
  /** The resources left for a task at the end of the queue. */
  readonly free: Amount
}

export class ReservationLine {
  private waiting: Ticket[] = []
  private readonly holders = new Set<Ticket>()
  private turns = 0

  get held(): ReadonlySet<Ticket> {
    return this.holders
  }

  get tickets(): readonly Ticket[] {
    return this.waiting
  }

  /** Enqueues a request. A task that is already queued keeps its sequence number. */
  join(request: Request): Ticket {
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
  leave(ticket: Ticket): void {
    if (!this.holders.delete(ticket)) this.waiting = this.waiting.filter((one) => one !== ticket)
  }

  /** @param available the machine's total for all reservations. @returns the lacking resource, if the ticket is not ready. */
  take(ticket: Ticket, available: Amount): 'cores' | 'memory' | undefined {
    const { ready, free } = this.position(available, ticket)
    this.leave(ticket)
    if (!ready.has(ticket)) return lackOf(ticket.need, free) ?? 'cores'
    this.holders.add(ticket)
    return undefined
  }

  /** @param last stop evaluating the queue at this ticket. */
  position(available: Amount, last?: Ticket): LinePosition {
    const ready = new Set<Ticket>()
    const heldBack = new Map<Ticket, Amount>()
    let free = minus(available, this.heldBefore(Number.POSITIVE_INFINITY))
    for (const ticket of this.waiting) {
      const { need, turn } = ticket
      if (lackOf(need, free) === undefined) ready.add(ticket)
      if (ticket === last) break
      if (!ready.has(ticket) && lackOf(need, minus(available, this.heldBefore(turn))) !== undefined) continue
      heldBack.set(ticket, need)
      free = minus(free, need)
    }
    return { ready, heldBack, free }
  }

  private heldBefore(turn: number): Amount {
    let sum = NO_AMOUNT
    for (const holder of this.holders) if (holder.turn < turn) sum = plus(sum, holder.need)
    return sum
  }
}
