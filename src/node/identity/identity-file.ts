/**
 * `identity.cbor` records the scope and node that a data directory belongs to. It is written once, after all other files. If it is
 * missing, `init` or `join` was interrupted and the key files have never been used. It also holds the roster as of enrolment, which is
 * used for the first dials until the authority's copy replaces it.
 */

import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { z } from 'zod'
import {
  bytesSchema,
  CodedError,
  decode,
  encode,
  isErrorWithCode,
  LIMITS,
  type NodeId,
  type PeerId,
  type ScopeId,
} from '../../base/index.ts'
import { formatLocalTime } from '../../base/values/index.ts'
import {
  type Credential,
  checkClockAtStart,
  credentialExpiryOf,
  type SignedCredential,
  signedCredentialSchema,
  verifyCredentialSignature,
} from './credential.ts'
import { type RosterPeer, rosterPeerSchema } from './enrol-answer.ts'
import { loadKey, nodeKeyPath } from './key-file.ts'
import { createPrivateFile, readPrivateFile } from './private-file.ts'
import { scopeIdOfRootKey } from './scope.ts'
import { PUBLIC_KEY_BYTES, peerIdOfPublicKey, type SigningKey } from './signing-key.ts'

export interface Identity {
  readonly scopeId: ScopeId
  readonly rootPublicKey: Uint8Array
  readonly nodeId: NodeId
  readonly peerId: PeerId
  readonly key: SigningKey
  readonly credential: Credential
  readonly signedCredential: SignedCredential
  /** The roster as it was at enrolment, including this node. */
  readonly roster: readonly RosterPeer[]
}

const FORMAT = 1
const envelope = z.object({ format: z.number().int().positive(), sha256: bytesSchema, body: bytesSchema })
const body = z.object({
  rootPublicKey: bytesSchema.refine((bytes) => bytes.length === PUBLIC_KEY_BYTES),
  credential: signedCredentialSchema,
  roster: z.array(rosterPeerSchema).max(LIMITS.rosterMax),
})

const identityPath = (dataDir: string): string => join(dataDir, 'identity.cbor')

/**
 * @throws CodedError `store.absent` when the folder belongs to no scope (yet), `store.corrupt` when its files are inconsistent,
 * `store.version`, `store.not_private`, `store.unreadable`, `node.ended` when this machine's membership has expired,
 * `credential.invalid`, `credential.clocks_apart`.
 */
export async function loadIdentity(dataDir: string, nowUnixMs: number): Promise<Identity> {
  const path = identityPath(dataDir)
  const bytes = await readPrivateFile(path, LIMITS.identityFileBytesMax)
  if (bytes === undefined) throw new CodedError('store.absent', { path: dataDir })
  const { rootPublicKey, credential: signedCredential, roster } = readBody(path, bytes)
  const scopeId = scopeIdOfRootKey(rootPublicKey)
  const credential = verifyCredentialSignature(rootPublicKey, scopeId, signedCredential)
  checkClockAtStart(credential, nowUnixMs)
  const end = credentialExpiryOf(credential)
  if (end !== undefined && end <= nowUnixMs)
    throw new CodedError('node.ended', { path: dataDir, end: formatLocalTime(end) })

  const keyPath = nodeKeyPath(dataDir)
  const key = await loadKey(keyPath)
  if (key === undefined) throw corrupt(keyPath, 'the key of this node is missing')
  const peerId = peerIdOfPublicKey(key.publicKey)
  if (peerId !== credential.peerId) {
    throw corrupt(keyPath, `it is the key of ${peerId}, but the credential belongs to ${credential.peerId}`)
  }
  const { nodeId } = credential
  return { scopeId, rootPublicKey, nodeId, peerId, key, credential, signedCredential, roster }
}

/** @throws CodedError `store.exists` when the folder belongs to a scope; any error of `loadIdentity` except `store.absent`. */
export async function refuseIfEnrolled(dataDir: string, nowUnixMs: number): Promise<void> {
  let identity: Identity
  try {
    identity = await loadIdentity(dataDir, nowUnixMs)
  } catch (cause) {
    if (isErrorWithCode(cause, 'store.absent')) return
    throw cause
  }
  throw new CodedError('store.exists', { path: dataDir, scope: identity.scopeId, node: identity.nodeId })
}

/**
 * Writes the identity file, which binds the folder to the scope permanently.
 * @throws CodedError `store.exists` when another process wrote it first, `store.write_failed`
 */
export async function writeIdentityFile(
  dataDir: string,
  identity: Identity,
  nowUnixMs: number,
): Promise<void> {
  const bytes = encode({
    rootPublicKey: identity.rootPublicKey,
    credential: identity.signedCredential,
    roster: [...identity.roster],
  } satisfies z.input<typeof body>)
  const file = encode({ format: FORMAT, sha256: sha256(bytes), body: bytes } satisfies z.input<
    typeof envelope
  >)
  if (await createPrivateFile(identityPath(dataDir), file)) return
  await refuseIfEnrolled(dataDir, nowUnixMs)
  throw new CodedError('store.absent', { path: dataDir })
}

function readBody(path: string, bytes: Uint8Array): z.output<typeof body> {
  try {
    const outer = decode(envelope, bytes, 'identity')
    if (outer.format > FORMAT) throw new CodedError('store.version', { path, got: outer.format, max: FORMAT })
    if (Buffer.compare(sha256(outer.body), outer.sha256) !== 0) throw corrupt(path, 'the checksum is wrong')
    return decode(body, outer.body, 'identity')
  } catch (cause) {
    if (isErrorWithCode(cause, 'wire.malformed')) throw corrupt(path, cause.message)
    throw cause
  }
}

const sha256 = (bytes: Uint8Array): Uint8Array => Uint8Array.from(createHash('sha256').update(bytes).digest())

const corrupt = (path: string, what: string): CodedError => new CodedError('store.corrupt', { path, what })
