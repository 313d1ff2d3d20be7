/** Reports in this node's record whether its boot clock is reliable enough for leases (ADR 0090). */

import { type Clock, LIMITS, type Logger, type PeerId } from '../../base/index.ts'
import {
  ClockFaultDetector,
  type ClockSample,
  hasUnreliableClock,
  type NodeRecord,
} from '../../membership/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { Transport } from '../transport/ports.ts'
import type { MemberRegistry } from './member-registry.ts'
import type { MembershipDriver } from './membership-driver.ts'

interface OwnClockInit {
  readonly config: Pick<NodeConfig, 'leaseClock' | 'driftRatio'>
  readonly transport: Pick<Transport, 'onPeer' | 'isConnected'>
  readonly registry: Pick<MemberRegistry, 'isAdmin'>
  readonly clock: Clock
  readonly logger: Logger
}

/** Parts of the node that are created later. */
interface OwnClockParts {
  readonly membership: Pick<MembershipDriver, 'member'>
}

export class BootClockMonitor {
  private readonly init: OwnClockInit
  private readonly node: OwnClockParts
  private readonly check: ClockFaultDetector

  constructor(init: OwnClockInit, node: OwnClockParts) {
    this.init = init
    this.node = node
    this.check = new ClockFaultDetector(init.config.driftRatio)
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') this.check.lose(peer)
    })
  }

  readonly take = (peer: PeerId, sample: ClockSample): void => {
    if (this.init.config.leaseClock !== 'auto') return
    const before = this.doubt
    this.check.take(peer, sample, this.isWitness)
    const fault = this.doubt
    if (fault !== before)
      this.init.logger.warn({ fault }, 'the boot clock of this machine disagrees with those of the others')
  }

  /** The drift margin that this node adds when it waits for a worker's lease to expire. */
  get driftRatio(): number {
    return this.doubt === 'ahead' ? LIMITS.driftRatioMax : this.init.config.driftRatio
  }

  recordFields(): Pick<NodeRecord, 'unreliable_clock'> {
    const { doubt } = this
    return doubt === undefined ? {} : { unreliable_clock: doubt }
  }

  private get doubt(): string | undefined {
    const { config, clock } = this.init
    if (config.leaseClock === 'auto') return this.check.faultAt(clock.now())
    return config.leaseClock === 'reliable' ? undefined : config.leaseClock
  }

  /** Whether to use the peer as a clock reference. Only admins qualify, so a less privileged machine cannot stop this node from getting tasks. */
  private readonly isWitness = (peer: PeerId): boolean => {
    const { transport, registry } = this.init
    const { record } = this.node.membership.member(peer) ?? {}
    return transport.isConnected(peer) && registry.isAdmin(peer) && !hasUnreliableClock(record)
  }
}
