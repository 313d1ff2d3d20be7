import type { PeerId } from '../../base/index.ts'
import { publicKeyOfPeerId, type SigningKey, verifySignature } from './signing-key.ts'

/** Signs admin orders or schedules with the node's own key, and checks them with the public key inside their issuer's peer id. */
export function orderKeysOf(
  key: SigningKey,
  purpose: 'admin-order' | 'schedule' = 'admin-order',
): {
  sign(statement: Uint8Array): Uint8Array
  verify(issuer: PeerId, statement: Uint8Array, signature: Uint8Array): boolean
} {
  return {
    sign: (statement) => key.sign(purpose, statement),
    verify: (issuer, statement, signature) => {
      const publicKey = publicKeyOfPeerId(issuer)
      return publicKey !== undefined && verifySignature(publicKey, purpose, statement, signature)
    },
  }
}
