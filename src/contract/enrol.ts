/**
 * The messages with which a machine joins the mesh over HTTP. The legacy interface does not have them. `node/identity` checks what the fields prove.
 * Bytes are base64url in JSON and `Uint8Array` in the program.
 */

import { z } from 'zod'
import {
  type InviteId,
  LIMITS,
  type NodeId,
  nodeId,
  type PeerId,
  parsePeerId,
  parseScopeId,
  type ScopeId,
  tryOrUndefined,
} from '../base/index.ts'
import { base64urlBytesSchema } from './bytes-text.ts'

const INVITE_ID = /^[a-z2-7]{26}$/
const MULTIADDR = /^\/[\x21-\x7e]+$/

/** Builds a schema from an id validator that throws on invalid input. */
function id<Id extends string>(check: (value: string) => Id, message: string) {
  const isValid = (value: unknown): boolean =>
    typeof value === 'string' && tryOrUndefined(() => check(value)) !== undefined
  return z.custom<Id>(isValid, message).meta({ type: 'string', description: message })
}

export const enrolRequestSchema = z.object({
  /** The protocol number of the joining machine. The fields of this request never change, so that a mesh of another protocol can say why it refuses. */
  version: z.int().positive(),
  inviteId: z
    .custom<InviteId>((value) => typeof value === 'string' && INVITE_ID.test(value), 'expected an invite id')
    .meta({ type: 'string', pattern: INVITE_ID.source }),
  scopeId: id<ScopeId>(parseScopeId, 'expected a scope id'),
  /** The peer id of the joining machine, from its new key. */
  peerId: id<PeerId>(parsePeerId, 'expected an Ed25519 peer id'),
  /** The node id that the joining machine requests. */
  nodeId: id<NodeId>(nodeId, 'expected a node id'),
  /** Makes both the request and the encryption key of its response unique. */
  nonce: base64urlBytesSchema(32),
  /** Multiaddrs on which the joining machine will listen. May be empty. */
  addresses: z.array(z.string().max(LIMITS.addressBytesMax).regex(MULTIADDR)).max(LIMITS.addressesMax),
  /** HMAC-SHA256 of all fields above with the key of the invite. It proves that the machine knows the secret. */
  proof: base64urlBytesSchema(32),
  /** Ed25519 signature of the same fields with the peer key. It proves that the machine holds this key. */
  keyProof: base64urlBytesSchema(64),
})
export type EnrolRequest = z.output<typeof enrolRequestSchema>

export const enrolAnswerSchema = z.object({
  version: z.literal(1),
  /** The mesh's root public key. The joining machine checks it against the fingerprint in the invite. */
  rootPublicKey: base64urlBytesSchema(32),
  /** Credential and roster, signed by the inviting machine and encrypted for the holder of the invite. */
  sealed: base64urlBytesSchema(1, LIMITS.enrolAnswerBytesMax),
})
export type EnrolAnswer = z.output<typeof enrolAnswerSchema>
