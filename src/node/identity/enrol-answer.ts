/**
 * The answer to an enrolment request: the credential and the roster, bound to one request, signed by the inviting machine, and encrypted.
 *
 * The signature proves that the answer comes from the inviting machine, whose key the invite pins.
 * The new machine adopts the roster in the answer, so the other nodes need to prove nothing else to it. The answer contains the hash of
 * the request (nonce, peer id, name), so an older answer, or one for another peer, cannot be replayed. It is encrypted with a key derived
 * from the invite, because the roster's names and addresses are for invited peers only (promise P6) and anybody on a LAN can read HTTP.
 */

import { hkdfSync, randomBytes } from 'node:crypto'
import { z } from 'zod'
import { bytesSchema, CodedError, decode, encode, LIMITS } from '../../base/index.ts'
import type { EnrolAnswer, EnrolRequest } from '../../contract/index.ts'
import { decryptAesGcm, encryptAesGcm, IV_BYTES } from './aes-gcm.ts'
import {
  type Credential,
  checkClockAtJoin,
  type SignedCredential,
  signedCredentialSchema,
  verifyCredential,
  verifyCredentialSignature,
} from './credential.ts'
import { hashEnrolRequest } from './enrol-request.ts'
import type { Invite, InviteRecord } from './invite.ts'
import { rootFingerprintOf } from './scope.ts'
import { type SigningKey, verifySignature } from './signing-key.ts'

/** A credential of the roster, and the addresses at which its holder was last reachable. */
export const rosterPeerSchema = signedCredentialSchema.extend({
  addresses: z.array(z.string().max(LIMITS.addressBytesMax)).max(LIMITS.addressesMax),
})
export type RosterPeer = z.output<typeof rosterPeerSchema>

const content = z.object({
  requestHash: bytesSchema,
  credential: signedCredentialSchema,
  roster: z.array(rosterPeerSchema).max(LIMITS.rosterMax),
})
const signedContent = z.object({ content: bytesSchema, signature: bytesSchema })

/**
 * Builds the signed and encrypted reply to a join request. Each roster entry has up to `LIMITS.addressesMax` addresses to dial.
 */
export function createEnrolAnswer(init: {
  readonly record: Pick<InviteRecord, 'derivedKey'>
  readonly request: EnrolRequest
  readonly rootPublicKey: Uint8Array
  /** The key that signs the reply. It must match the public key in the invite. */
  readonly signer: SigningKey
  /** The credential of the requesting machine. */
  readonly credential: SignedCredential
  readonly roster: readonly (SignedCredential & { readonly addresses: readonly string[] })[]
}): EnrolAnswer {
  const { record, request, rootPublicKey, signer } = init
  const requestHash = hashEnrolRequest(request)
  const bytes = encode({
    requestHash,
    credential: { statement: init.credential.statement, signature: init.credential.signature },
    roster: init.roster.map(({ statement, signature, addresses }) => ({
      statement,
      signature,
      addresses: addresses.slice(0, LIMITS.addressesMax),
    })),
  } satisfies z.input<typeof content>)
  const signature = signer.sign('enrol-answer', bytes)
  return {
    version: 1,
    rootPublicKey,
    sealed: seal(
      sealKey(record.derivedKey, request.nonce),
      requestHash,
      encode({ content: bytes, signature }),
    ),
  }
}

export interface VerifiedEnrolment {
  readonly rootPublicKey: Uint8Array
  readonly credential: Credential
  readonly signedCredential: SignedCredential
  readonly roster: readonly RosterPeer[]
}

/**
 * Verifies the whole answer, including this machine's credential and every credential in the roster.
 * @param url the source of the answer, for the error.
 * @throws CodedError `enrol.wrong_root`, `enrol.answer_invalid`, `enrol.other_node_id`
 */
export function verifyEnrolAnswer(
  invite: Invite,
  request: EnrolRequest,
  answer: EnrolAnswer,
  context: { readonly url: string; readonly nowUnixMs: number },
): VerifiedEnrolment {
  const { rootPublicKey } = answer
  if (!sameBytes(rootFingerprintOf(rootPublicKey), invite.rootFingerprint)) {
    throw new CodedError('enrol.wrong_root', { url: context.url })
  }
  const invalid = (reason: string, cause?: unknown): CodedError =>
    new CodedError('enrol.answer_invalid', { url: context.url, reason }, { cause })

  const requestHash = hashEnrolRequest(request)
  const opened = unseal(sealKey(invite.derivedKey, request.nonce), requestHash, answer.sealed)
  if (opened === undefined) throw invalid('it was not encrypted for this request with the key of the invite')
  try {
    const outer = decode(signedContent, opened, 'enrolment answer')
    if (!verifySignature(invite.hostKey, 'enrol-answer', outer.content, outer.signature)) {
      throw invalid('it was not signed with the key that the invite names')
    }
    const inner = decode(content, outer.content, 'enrolment answer')
    if (!sameBytes(inner.requestHash, requestHash)) throw invalid('it belongs to another request')
    const verify = (signed: SignedCredential): Credential =>
      verifyCredentialSignature(rootPublicKey, invite.scopeId, signed)
    checkClockAtJoin(verify(inner.credential), context.nowUnixMs)
    const credential = verifyCredential(rootPublicKey, invite.scopeId, inner.credential, context.nowUnixMs)
    if (credential.peerId !== request.peerId) throw invalid('its credential belongs to another machine')
    for (const entry of inner.roster) verify(entry)
    if (credential.nodeId !== request.nodeId) {
      throw new CodedError('enrol.other_node_id', { node: credential.nodeId })
    }
    return { rootPublicKey, credential, signedCredential: inner.credential, roster: inner.roster }
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause
    if (cause.code === 'wire.malformed' || cause.code === 'credential.invalid')
      throw invalid(cause.message, cause)
    throw cause
  }
}

/** Derives the key that encrypts the reply. It is unique per request, because the joining machine chooses a random nonce. */
function sealKey(derivedKey: Uint8Array, nonce: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', derivedKey, nonce, 'populi-mesh/enrol-seal/v1', 32))
}

function seal(key: Uint8Array, associated: Uint8Array, plain: Uint8Array): Uint8Array {
  const iv = randomBytes(IV_BYTES)
  return Uint8Array.from(Buffer.concat([iv, encryptAesGcm(plain, key, { iv, associated })]))
}

function unseal(key: Uint8Array, associated: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  const plain = decryptAesGcm(sealed.subarray(IV_BYTES), key, {
    iv: sealed.subarray(0, IV_BYTES),
    associated,
  })
  return plain && Uint8Array.from(plain)
}

const sameBytes = (left: Uint8Array, right: Uint8Array): boolean => Buffer.compare(left, right) === 0
