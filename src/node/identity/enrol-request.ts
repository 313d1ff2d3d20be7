/**
 * Builds and verifies a request to join a mesh under a chosen name. The new machine proves that it knows the invite's secret, without
 * sending it, and that it holds the key of its peer id. Both proofs cover the same fields, so none of those can be altered in transit.
 */
import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { assert, CodedError, encode, type NodeId, PROTOCOL_NUMBER, type ScopeId } from '../../base/index.ts'
import type { EnrolRequest } from '../../contract/index.ts'
import type { Invite, InviteRecord } from './invite.ts'
import { peerIdOfPublicKey, publicKeyOfPeerId, type SigningKey, verifySignature } from './signing-key.ts'

type Unproved = Omit<EnrolRequest, 'proof' | 'keyProof'>

export function createEnrolRequest(
  invite: Invite,
  key: SigningKey,
  wish: { readonly nodeId: NodeId; readonly addresses: readonly string[] },
  version = PROTOCOL_NUMBER,
): EnrolRequest {
  const fields: Unproved = {
    version,
    inviteId: invite.inviteId,
    scopeId: invite.scopeId,
    peerId: peerIdOfPublicKey(key.publicKey),
    nodeId: wish.nodeId,
    nonce: Uint8Array.from(randomBytes(32)),
    addresses: [...wish.addresses],
  }
  const transcript = transcriptOf(fields)
  return {
    ...fields,
    proof: proofOf(invite.derivedKey, transcript),
    keyProof: key.sign('enrol-request', transcript),
  }
}

/**
 * Checks that a request may consume the invite, without side effects. The proof is checked first, so that only a machine that knows the
 * secret learns whether the invite was used or has expired. The peer that used the invite may retry, even after expiry, because it may
 * have lost the first answer. If two peers compete, the authority decides.
 *
 * @param record the authority's record of `request.inviteId`; `undefined` when it has none.
 * @throws CodedError `enrol.wrong_scope`, `enrol.invite_unknown`, `enrol.wrong_proof`, `enrol.key_not_held`, `enrol.invite_used`,
 * `enrol.invite_expired`
 */
export function verifyEnrolRequest(
  record: InviteRecord | undefined,
  request: EnrolRequest,
  context: { readonly scopeId: ScopeId; readonly nowUnixMs: number },
): void {
  const { scopeId, nowUnixMs } = context
  if (request.scopeId !== scopeId) {
    throw new CodedError('enrol.wrong_scope', { got: request.scopeId, scope: scopeId })
  }
  if (record === undefined) throw new CodedError('enrol.invite_unknown')
  assert(record.inviteId === request.inviteId, 'the record is that of the invite')
  const transcript = transcriptOf(request)
  const expected = proofOf(record.derivedKey, transcript)
  if (request.proof.length !== expected.length || !timingSafeEqual(expected, request.proof)) {
    throw new CodedError('enrol.wrong_proof')
  }
  const publicKey = publicKeyOfPeerId(request.peerId)
  if (!(publicKey && verifySignature(publicKey, 'enrol-request', transcript, request.keyProof))) {
    throw new CodedError('enrol.key_not_held', { peer: request.peerId })
  }
  if (record.usedBy === request.peerId) return
  if (record.usedBy !== undefined) throw new CodedError('enrol.invite_used')
  if (record.expiresUnixMs <= nowUnixMs) throw new CodedError('enrol.invite_expired')
}

/** The SHA-256 of the request's signed fields. The reply includes it, which ties the reply to this request. */
export function hashEnrolRequest(request: EnrolRequest): Uint8Array {
  return Uint8Array.from(createHash('sha256').update(transcriptOf(request)).digest())
}

/** The bytes that both proofs cover. The fields are encoded as an array, so that their order is fixed. */
function transcriptOf(request: Unproved): Uint8Array {
  const { version, inviteId, scopeId, peerId, nodeId, nonce, addresses } = request
  return encode([version, inviteId, scopeId, peerId, nodeId, nonce, addresses])
}

function proofOf(derivedKey: Uint8Array, transcript: Uint8Array): Uint8Array {
  const mac = createHmac('sha256', derivedKey).update('populi-mesh/enrol-proof/v1\0').update(transcript)
  return Uint8Array.from(mac.digest())
}
