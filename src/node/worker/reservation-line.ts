/**
 * The cores and memory of this machine: who holds them, and who waits for them. It decides from its arguments alone.
 *
 * Tasks stand in one line, by priority and then by arrival. A task that does not fit is overtaken as long as tasks that came before
 * it are in its way, so that nothing stays idle beside a task that runs for days. Once only later ones are in its way, it is *due*:
 * what becomes free is held back for it. So it waits for at most one generation of smaller tasks (ADR 0082).
 */

import { type Amount, lackOf, minus, NO_AMOUNT, type PeerId, plus } from '../../base/index.ts'

interface Request {
  readonly submitter: PeerId
  readonly taskId: number
  readonly need: Amount
  readonly priority: number
}

/** A request with its number of arrival. */
export interface Ticket extends Request {
  readonly turn: number
}

interface LinePosition {
  /** The tickets that may take their need now. */
  readonly ready: ReadonlySet<Ticket>
  /** The amounts that these and the due tickets keep from later ones. */
  readonly heldBack: ReadonlyMap<Ticket, Amount>
  /** The amount that is left for a task at the end of the line. */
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

  /** A task that stands in line already keeps its turn. */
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

  /** Ends the wait of a ticket, or gives back what it holds. */
  leave(ticket: Ticket): void {
    if (!this.holders.delete(ticket)) this.waiting = this.waiting.filter((one) => one !== ticket)
  }

  /** @param available what the machine has for all reservations together. @returns what is lacking, if the ticket is not ready. */
  take(ticket: Ticket, available: Amount): 'cores' | 'memory' | undefined {
    const { ready, free } = this.position(available, ticket)
    this.leave(ticket)
    if (!ready.has(ticket)) return lackOf(ticket.need, free) ?? 'cores'
    this.holders.add(ticket)
    return undefined
  }

  /** @param last the line is followed up to this ticket. */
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
