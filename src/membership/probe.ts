/**
 * The present or last probe of one member. It is kept with the member's row, so that a probe allocates nothing but its
 * message.
 */
import type { BootMs } from '../base/index.ts'
import { Timer } from './agenda.ts'

export class Probe {
  readonly timer: Timer
  isUnderWay = false
  /** The sequence number of the ping; increases with each probe that this node sends. */
  number = 0
  sentAt = 0 as BootMs
  endsAt = 0 as BootMs
  /** The factor of local health with which `endsAt` was set. */
  factor = 1
  /** Whether this is the regular round-robin probe of its period. */
  isInTurn = false
  /** This process stalled during the probe, so the round-trip time says nothing about the member. */
  isPostponed = false
  /** Indirect probes have already been requested. */
  isIndirect = false
  /** The member had closed its connection when the probe began, so redialling must succeed soon. */
  isHurried = false
  /** The ping carried an accusation, which the member's ack should refute. */
  isAccusing = false
  /** `nacksDue`: the nodes that were asked to probe and can reply in time. `nacks`: those that reported no answer. */
  nacksDue = 0
  nacks = 0
  /** Set if the member answered an indirect probe. `true` if it had also received this node's direct ping. */
  relayed: boolean | undefined
  /** Consecutive probes that were answered only indirectly. */
  faults = 0

  constructor(fire: () => void) {
    this.timer = new Timer(fire)
  }
}
