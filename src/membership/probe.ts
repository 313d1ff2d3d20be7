/** The state of a member's current or last probe. The object is reused, so that a probe allocates only its message. */
import type { BootMs } from '../base/index.ts'
import { Timer } from './agenda.ts'

export class Probe {
  readonly timer: Timer
  isUnderWay = false
  /** The sequence number of the ping; increases with each probe that this node sends. */
  number = 0
  sentAt = 0 as BootMs
  endsAt = 0 as BootMs
  /** The local health multiplier that was used to compute `endsAt`. */
  factor = 1
  /** Whether this is the regular round-robin probe of its period. */
  isInTurn = false
  /** This process stalled during the probe, so the round-trip time says nothing about the member. */
  isPostponed = false
  /** Indirect probes have already been requested. */
  isIndirect = false
  /** True if the member had closed its connection when the probe began. The probe then uses the shorter `closedProbeMs`. */
  isHurried = false
  /** True if the ping informed the member that it is considered suspect or dead. Its ack should then refute that. */
  isAccusing = false
  /** `nacksDue`: how many helpers of the indirect probe are expected to reply in time. `nacks`: how many have reported no answer. */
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
