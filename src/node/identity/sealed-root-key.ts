/**
 * The root key on its way to another voter, encrypted to a key pair that the asking node made for this one request
 * (X25519, RFC 7748; HKDF-SHA256; AES-256-GCM). The stream between the two nodes is already encrypted and
 * authenticated. This second layer keeps the key out of logs, traces and captured frames.
 */

import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync, type KeyObject } from 'node:crypto'
import { CodedError, tryOrUndefined } from '../../base/index.ts'
import { decryptAesGcm, encryptAesGcm, ZERO_NONCE_GCM_PARAMS } from './aes-gcm.ts'
import { SEED_BYTES, SigningKey } from './signing-key.ts'

const SPKI_HEAD = Buffer.from('302a300506032b656e032100', 'hex')
const RAW_KEY_BYTES = 32

interface SealedRootKey {
  /** The sender's X25519 public key, 32 bytes. */
  readonly sender: Uint8Array
  readonly box: Uint8Array
}

/** A single-use key pair for requesting the root key from another node and decrypting the response. */
export class RootKeyRequest {
  /** The X25519 public key (32 bytes) to send to the node that holds the root key. */
  readonly publicKey: Uint8Array
  readonly #privateKey: KeyObject

  constructor() {
    const pair = generateKeyPairSync('x25519')
    this.publicKey = rawOf(pair.publicKey)
    this.#privateKey = pair.privateKey
  }

  /**
   * @param rootPublicKey the public half that the received key must have.
   * @throws CodedError `enrol.answer_invalid` when the box does not hold that key.
   */
  open({ sender, box }: SealedRootKey, rootPublicKey: Uint8Array, from: string): SigningKey {
    const invalid = (): CodedError =>
      new CodedError('enrol.answer_invalid', { url: from, reason: 'it does not hold the root key' })
    if (sender.length !== RAW_KEY_BYTES) throw invalid()
    const key = tryOrUndefined(() => agree(this.#privateKey, sender, this.publicKey))
    const seed = key && decryptAesGcm(box, key, ZERO_NONCE_GCM_PARAMS)
    if (seed === undefined || seed.length !== SEED_BYTES) throw invalid()
    const rootKey = SigningKey.fromSeed(seed)
    if (!Buffer.from(rootKey.publicKey).equals(rootPublicKey)) throw invalid()
    return rootKey
  }
}

/** @throws CodedError `wire.malformed` when `recipient` is not an X25519 public key. */
export function sealRootKey(rootKey: SigningKey, recipient: Uint8Array): SealedRootKey {
  const pair = generateKeyPairSync('x25519')
  let key: Uint8Array
  try {
    key = agree(pair.privateKey, recipient, recipient)
  } catch (cause) {
    throw new CodedError(
      'wire.malformed',
      { what: 'root key request', reason: 'not a public key' },
      { cause },
    )
  }
  return {
    sender: rawOf(pair.publicKey),
    box: encryptAesGcm(rootKey.exportSeed(), key, ZERO_NONCE_GCM_PARAMS),
  }
}

function agree(privateKey: KeyObject, publicKey: Uint8Array, recipient: Uint8Array): Uint8Array {
  const other = createPublicKey({ key: Buffer.concat([SPKI_HEAD, publicKey]), format: 'der', type: 'spki' })
  const secret = diffieHellman({ privateKey, publicKey: other })
  return new Uint8Array(hkdfSync('sha256', secret, recipient, 'populi-mesh/root-key/v1', 32))
}

function rawOf(publicKey: KeyObject): Uint8Array {
  return Uint8Array.from(publicKey.export({ format: 'der', type: 'spki' }).subarray(SPKI_HEAD.length))
}
