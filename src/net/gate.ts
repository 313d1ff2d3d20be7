/**
 * The connection gate. Right after Noise, before a muxer exists, it checks whether the peer is admitted. So a stranger
 * gets no stream, no identify, no gossip and no address. The check is repeated at later stages and before each dial,
 * because the roster may change during a handshake.
 */
import type { ConnectionGater, PeerId as Libp2pPeerId } from '@libp2p/interface'
import type { PeerId } from '../base/index.ts'
import { fromLibp2pPeerId } from './identity.ts'

interface GateInit {
  readonly self: PeerId
  readonly mayConnect: (peer: PeerId) => boolean
  /** Called when a connection is refused. `peer` is the libp2p id as text, which need not be a valid `PeerId`. */
  readonly onRefused: (peer: string, direction: 'inbound' | 'outbound') => void
}

export function connectionGate({ self, mayConnect, onRefused }: GateInit): ConnectionGater {
  const isStranger = (remote: Libp2pPeerId): boolean => {
    const peer = fromLibp2pPeerId(remote)
    return peer === undefined || !mayConnect(peer)
  }
  const denies = (direction: 'inbound' | 'outbound') => (remote: Libp2pPeerId) => {
    const isDenied = isStranger(remote)
    if (isDenied) onRefused(remote.toString(), direction)
    return isDenied
  }
  return {
    denyDialPeer: isStranger,
    // The default of js-libp2p refuses private addresses in browsers only. Most addresses here are private.
    denyDialMultiaddr: () => false,
    denyInboundEncryptedConnection: denies('inbound'),
    denyOutboundEncryptedConnection: denies('outbound'),
    denyInboundUpgradedConnection: denies('inbound'),
    denyOutboundUpgradedConnection: denies('outbound'),
    // The peer store also passes this node's own addresses through this filter.
    filterMultiaddrForPeer: (remote) => remote.toString() === self || !isStranger(remote),
  }
}
