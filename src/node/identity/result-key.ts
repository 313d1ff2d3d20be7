/**
 * Signs the results of tasks for legacy clients, which expect an Ed25519 signature over a bare digest.
 * Such a digest could belong to anything, so the key is derived from the node's key and is not that key itself.
 */
import { createHmac, createPrivateKey, createPublicKey, type KeyObject, sign } from 'node:crypto'

/** The DER prefix that precedes the raw bytes of an Ed25519 key (RFC 8410). */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex')
const PUBLIC_KEY_BYTES = 32

export class ResultKey {
  /** 32 bytes. */
  readonly publicKey: Uint8Array
  readonly #key: KeyObject

  constructor(nodeSeed: Uint8Array) {
    const seed = createHmac('sha256', nodeSeed).update('populi-mesh/legacy-result/v1').digest()
    this.#key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' })
    const spki = createPublicKey(this.#key).export({ format: 'der', type: 'spki' })
    this.publicKey = Uint8Array.from(spki.subarray(-PUBLIC_KEY_BYTES))
  }

  sign(digest: Uint8Array): Uint8Array {
    return Uint8Array.from(sign(null, digest, this.#key))
  }
}
