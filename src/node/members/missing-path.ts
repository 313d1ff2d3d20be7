/** Tells a missing network path from a machine that is off, for every message that names one. */

import { CodedError, type PeerId } from '../../base/index.ts'
import type { MemberView } from '../../membership/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { Transport } from '../transport/ports.ts'
import type { PeerLinkMonitor } from './link-watch.ts'
import type { MemberRegistry } from './member-registry.ts'
import type { MembershipDriver } from './membership-driver.ts'

interface PathInit {
  readonly config: Pick<NodeConfig, 'relay'>
  readonly transport: Pick<Transport, 'self' | 'canReach'>
  readonly registry: Pick<MemberRegistry, 'isAdmin' | 'nameOf'>
}

interface PathParts {
  readonly membership: Pick<MembershipDriver, 'member'>
  readonly links: Pick<PeerLinkMonitor, 'findLostRelay'>
  isGuest(peer: PeerId): boolean
}

/** A closed connection is no evidence, since the peer may have died. It takes probes that only others got through, or the loss of its relay. */
export function findMissingPath(init: PathInit, node: PathParts, peer: PeerId): CodedError | undefined {
  const { transport, registry } = init
  const member =
    peer === transport.self || transport.canReach(peer) ? undefined : node.membership.member(peer)
  if (member === undefined || member.status === 'left') return undefined
  const build = (cause: string): CodedError =>
    new CodedError('net.no_path', { node: registry.nameOf(transport.self), peer: member.nodeId, cause })
  if (member.status === 'alive' && member.linkFault !== undefined)
    return build(`other machines reach it, but ${explainMissingRelay(init, node, member)}`)
  const relay = node.links.findLostRelay(peer)
  return relay && build(`their relay ${registry.nameOf(relay)} is out of reach`)
}

function explainMissingRelay(
  { config, transport: { self }, registry }: PathInit,
  node: PathParts,
  { peer }: MemberView,
): string {
  if (config.relay === 'off') return `\`peer.relay\` is off on ${registry.nameOf(self)}`
  if (node.isGuest(self) || node.isGuest(peer)) return 'a guest gets no relay'
  return !registry.isAdmin(self) && !registry.isAdmin(peer)
    ? 'two workers get a relay only with `peer.relay = members` on both and on the relay'
    : 'no relay connects the two'
}
