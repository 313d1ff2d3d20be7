/**
 * Ed25519 keys (RFC 8032): one for each node, whose public half *is* the peer id, and the root key of the scope.
 *
 * Every signature covers a named purpose and the bytes. libp2p uses the peer key as well (Noise, gossip), and the texts
 * that it signs begin differently, so a signature that was made for one purpose is not valid for another.
 */

import {
  createPrivateKey,
  createPublicKey,
  sign as ed25519Sign,
  verify as ed25519Verify,
  type KeyObject,
  randomBytes,
} from 'node:crypto'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import { assert, type PeerId, parsePeerId, tryOrUndefined } from '../../base/index.ts'

export const SEED_BYTES = 32
export const PUBLIC_KEY_BYTES = 32

type Purpose = 'credential' | 'enrol-request' | 'enrol-answer' | 'node-record' | 'admin-order' | 'schedule'

/** The DER prefixes that precede the raw bytes of an Ed25519 key (RFC 8410): node:crypto does not accept raw keys. */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex')
const SPKI_HEAD = Buffer.from('302a300506032b6570032100', 'hex')

export function deriveKeyPair(seed: Uint8Array): { privateKey: KeyObject; publicKey: Uint8Array } {
  const privateKey = createPrivateKey({
    key: Buffer.concat([PKCS8_HEAD, seed]),
    format: 'der',
    type: 'pkcs8',
  })
  const spki = createPublicKey(privateKey).export({ format: 'der', type: 'spki' })
  return { privateKey, publicKey: Uint8Array.from(spki.subarray(SPKI_HEAD.length)) }
}

/** A private key. The seed is in a private field, so that neither a log nor `JSON.stringify` shows it. */
export class SigningKey {
  /** 32 bytes. */
  readonly publicKey: Uint8Array
  readonly #seed: Uint8Array
  readonly #key: KeyObject

  private constructor(seed: Uint8Array) {
    assert(seed.length === SEED_BYTES, 'an Ed25519 seed has 32 bytes')
    this.#seed = Uint8Array.from(seed)
    const { privateKey, publicKey } = deriveKeyPair(seed)
    this.#key = privateKey
    this.publicKey = publicKey
  }

  static generate(): SigningKey {
    return new SigningKey(randomBytes(SEED_BYTES))
  }

  static fromSeed(seed: Uint8Array): SigningKey {
    return new SigningKey(seed)
  }

  /** Returns a 64-byte signature. */
  sign(purpose: Purpose, message: Uint8Array): Uint8Array {
    return Uint8Array.from(ed25519Sign(null, forPurpose(purpose, message), this.#key))
  }

  /** Returns a copy of the secret seed, for writing the key file and for creating libp2p's key object. */
  exportSeed(): Uint8Array {
    return Uint8Array.from(this.#seed)
  }
}

export function verifySignature(
  publicKey: Uint8Array,
  purpose: Purpose,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (publicKey.length !== PUBLIC_KEY_BYTES || signature.length !== 64) return false
  const key = createPublicKey({ key: Buffer.concat([SPKI_HEAD, publicKey]), format: 'der', type: 'spki' })
  return ed25519Verify(null, forPurpose(purpose, message), key, signature)
}

/** Text form of the libp2p peer id of an Ed25519 public key. */
export function peerIdOfPublicKey(publicKey: Uint8Array): PeerId {
  return parsePeerId(peerIdFromPublicKey(publicKeyFromRaw(publicKey)).toString())
}

/** The public key inside a peer id; `undefined` when the text is not a valid one. */
export function publicKeyOfPeerId(peer: PeerId): Uint8Array | undefined {
  return tryOrUndefined(() => peerIdFromString(peer).publicKey?.raw)
}

function forPurpose(purpose: Purpose, message: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`populi-mesh/${purpose}/v1\0`), message])
}
