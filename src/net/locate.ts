/** Asks the connected peers for the addresses of another peer (Kad-DHT). */
import type { Libp2p } from '@libp2p/interface'
import { type KadDHT, type KadDHTComponents, type KadDHTInit, kadDHT } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import type { PeerId } from '../base/index.ts'

/** The Kad-DHT internals that send background queries. They are patched, because no option turns them off. */
interface Upkeep {
  readonly querySelf: { start(): void }
  readonly routingTableRefresh: { afterStart(): void }
  readonly queryManager: { initialQuerySelfHasRun: unknown }
}

type Host = Libp2p<{ kad: KadDHT }>

/**
 * Creates a Kad-DHT without background queries. By default it refreshes its routing table at startup and every five minutes; each query
 * asks up to twenty peers, and each of those reads twenty peer records. That costs nearly half the CPU time of a growing mesh, and
 * connected peers are added to the table anyway.
 */
export const createOnDemandKadDht =
  (init: KadDHTInit) =>
  (components: KadDHTComponents): KadDHT => {
    const kad = kadDHT(init)(components)
    const { querySelf, routingTableRefresh, queryManager } = kad as unknown as Upkeep
    // Stop queries from waiting for the initial self-query, which never runs. `allowQueryWithZeroPeers` would do that too, but then a
    // query right after the first connection finds an empty routing table and returns nothing.
    queryManager.initialQuerySelfHasRun = undefined
    querySelf.start = () => undefined
    routingTableRefresh.afterStart = () => undefined
    return kad
  }

/**
 * Returns the addresses that other peers know of `peer`, as multiaddrs, or an empty list. They may be wrong; Noise
 * proves the identity of the peer that answers.
 *
 * The node's own peer store is not used, because the addresses in it have just failed. The search ends with the first
 * new address, at the end of the query, or with the signal.
 */
export async function lookUpPeerAddresses(host: Host, peer: PeerId, signal: AbortSignal): Promise<string[]> {
  if (host.getPeers().length === 0) return []
  const id = peerIdFromString(peer)
  const known = await storedAddresses(host, peer)
  const found = new Set<string>()
  try {
    for await (const event of host.services.kad.findPeer(id, { useCache: false, signal })) {
      if (event.name !== 'FINAL_PEER') continue
      for (const address of event.peer.multiaddrs) found.add(address.toString())
      if ([...found].some((address) => !known.has(address))) break
    }
  } catch {
    // The peer was not found, or time ran out. The addresses found so far are returned.
  }
  return [...found]
}

async function storedAddresses(host: Host, peer: PeerId): Promise<ReadonlySet<string>> {
  try {
    const { addresses } = await host.peerStore.get(peerIdFromString(peer))
    return new Set(addresses.map(({ multiaddr }) => multiaddr.toString()))
  } catch {
    return new Set()
  }
}
