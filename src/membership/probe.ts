/**
 * The present or last probe of one member. It is kept with the member's row, so that a probe allocates nothing but its
 * message.
 */
import type { BootMs } from '../base/index.ts'
import { Timer } from './agenda.ts'

export class Probe {
  readonly timer: Timer
  isUnderWay = false
  /** The number of its ping; rises with each probe of this node. */
  number = 0
  sentAt = 0 as BootMs
  endsAt = 0 as BootMs
  /** The factor of local health with which `endsAt` was set. */
  factor = 1
  /** It is the regular probe of its period. */
  isInTurn = false
  /** This process stood still meanwhile, so the time until the answer says nothing about the member. */
  isPostponed = false
  /** Other nodes have already been asked. */
  isIndirect = false
  /** The member had closed its connection when the probe began, so redialling must succeed soon. */
  isHurried = false
  /** The ping told the member of an accusation, so its answer should have refuted it. */
  isAccusing = false
  /** The number of other nodes that were asked and can answer in time, and of those that reported no answer. */
  nacksDue = 0
  nacks = 0
  /** The member answered another node. `true`: it had also heard this node's ping. */
  relayed: boolean | undefined
  /** Consecutive probes that only other nodes got an answer to. */
  faults = 0

  constructor(fire: () => void) {
    this.timer = new Timer(fire)
  }
}
