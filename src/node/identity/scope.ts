import { createHash } from 'node:crypto'
import { parseScopeId, type ScopeId } from '../../base/index.ts'

const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567'
/** How much of the root key's hash forms the scope id. 128 bits make it infeasible to find a second key with the same id. */
const SCOPE_ID_BYTES = 16

/** SHA-256 of the root public key. The invite carries it, so that a new machine can verify the root key that it receives. */
export function rootFingerprintOf(rootPublicKey: Uint8Array): Uint8Array {
  return Uint8Array.from(createHash('sha256').update(rootPublicKey).digest())
}

/** Derives the scope id from the first bytes of the root key's fingerprint, so the two always match. */
export function scopeIdOfFingerprint(fingerprint: Uint8Array): ScopeId {
  return parseScopeId(base32(fingerprint.subarray(0, SCOPE_ID_BYTES)))
}

export function scopeIdOfRootKey(rootPublicKey: Uint8Array): ScopeId {
  return scopeIdOfFingerprint(rootFingerprintOf(rootPublicKey))
}

/** RFC 4648, section 6, in lower case without padding: easy to read aloud and to type on any keyboard. */
export function base32(bytes: Uint8Array): string {
  let text = ''
  let buffer = 0
  let bits = 0
  for (const byte of bytes) {
    buffer = (buffer << 8) | byte
    bits += 8
    while (bits >= 5) {
      bits -= 5
      text += BASE32.charAt((buffer >> bits) & 31)
    }
    buffer &= (1 << bits) - 1
  }
  return bits === 0 ? text : text + BASE32.charAt((buffer << (5 - bits)) & 31)
}
