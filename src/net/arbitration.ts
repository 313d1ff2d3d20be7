/**
 * Decides which connection of a pair is used when there are several. Pure.
 *
 * Two peers that dial each other at once get two connections (js-libp2p issue 2714). And a peer that restarts dials
 * while the other side still considers the old connection open. If each side chose for itself, both could end up with a
 * connection that the other has closed. So one side chooses: the one with the lower peer id. It opens its streams only
 * on the connection that it chose, and the other side uses the connection on which those streams appear.
 *
 * Rejected: both sides keep the connection that the lower id dialled. A dead old connection would then win over the new
 * one of a restarted peer until TCP gives up, which takes minutes.
 */
import type { PeerId } from '../base/index.ts'

export const isConnectionChooser = (self: PeerId, peer: PeerId): boolean => self < peer

interface Candidate {
  /** The connection's direction, as seen by the peer with the lower id, which chooses between duplicate connections. */
  readonly direction: 'inbound' | 'outbound'
  /** False when the connection is known to be closing or closed, or has become silent. */
  readonly isOpen: boolean
  readonly ageMs: number
  /** True if the new connection takes a more direct network path than the one in use. */
  readonly isFarther: boolean
}

/**
 * Whether a new connection replaces the one in use.
 *
 * A peer dials only when it has no working connection or has found a more direct path. So a new inbound connection means that the peer
 * has lost the one in use, unless both sides dialled at the same time. A new outbound connection only means that the peer's dial finished
 * first.
 */
export function shouldReplaceConnection(
  inUse: Candidate,
  direction: 'inbound' | 'outbound',
  simultaneousMs: number,
): boolean {
  if (!inUse.isOpen || inUse.isFarther) return true
  if (direction === 'outbound') return false
  return inUse.direction === 'inbound' || inUse.ageMs > simultaneousMs
}
