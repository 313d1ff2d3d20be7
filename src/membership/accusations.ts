/**
 * Batches this node's accusations (reports that a member is suspect or dead) for `accusationBatchMs`, because a failed network switch can
 * take out 30 neighbours within a second. The first is sent immediately, and those refuted while waiting are dropped.
 */
import { type BootMs, bootMs, type Incarnation, LIMITS } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { FailureEvidence } from './gossip.ts'
import type { Member } from './member.ts'

interface Accusation {
  readonly incarnation: Incarnation
  readonly what: FailureEvidence | 'dead'
}

export class AccusationBatcher {
  private readonly context: MembershipContext
  /** The reports waiting to be published, at most one per member. A `dead` report replaces a suspicion. */
  private waiting = new Map<Member, Accusation>()
  /** The callback is empty: the timer only has to trigger a tick, and every tick ends by calling `flush`. */
  private readonly timer = new Timer(() => undefined)
  private nextAt: BootMs = bootMs(0)

  constructor(context: MembershipContext) {
    this.context = context
  }

  add(member: Member, what: FailureEvidence | 'dead'): void {
    this.waiting.set(member, { incarnation: member.incarnation, what })
  }

  /** Publishes the waiting accusations, at most once per `accusationBatchMs`. */
  flush(): void {
    if (this.waiting.size === 0) return
    const { now, timers, options } = this.context
    if (now < this.nextAt) {
      if (!this.timer.isSet) timers.set(this.timer, this.nextAt)
      return
    }
    this.nextAt = bootMs(now + options.accusationBatchMs)
    const waiting = [...this.waiting].filter(
      ([member, { incarnation }]) => member.incarnation === incarnation,
    )
    this.waiting = new Map()
    const suspects = waiting.flatMap(([{ peer, status }, { incarnation, what: evidence }]) =>
      evidence === 'dead' || status !== 'suspect' ? [] : [{ peer, incarnation, evidence }],
    )
    const dead = waiting.flatMap(([{ peer, status }, { incarnation, what }]) =>
      what === 'dead' && status === 'dead' ? [{ peer, incarnation }] : [],
    )
    for (const members of chunks(suspects))
      this.context.emit({ type: 'publish', message: { type: 'suspect', members } })
    for (const members of chunks(dead))
      this.context.emit({ type: 'publish', message: { type: 'dead', members } })
  }
}

function chunks<Item>(items: readonly Item[]): (readonly Item[])[] {
  const parts: (readonly Item[])[] = []
  for (let at = 0; at < items.length; at += LIMITS.accusationsMax)
    parts.push(items.slice(at, at + LIMITS.accusationsMax))
  return parts
}
