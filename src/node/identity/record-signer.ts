/** Signs and verifies node records, admin orders and schedules, which are relayed by other nodes: see `membership/signed-record.ts`. */
import type { PeerId } from '../../base/index.ts'
import { publicKeyOfPeerId, type SigningKey, verifySignature } from './signing-key.ts'

export interface RecordSigner {
  sign(statement: Uint8Array): Uint8Array
  /** Checks that `peer` signed `statement`, using the public key embedded in the peer id. */
  verify(peer: PeerId, statement: Uint8Array, signature: Uint8Array): boolean
}

export const createNodeRecordSigner = (key: SigningKey): RecordSigner => signerFor(key, 'node-record')

export const createOrderSigner = (
  key: SigningKey,
  purpose: 'admin-order' | 'schedule' = 'admin-order',
): RecordSigner => signerFor(key, purpose)

function signerFor(key: SigningKey, purpose: Parameters<SigningKey['sign']>[0]): RecordSigner {
  return {
    sign: (statement) => key.sign(purpose, statement),
    verify: (issuer, statement, signature) => {
      const publicKey = publicKeyOfPeerId(issuer)
      return publicKey !== undefined && verifySignature(publicKey, purpose, statement, signature)
    },
  }
}
