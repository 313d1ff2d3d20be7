/**
 * Non-cryptographic hashes for ring positions and table comparison. They must be identical on every node and evenly distributed. They
 * need not resist attacks, because only admitted peers are hashed.
 */
import type { PeerId } from '../base/index.ts'

/** FNV-1a over the characters, followed by `mixHashBits`, because the high bits of FNV-1a change little for small differences. */
export function peerHash(peer: PeerId): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < peer.length; at += 1) hash = Math.imul(hash ^ peer.charCodeAt(at), 0x01000193)
  return mixHashBits(hash)
}

/** The finalizer of MurmurHash3: each bit of `value` changes half of the result's bits. Unsigned 32 bits. */
export function mixHashBits(value: number): number {
  let hash = value
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
