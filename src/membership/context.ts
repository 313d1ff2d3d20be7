/**
 * The context that all parts of this core share: this node's id, the options, time, randomness, the timers, local health, and the list
 * of effects.
 */

import type { BootMs, PeerId, Random } from '../base/index.ts'
import { type Timer, TimerHeap } from './agenda.ts'
import type { MembershipEffect } from './events.ts'
import { LocalHealth } from './local-health.ts'
import type { Member } from './member.ts'
import type { MembershipOptions } from './options.ts'
import type { StreamMessage } from './stream-messages.ts'

export interface MembershipContextInit {
  readonly self: PeerId
  readonly options: MembershipOptions
  /** The options for members whose round-trip time is longer than on a LAN. Defaults to `options`. */
  readonly farOptions?: MembershipOptions | undefined
  readonly random: Random
  readonly now: BootMs
}

const NOTHING: readonly MembershipEffect[] = []

export class MembershipContext {
  readonly self: PeerId
  readonly options: MembershipOptions
  private readonly farOptions: MembershipOptions
  readonly random: Random
  readonly timers = new TimerHeap()
  readonly health: LocalHealth
  readonly ignored = { stranger: 0, stale: 0, foreignRecord: 0, own: 0 }
  now: BootMs
  /** When this process last resumed after a long pause (sleep, SIGSTOP); initially, when it started. */
  resumedAt: BootMs
  private effects: MembershipEffect[] = []

  constructor({ self, options, farOptions = options, random, now }: MembershipContextInit) {
    this.self = self
    this.options = options
    this.farOptions = farOptions
    this.random = random
    this.now = now
    this.resumedAt = now
    this.health = new LocalHealth(options)
  }

  /** The probe and suspicion timeouts for a member: `farOptions` if the member is distant or busy. */
  timeoutsFor({ isFar, busyUntil }: Pick<Member, 'isFar' | 'busyUntil'>): MembershipOptions {
    return this.optionsFor(isFar || this.now < (busyUntil ?? 0))
  }

  optionsFor(isFar: boolean): MembershipOptions {
    return isFar ? this.farOptions : this.options
  }

  emit(effect: MembershipEffect): void {
    this.effects.push(effect)
  }

  /** Sends on the stream to `peer`. Without `dialTimeoutMs`, a peer that is not connected is not dialled. */
  send(peer: PeerId, message: StreamMessage, dialTimeoutMs = 0): void {
    this.emit({ type: 'send', peer, message, patienceMs: dialTimeoutMs })
  }

  /** Returns the effects since the last call. */
  takeEffects(): readonly MembershipEffect[] {
    if (this.effects.length === 0) return NOTHING
    const { effects } = this
    this.effects = []
    return effects
  }

  /** Sets `timer` to `ms` from now. */
  after(timer: Timer, ms: number): void {
    this.timers.set(timer, (this.now + ms) as BootMs)
  }
}
