/** Connects the network with the node: where it listens, and which peers it knows. */

import type { Facade } from '../http/index.ts'
import { MeshNetwork } from '../net/index.ts'
import type { NodeConfig } from './config/index.ts'
import type { Door, Listening } from './listening.ts'
import { GOODBYE_MS } from './mesh/expulsion-effects.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import type { OpenedNode } from './open-node.ts'

/** `Listening` opens its listeners when it has started. */
export function createNetwork({
  config,
  clock,
  random,
  logger,
  identity,
  book,
  isolation,
}: OpenedNode): MeshNetwork {
  return new MeshNetwork({
    privateKeySeed: identity.key.exportSeed(),
    scopeId: identity.scopeId,
    listen: [],
    announce: config.announce,
    isAdmitted: (peer) => !isolation.isCut() && book.isAdmitted(peer),
    logger,
    random: random.fork(),
    clock,
  })
}

/**
 * Tells the network every peer of the roster with its best known addresses, and the neighbours to which it should stay
 * connected.
 */
export function keepConnected(
  network: MeshNetwork,
  node: MeshNode,
  { book, identity, scheduler }: OpenedNode,
): void {
  network.setNeighbours([])
  const tell = (): void => {
    const others = book.list().filter(({ peer }) => peer !== identity.peerId)
    network.setPeers(others.map(({ peer }) => ({ peer, addresses: node.addresses.addressesOf(peer) })))
  }
  node.addresses.onChanged(tell)
  book.onGone(() => scheduler.after(GOODBYE_MS, () => network.enforceGate()))
  tell()
}

/** Ends or resumes all connections after the switch `mesh` was turned, or an absence has begun or ended. */
export async function followMeshSwitch(network: MeshNetwork, listening: Listening): Promise<void> {
  network.enforceGate()
  await listening.lookNow()
  network.dialAgain()
}

export function peerDoor(network: MeshNetwork, { peerPort }: NodeConfig): Door {
  const addressOf = (host: string): string => `/${host.includes(':') ? 'ip6' : 'ip4'}/${host}/tcp/${peerPort}`
  return {
    open: (host) => network.listen(addressOf(host)),
    close: (host) => network.leave(addressOf(host)),
  }
}

export function facadeDoor(facade: Facade, { facadePort, peerOn }: NodeConfig): Door {
  return {
    open: (host) => facade.listen({ host, port: facadePort, isLegacyOptional: peerOn.length > 0 }),
    close: (host) => facade.leave(host),
    isForThisMachineToo: true,
  }
}
