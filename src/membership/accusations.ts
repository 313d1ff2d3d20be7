/**
 * Batches this node's accusations for `accusationBatchMs` into one message: when a network switch fails, 30 neighbours vanish within a
 * second. The first accusation is sent immediately. An accusation that was refuted in the meantime is dropped.
 */
import { type BootMs, bootMs, type Incarnation, LIMITS } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { Context } from './context.ts'
import type { FailureEvidence } from './gossip.ts'
import type { Member } from './member.ts'

interface Accusation {
  readonly incarnation: Incarnation
  readonly what: FailureEvidence | 'dead'
}

export class AccusationBatcher {
  private readonly context: Context
  /** One accusation per member: `dead` replaces a suspicion. */
  private waiting = new Map<Member, Accusation>()
  /** This timer only wakes the core, because `flush` runs at the end of each call anyway. */
  private readonly timer = new Timer(() => undefined)
  private nextAt: BootMs = bootMs(0)

  constructor(context: Context) {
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
