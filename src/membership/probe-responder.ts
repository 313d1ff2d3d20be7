/**
 * Probes other members for neighbours, and answers pings.
 *
 * The asking node always gets an answer: `relayed` when the member answered, `nack` when it did not within the given
 * time. A nack shows that *this* node is healthy and reachable (Lifeguard §IV.A). A member that answers a ping on
 * behalf of another node says whether it had heard that node's own ping, which shows the broken direction.
 */
import { LIMITS } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { Member } from './member.ts'
import type { Prober } from './prober.ts'
import type { Ack, Ping, PingReq } from './stream-messages.ts'
import type { MembershipTable } from './table.ts'

interface Relay {
  readonly asker: Member
  /** The number of the asking node's probe. */
  readonly number: number
  readonly target: Member
  readonly timer: Timer
}

export class ProbeResponder {
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly prober: Prober
  /** Keyed by the sequence number of this node's ping. */
  private readonly underWay = new Map<number, Relay>()

  constructor(context: MembershipContext, table: MembershipTable, prober: Prober) {
    this.context = context
    this.table = table
    this.prober = prober
  }

  /** Answers `ping`. If the ping carried an accusation, the caller has already raised this node's incarnation. */
  answer(from: Member, { number, onBehalfOf }: Ping): void {
    const asker = onBehalfOf === undefined ? undefined : this.table.find(onBehalfOf.peer)
    if (onBehalfOf === undefined) from.lastPing = number
    this.context.send(from.peer, {
      type: 'ack',
      number,
      incarnation: this.table.self.incarnation,
      ...(onBehalfOf === undefined ? {} : { heardDirectly: (asker?.lastPing ?? 0) >= onBehalfOf.number }),
    })
  }

  ask(asker: Member, { number, target: peer, accused, patienceMs: timeoutMs }: PingReq): void {
    const target = this.table.other(peer)
    if (target === undefined || target === this.table.self) return
    if (this.underWay.size >= LIMITS.relaysMax) {
      this.nack(asker, number)
      return
    }
    const own = this.prober.newNumber()
    const timer = new Timer(() => {
      this.underWay.delete(own)
      this.nack(asker, number)
    })
    this.underWay.set(own, { asker, number, target, timer })
    this.context.after(timer, timeoutMs)
    const ping: Ping = {
      type: 'ping',
      number: own,
      incarnation: this.table.self.incarnation,
      ...(accused === undefined ? {} : { accused }),
      onBehalfOf: { peer: asker.peer, number },
    }
    this.context.send(peer, ping, timeoutMs)
  }

  /** Forwards the target's ack to the node that requested the indirect probe. */
  acked(from: Member, { number, incarnation, heardDirectly }: Ack): void {
    const relay = this.underWay.get(number)
    if (relay === undefined || relay.target !== from) return
    this.underWay.delete(number)
    this.context.timers.cancel(relay.timer)
    this.context.send(relay.asker.peer, {
      type: 'relayed',
      number: relay.number,
      incarnation,
      heardDirectly: heardDirectly ?? false,
    })
  }

  /** Drops all indirect probes that run on behalf of other nodes. Called after a suspend, by which time the requesters have timed out. */
  clear(): void {
    for (const { timer } of this.underWay.values()) this.context.timers.cancel(timer)
    this.underWay.clear()
  }

  private nack(asker: Member, number: number): void {
    this.context.send(asker.peer, { type: 'nack', number })
  }
}
