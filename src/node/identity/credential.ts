/**
 * A credential states that a peer id belongs to the scope under a node id, with a role and for a limited time. It names its issuer, the
 * machine that admitted the peer, which also signs it (ADR 0048). A credential without an issuer, such as the founder's, is signed by
 * the mesh's root key. The signature covers the statement's exact bytes, so they are stored and forwarded unchanged and never re-encoded.
 */
import { randomBytes } from 'node:crypto'
import { z } from 'zod'
import {
  bytesSchema,
  CodedError,
  decode,
  encode,
  LIMITS,
  type NodeId,
  nodeId,
  type PeerId,
  parsePeerId,
  type Role,
  type ScopeId,
  type UnixMs,
  unixMs,
} from '../../base/index.ts'
import { formatLocalTime } from '../../base/values/index.ts'
import { scopeIdOfRootKey } from './scope.ts'
import { publicKeyOfPeerId, SigningKey, verifySignature } from './signing-key.ts'

const role = z.enum(['admin', 'worker', 'submitter', 'mesh'])
/** `mesh` is the role of a credential that the root key signed. It grants all roles. */
type CredentialRole = z.output<typeof role>

/** A timestamp within the range of `Date`. */
const unixMsSchema = z.number().int().nonnegative().max(8.64e15)

const statement = z.object({
  version: z.literal(1),
  scopeId: z.string(),
  peerId: z.string().transform(parsePeerId),
  nodeId: z.string().transform(nodeId),
  roles: z.array(role).min(1).max(role.options.length),
  /** 128 random bits in hex, by which a revocation identifies the credential. */
  serial: z.string().regex(/^[0-9a-f]{32}$/),
  notBeforeUnixMs: unixMsSchema,
  notAfterUnixMs: unixMsSchema,
  /** The machine that signed the credential. Absent if the mesh's root key signed it. */
  issuer: z.string().transform(parsePeerId).optional(),
})
export type Credential = z.output<typeof statement>

export const signedCredentialSchema = z.object({ statement: bytesSchema, signature: bytesSchema })
export type SignedCredential = z.output<typeof signedCredentialSchema>

interface CredentialFields {
  readonly peerId: PeerId
  readonly nodeId: NodeId
  readonly roles: readonly CredentialRole[]
  /** The issuer's wall clock. Validity starts a day earlier, to allow for machines whose clock is behind. */
  readonly nowUnixMs: number
  /** How long the peer belongs to the mesh. Defaults to `LIMITS.credentialValidityMs`, which covers a machine's lifetime. */
  readonly forMs?: number | undefined
}

/** The machine that admits a new member by signing its credential. */
interface Issuer {
  readonly scopeId: ScopeId
  readonly peerId: PeerId
  readonly key: SigningKey
}

/** The size limit for a credential's signed statement. A typical one is about 300 bytes. */
const STATEMENT_BYTES_MAX = 1024

/** Creates and signs a credential. @param by the admitting machine, or the root key for the founder. */
export function issueCredential(by: SigningKey | Issuer, fields: CredentialFields): SignedCredential {
  const { nowUnixMs, forMs = LIMITS.credentialValidityMs } = fields
  const isRoot = by instanceof SigningKey
  const key = isRoot ? by : by.key
  const encoded = encode({
    version: 1,
    scopeId: isRoot ? scopeIdOfRootKey(by.publicKey) : by.scopeId,
    peerId: fields.peerId,
    nodeId: fields.nodeId,
    roles: [...fields.roles],
    serial: randomBytes(16).toString('hex'),
    notBeforeUnixMs: Math.max(0, nowUnixMs - LIMITS.credentialClockSkewMs),
    notAfterUnixMs: nowUnixMs + forMs,
    ...(isRoot ? {} : { issuer: by.peerId }),
  } satisfies z.input<typeof statement>)
  const bytes = Uint8Array.from(encoded)
  return { statement: bytes, signature: key.sign('credential', bytes) }
}

/**
 * Verifies that the credential was signed by its issuer, or by the root key if it names none, and returns its statement. The caller must
 * check that the issuer may admit machines and that the credential has not expired.
 * @throws CodedError `credential.invalid`
 */
export function verifyCredentialSignature(
  rootPublicKey: Uint8Array,
  scopeId: ScopeId,
  { statement: bytes, signature }: SignedCredential,
): Credential {
  if (bytes.length > STATEMENT_BYTES_MAX) throw invalid('a peer', 'it is too long')
  const read = tryParse(bytes)
  const issuer = read instanceof CodedError ? undefined : read.issuer
  const signer = issuer === undefined ? rootPublicKey : publicKeyOfPeerId(issuer)
  if (signer === undefined || !verifySignature(signer, 'credential', bytes, signature))
    throw invalid(
      'a peer',
      `it was not signed with the ${issuer ? `key of ${issuer}` : 'root key of this mesh'}`,
    )
  if (read instanceof CodedError) throw read
  if (read.scopeId !== scopeId) throw invalid(read.peerId, `it belongs to the mesh ${read.scopeId}`)
  return read
}

/** Verifies a credential's signature and validity period. @throws CodedError `credential.invalid`; `credential.clocks_apart` if it is not valid yet */
export function verifyCredential(
  rootPublicKey: Uint8Array,
  scopeId: ScopeId,
  signed: SignedCredential,
  nowUnixMs: number,
): Credential {
  const credential = verifyCredentialSignature(rootPublicKey, scopeId, signed)
  if (nowUnixMs < credential.notBeforeUnixMs) {
    throw clocksApart(nowUnixMs, credential.notBeforeUnixMs + LIMITS.credentialClockSkewMs)
  }
  if (nowUnixMs >= credential.notAfterUnixMs) {
    throw invalid(credential.peerId, `it expired at ${date(credential.notAfterUnixMs)}`)
  }
  return credential
}

/** The clock of a machine that runs this program is certainly wrong if it shows an earlier time. */
const PROGRAM_EPOCH_UNIX_MS = Date.UTC(2026, 0)

/**
 * Refuses a clock that fits neither this machine's credential nor the lifetime of this program. The credential alone cannot decide,
 * because it may have been issued by a wrong clock.
 * @throws CodedError `credential.clocks_apart`
 */
export function checkClockAtStart({ notBeforeUnixMs, notAfterUnixMs }: Credential, nowUnixMs: number): void {
  const isWithin = (from: number, to: number): boolean => from <= nowUnixMs && nowUnixMs < to
  if (isWithin(notBeforeUnixMs, notAfterUnixMs)) return
  if (isWithin(PROGRAM_EPOCH_UNIX_MS, PROGRAM_EPOCH_UNIX_MS + LIMITS.credentialValidityMs)) return
  const when = nowUnixMs < notBeforeUnixMs ? 'before' : 'long after'
  const joined = formatLocalTime(notBeforeUnixMs + LIMITS.credentialClockSkewMs)
  throw CodedError.fromShape({
    code: 'credential.clocks_apart',
    message: `the clock of this machine shows ${formatLocalTime(nowUnixMs)}, which is ${when} it joined its mesh (${joined})`,
    hint: 'set the clock, for example with `sudo timedatectl set-ntp true`, and try again; all data is kept',
  })
}

/** Compares the clock with a new credential. After a repeated request, that is as old as the invite at most. @throws CodedError `credential.clocks_apart` */
export function checkClockAtJoin({ notBeforeUnixMs }: Credential, nowUnixMs: number): void {
  const issuedUnixMs = notBeforeUnixMs + LIMITS.credentialClockSkewMs
  if (nowUnixMs - issuedUnixMs > LIMITS.inviteTtlMsMax + LIMITS.credentialClockSkewMs)
    throw clocksApart(nowUnixMs, issuedUnixMs)
}

/** When the holder's membership expires; `undefined` if the invite set no limit. */
export function credentialExpiryOf({ notBeforeUnixMs, notAfterUnixMs }: Credential): UnixMs | undefined {
  const isUsual = notAfterUnixMs - notBeforeUnixMs > LIMITS.credentialValidityMs
  return isUsual ? undefined : unixMs(notAfterUnixMs)
}

/** The holder's effective role. A credential with both `worker` and `submitter` counts as `worker`. */
export function roleOfCredential({ roles }: Pick<Credential, 'roles'>): Role {
  if (roles.includes('admin') || roles.includes('mesh')) return 'admin'
  return roles.includes('worker') ? 'worker' : 'submitter'
}

function tryParse(bytes: Uint8Array): Credential | CodedError {
  try {
    return decode(statement, bytes, 'credential')
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause
    return new CodedError('credential.invalid', { peer: 'a peer', reason: cause.message }, { cause })
  }
}

function invalid(peer: string, reason: string): CodedError {
  return new CodedError('credential.invalid', { peer, reason })
}

/** @param issuedUnixMs a credential's issue time, and so a lower bound for the issuer's current clock. */
function clocksApart(nowUnixMs: number, issuedUnixMs: number): CodedError {
  const hours = Math.round(Math.abs(issuedUnixMs - nowUnixMs) / 3_600_000)
  return new CodedError('credential.clocks_apart', {
    difference: hours < 72 ? `${hours} hours` : `${Math.round(hours / 24)} days`,
    here: date(nowUnixMs),
    there: date(issuedUnixMs),
  })
}

const date = (unixMs: number): string => new Date(unixMs).toISOString()
