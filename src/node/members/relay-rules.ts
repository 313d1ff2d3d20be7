/** Decides who may use a relay, and who may be one (ADR 0149). Both ends and the relay apply these rules, each with its own setting. */

import type { PeerId } from '../../base/index.ts'
import type { RelayRules } from '../../net/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { MemberRegistry } from './member-registry.ts'
import type { MembershipDriver } from './membership-driver.ts'
import type { OrdersDriver } from './orders-driver.ts'

interface RelayRulesInit {
  readonly config: Pick<NodeConfig, 'relay'>
  readonly transport: { readonly self: PeerId }
  readonly registry: Pick<MemberRegistry, 'isAdmin' | 'isAdmitted'>
}

interface RelayParts {
  readonly membership: Pick<MembershipDriver, 'member' | 'members'>
  readonly orders: Pick<OrdersDriver, 'adminState'>
  isGuest(peer: PeerId): boolean
}

export class MeshRelayRules implements RelayRules {
  private readonly init: RelayRulesInit
  private readonly node: RelayParts

  constructor(init: RelayRulesInit, node: RelayParts) {
    this.init = init
    this.node = node
  }

  /** Nobody can relay to a machine that is off, so only one that others hear is tried. */
  listRelays(peer: PeerId): readonly PeerId[] {
    const { membership } = this.node
    const status = membership.member(peer)?.status
    const isHeard = status === 'alive' || status === 'suspect'
    if (!isHeard || !this.mayOpen(this.init.transport.self)) return []
    return membership
      .members()
      .filter(
        (one) => !one.self && one.peer !== peer && one.status === 'alive' && this.mayUse(one.peer, peer),
      )
      .sort((one, other) => (one.rttLeastMs ?? 0) - (other.rttLeastMs ?? 0))
      .map((one) => one.peer)
  }

  mayUse(relay: PeerId, peer: PeerId): boolean {
    const { self } = this.init.transport
    return this.isRelay(relay) && this.isEnd(peer) && (this.mayOpen(self) || this.mayOpen(peer))
  }

  mayForward(from: PeerId, to: PeerId): boolean {
    return this.isRelay(this.init.transport.self) && this.isEnd(from) && this.isEnd(to) && this.mayOpen(from)
  }

  /** An access rule that keeps a machine from the others may be meant. */
  private mayOpen(peer: PeerId): boolean {
    const { config, registry } = this.init
    return config.relay === 'members' || (config.relay === 'admins' && registry.isAdmin(peer))
  }

  private isEnd(peer: PeerId): boolean {
    return this.init.registry.isAdmitted(peer) && !this.node.isGuest(peer)
  }

  private isRelay(peer: PeerId): boolean {
    const { record } = this.node.membership.member(peer) ?? {}
    const { isQuarantined, isRetired } = this.node.orders.adminState(peer)
    const staysOn = record?.laptop !== true && record?.on_battery !== true
    return this.init.registry.isAdmin(peer) && record !== undefined && staysOn && !isQuarantined && !isRetired
  }
}
