/**
 * net: connections to the peers of the scope over libp2p (TCP, Noise, Yamux). `node/` tells this adapter which peers
 * are admitted, and which to stay connected to.
 *
 * - There is one confirmed connection per peer. A stranger gets no stream, no gossip and no address. Neighbours are
 *   kept connected; other peers are connected to while they are wanted or used.
 * - A peer with another protocol number is never connected. Only its greeting is read.
 * - A peer that cannot be dialled is connected to through a relay, until a direct path appears.
 * - Messages of a peer and protocol arrive whole, in order, and never from before its last `disconnected` event. They
 *   can be lost when a stream or connection ends, so each protocol retries by its own rules.
 * - The memory that a peer can make this node use is bounded, whatever it sends. So is the queue for a slow peer.
 * - Gossip is for small, rare announcements. It is best effort: a watchdog notices when it stops, and counts the
 *   repairs.
 *
 * Start reading at `mesh-network.ts`. Why libp2p is used this way: `docs/decisions/0001-libp2p-3-and-its-packages.md`.
 */
export { formatTcpMultiaddr, parseTcpEndpoint } from './addresses.ts'
export type { TrafficCounts } from './counters.ts'
export { findFreePort } from './free-port.ts'
export type { Greeting } from './greeting.ts'
export { peerIdOfSeed } from './identity.ts'
export { isInLocalSubnet, isOverlayAddress, isWorsePath, type LinkPath } from './link-path.ts'
export { MeshNetwork } from './mesh-network.ts'
export type { PeerConnectionInfo, PeerEvent, SendResult } from './peer-facts.ts'
export { type PeerProbeResult, probeLargeMessages, probePeerAddresses } from './peer-trial.ts'
export { PROTOCOLS, type Protocol } from './protocols.ts'
export type { RelayRules } from './relays.ts'
export { DEFAULT_NET_SETTINGS, type NetSettings } from './settings.ts'
export { findRunningPeers } from './who-answers.ts'
