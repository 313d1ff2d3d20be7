/**
 * The peer id of a legacy node. Such a node has no key, but with a peer id it can hold leases and be the subject of
 * admin orders like a machine of the mesh. The id contains the index of the entry that brought the node in. This needs
 * no cryptography and is the same at every replica. A node that left and joined again is another subject, so earlier
 * orders do not apply to it.
 *
 * No private key for such an id can be found, because 29 of the 32 bytes of the public key are fixed.
 */
import { type LogIndex, logIndex, type PeerId } from '../base/index.ts'

/** The prefix of every Ed25519 peer id, followed by a marker that is valid base58. */
const BEGIN = '12D3KooWLegacy'
const PEER_ID_CHARS = 52
const LEGACY_PEER = new RegExp(`^${BEGIN}x+([1-9][1-9o]*)$`)

/** Builds a legacy node's peer id from the log index at which it joined. Base58 has no `0`, so `o` is used instead. */
export const buildLegacyPeerId = (since: LogIndex): PeerId =>
  (BEGIN +
    String(since)
      .replaceAll('0', 'o')
      .padStart(PEER_ID_CHARS - BEGIN.length, 'x')) as PeerId

/** The log index encoded in a legacy peer id; `undefined` for an ordinary peer. */
export function parseLegacyJoinIndex(peer: PeerId): LogIndex | undefined {
  const digits = LEGACY_PEER.exec(peer)?.[1]
  return digits === undefined ? undefined : logIndex(Number(digits.replaceAll('o', '0')))
}
