import type { CodedError, Logger, PeerId } from '../../base/index.ts'
import type { RoleGuard } from '../roles/role-checker.ts'
import { ROLE_TABLE } from '../roles/role-table.ts'
import type { Transport } from './ports.ts'

/** Wraps a transport to drop messages that the sender's role does not allow. These messages have no reply, so refusals are only logged. */
export function createRoleCheckedTransport(
  transport: Transport,
  rights: RoleGuard,
  logger: Logger,
): Transport {
  const isRefused = (peer: PeerId, refusal: CodedError | undefined): boolean => {
    if (refusal !== undefined) logger.debug({ peer, err: refusal }, 'a message was refused')
    return refusal !== undefined
  }
  return {
    self: transport.self,
    isConnected: (peer) => transport.isConnected(peer),
    canReach: (peer) => transport.canReach(peer),
    connectedPeers: () => transport.connectedPeers(),
    send: (peer, protocol, message) => transport.send(peer, protocol, message),
    onMessage: (protocol, handler) =>
      transport.onMessage(protocol, (from, message) =>
        isRefused(from, rights.refusal(from, ROLE_TABLE.protocol[protocol]))
          ? undefined
          : handler(from, message),
      ),
    setNeighbours: (peers) => transport.setNeighbours(peers),
    want: (peer, forMs) => transport.want(peer, forMs),
    hangUp: (peer) => transport.hangUp(peer),
    doubt: (peer) => transport.doubt?.(peer),
    setRelayRules: (rules) => transport.setRelayRules?.(rules),
    onGreeting: (handler) => transport.onGreeting?.(handler),
    onPeer: (handler) => transport.onPeer(handler),
    linkOf: (peer) => transport.linkOf(peer),
    publish: (message) => transport.publish(message),
    onGossip: (handler) =>
      transport.onGossip((from, message) => {
        if (!isRefused(from, rights.refusal(from, ROLE_TABLE.gossip.members))) handler(from, message)
      }),
  }
}
