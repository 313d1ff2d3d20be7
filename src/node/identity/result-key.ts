/**
 * Signs task results for legacy clients, which expect an Ed25519 signature over a bare digest. A bare digest does not name its purpose,
 * so the signature could be misused elsewhere. A separate key is therefore derived from the node's key.
 */

import { createHmac, type KeyObject, sign } from 'node:crypto'
import { deriveKeyPair } from './signing-key.ts'

export class LegacyResultSigner {
  /** The raw Ed25519 public key, 32 bytes. */
  readonly publicKey: Uint8Array
  readonly #key: KeyObject

  constructor(nodeSeed: Uint8Array) {
    const seed = createHmac('sha256', nodeSeed).update('populi-mesh/legacy-result/v1').digest()
    const { privateKey, publicKey } = deriveKeyPair(seed)
    this.#key = privateKey
    this.publicKey = publicKey
  }

  sign(digest: Uint8Array): Uint8Array {
    return Uint8Array.from(sign(null, digest, this.#key))
  }
}
