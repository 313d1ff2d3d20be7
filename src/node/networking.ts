/** Connects the network with the node: where it listens, and which peers it knows. */

import type { Facade } from '../http/index.ts'
import { formatTcpMultiaddr, MeshNetwork } from '../net/index.ts'
import type { NodeConfig } from './config/index.ts'
import type { NodeFeature } from './host.ts'
import type { AddressListener, ListenerManager } from './listening.ts'
import { PeerAddressDiscovery } from './members/address-discovery.ts'
import { LEAVE_GRACE_MS } from './mesh/expulsion-effects.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import type { OpenNodeResources } from './open-node.ts'

/** The network starts without listeners; they are opened later (see `listening.ts`). */
export function createNetwork(opened: OpenNodeResources, features: readonly NodeFeature[]): MeshNetwork {
  const { config, clock, random, logger, identity, registry, isolation } = opened
  return new MeshNetwork({
    privateKeySeed: identity.key.exportSeed(),
    scopeId: identity.scopeId,
    listen: [],
    announce: config.announce,
    proxy: config.proxy,
    isAdmitted: (peer) => !isolation.isCut() && registry.isAdmitted(peer),
    guessVersion: features.find(({ guessVersion }) => guessVersion)?.guessVersion,
    logger,
    random: random.fork(),
    clock,
  })
}

/** Keeps the network updated with the roster's peers and their candidate addresses. @returns the address search, and a function that forces an update. */
export function trackPeerAddresses(
  network: MeshNetwork,
  { addresses }: MeshNode,
  opened: OpenNodeResources,
): { readonly search: PeerAddressDiscovery; readonly updatePeers: () => void } {
  const { registry, identity, scheduler } = opened
  network.setNeighbours([])
  const updatePeers = (): void => {
    const others = registry.list().filter(({ peer }) => peer !== identity.peerId)
    network.setPeers(others.map(({ peer }) => ({ peer, addresses: search.addressesOf(peer) })))
  }
  const search = new PeerAddressDiscovery({ ...opened, network, addresses, onChanged: updatePeers })
  addresses.onChanged(updatePeers)
  registry.onGone(() => scheduler.after(LEAVE_GRACE_MS, () => network.enforceGate()))
  updatePeers()
  return { search, updatePeers }
}

/** Closes or resumes all connections after the `mesh` switch is toggled, or an absence begins or ends. */
export async function applyMeshSwitch(network: MeshNetwork, listening: ListenerManager): Promise<void> {
  network.enforceGate()
  await listening.pollNow()
  network.dialAgain()
}

export function createPeerListener(network: MeshNetwork, { peerPort }: NodeConfig): AddressListener {
  const addressOf = (host: string): string => formatTcpMultiaddr(host, peerPort)
  return {
    open: (host) => network.listen(addressOf(host)),
    close: (host) => network.leave(addressOf(host)),
    isForPeers: true,
  }
}

export function createFacadeListener(facade: Facade, config: NodeConfig): AddressListener {
  return {
    open: (host) =>
      facade.listen({ host, port: config.facadePort, isLegacyOptional: config.peerOn.length > 0 }),
    close: (host) => facade.leave(host),
    isForThisMachineToo: true,
  }
}
