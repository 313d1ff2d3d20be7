/**
 * An invite is one string with everything that a new machine needs, so that it can be pasted:
 *
 *     populi2.<base64url of: length (2 bytes), content (CBOR), checksum (4 bytes)>
 *
 * The content is [URLs, root fingerprint, invite id, secret, expiry, public key of the inviting machine, optional traits];
 * the scope id follows from the fingerprint. Length and checksum detect honest mistakes, and tell a paste that was cut off from a
 * mistyped one. The protection against an attacker is the secret (256 bits).
 *
 * The authority stores a key *derived* from the secret (HKDF-SHA256, RFC 5869), bound to invite and scope. See ADR
 * 0005.
 */
import { createHash, hkdfSync, randomBytes } from 'node:crypto'
import { z } from 'zod'
import {
  bytesSchema,
  CodedError,
  decode,
  encode,
  type InviteId,
  invalidInput,
  LIMITS,
  type Role,
  type ScopeId,
  type UnixMs,
  unixMs,
} from '../../base/index.ts'
import {
  INVITE_CHECKSUM_BYTES as CHECKSUM_BYTES,
  findInvitesInText,
  fromBase64url,
  INVITE_LENGTH_BYTES as LENGTH_BYTES,
  toBase64url,
} from '../../contract/index.ts'
import { base32, rootFingerprintOf, scopeIdOfFingerprint } from './scope.ts'

/** The settings that `populi invite --like` copies to the new machine. They grant no rights, so the invite text can carry them. */
export const machineTraitsSchema = z.object({
  labels: z.array(z.string().max(LIMITS.labelCharsMax)).max(LIMITS.labelsMax).readonly(),
  /** The fleet role to copy. Never `legacy`, because the replacement for a machine that is being phased out is not legacy itself. */
  fleetRole: z.enum(['production', 'workstation']).optional().catch(undefined),
})
export type MachineTraits = z.output<typeof machineTraitsSchema>

const PREFIX = /^populi(\d{1,4})\./
const FORMAT = 2
const ID_BYTES = 16
const SECRET_BYTES = 32

/** A parsed invite, as the joining machine uses it. Contains a secret and must not be logged. */
export interface Invite {
  readonly urls: readonly string[]
  readonly scopeId: ScopeId
  /** SHA-256 of the root public key. */
  readonly rootFingerprint: Uint8Array
  /** The public key of the admitting machine. */
  readonly hostKey: Uint8Array
  readonly traits?: MachineTraits
  readonly inviteId: InviteId
  /** The 32-byte key derived from the invite's secret. The authority stores the same key in its `InviteRecord`. */
  readonly derivedKey: Uint8Array
  readonly expiresUnixMs: UnixMs
}

/** An invite as the authority stores it. `derivedKey` is confidential, although the invite's secret cannot be computed from it. */
export interface InviteRecord {
  readonly inviteId: string
  readonly derivedKey: Uint8Array
  readonly expiresUnixMs: number
  /** The peer that used the invite. */
  readonly usedBy?: string | undefined
  /** The role and membership duration that the invite grants. An invite without them admits nobody: it only renames a roster entry. */
  readonly admits?: { readonly role: Role; readonly forMs?: number | undefined } | undefined
  /** The machine that created the invite. Set if and only if `admits` is. */
  readonly by?: string | undefined
}

interface CreatedInvite {
  /** The string for `populi join`. It is a secret: shown once, never logged. */
  readonly text: string
  /** The URLs in the invite, truncated to `LIMITS.inviteUrlsMax`. */
  readonly urls: readonly string[]
  readonly record: InviteRecord
}

const digest = bytesSchema.refine((bytes) => bytes.length === 32)
const contentSchema = z.tuple([
  z.array(z.string().max(LIMITS.inviteUrlCharsMax)).min(1).max(LIMITS.inviteUrlsMax),
  digest,
  bytesSchema.refine((bytes) => bytes.length === ID_BYTES),
  digest,
  z.number().int().nonnegative().max(8.64e15),
  digest,
  machineTraitsSchema.optional(),
])
type Content = z.output<typeof contentSchema>

/**
 * @param init.urls façade URLs, the best first. Only scheme, host and port are used.
 * @throws CodedError `input.invalid` when there is no URL, one is not http(s), or the time to live is out of range.
 */
export function createInvite(init: {
  readonly rootPublicKey: Uint8Array
  /** The public key of the inviting machine. */
  readonly hostKey: Uint8Array
  /** Settings to copy to the new machine. */
  readonly traits?: MachineTraits | undefined
  readonly urls: readonly string[]
  readonly ttlMs: number
  readonly nowUnixMs: number
}): CreatedInvite {
  const urls = [...new Set(init.urls.map(originOf))].slice(0, LIMITS.inviteUrlsMax)
  if (urls.length === 0) throw new CodedError('enrol.no_address')
  if (!(init.ttlMs >= LIMITS.inviteTtlMsMin && init.ttlMs <= LIMITS.inviteTtlMsMax)) {
    const accepts = `${LIMITS.inviteTtlMsMin} to ${LIMITS.inviteTtlMsMax} milliseconds`
    throw invalidInput('lifetime of the invite in milliseconds', init.ttlMs, accepts)
  }
  const fingerprint = rootFingerprintOf(init.rootPublicKey)
  const id = randomBytes(ID_BYTES)
  const secret = randomBytes(SECRET_BYTES)
  const expiresUnixMs = Math.round(init.nowUnixMs + init.ttlMs)
  const inviteId = inviteIdOf(id)
  const traits = init.traits === undefined ? ([] as const) : ([init.traits] as const)
  return {
    text: pack([urls, fingerprint, id, secret, expiresUnixMs, init.hostKey, ...traits]),
    urls,
    record: {
      inviteId,
      derivedKey: deriveKey(secret, inviteId, scopeIdOfFingerprint(fingerprint)),
      expiresUnixMs,
    },
  }
}

/**
 * Reads the first valid invite in a text. The mesh decides whether it has expired, because this machine's clock may be
 * wrong.
 * @throws CodedError `enrol.invite_malformed` with the defect. The error never contains the text.
 */
export function parseInvite(text: string): Invite {
  const [urls, rootFingerprint, id, secret, expiresUnixMs, hostKey, traits] = firstContent(text)
  const inviteId = inviteIdOf(id)
  const scopeId = scopeIdOfFingerprint(rootFingerprint)
  return {
    urls: urls.map(originOf),
    scopeId,
    rootFingerprint,
    hostKey,
    ...(traits && { traits }),
    inviteId,
    derivedKey: deriveKey(secret, inviteId, scopeId),
    expiresUnixMs: unixMs(expiresUnixMs),
  }
}

function pack(content: Content): string {
  const bytes = encode(content)
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt16BE(bytes.length)
  const body = Buffer.concat([length, bytes])
  return `populi${FORMAT}.${toBase64url(Buffer.concat([body, checksum(body)]))}`
}

/** Decodes the first valid invite in `text`. If none is valid, throws the last candidate's error, since surrounding prose may mention `populi2.…`. */
function firstContent(text: string): Content {
  if (text.trim() === '') throw malformed('it is empty')
  if (text.length > LIMITS.inviteTextCharsMax)
    throw malformed(`it has ${text.length} characters, but the limit is ${LIMITS.inviteTextCharsMax}`)
  let failure = malformed('it does not contain "populi2."')
  for (const found of findInvitesInText(text))
    try {
      return unpack(found.text)
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      failure = thrown
    }
  throw failure
}

/** @param text an invite without spaces in it. */
function unpack(text: string): Content {
  const format = Number(PREFIX.exec(text)?.[1])
  if (format !== FORMAT)
    throw malformed(
      `it has format ${format}, but this version of populi reads format ${FORMAT}; install the same version on both machines`,
    )
  const tail = text.slice(text.indexOf('.') + 1)
  const stranger = tail.search(/[^A-Za-z0-9_-]/)
  if (stranger >= 0)
    throw malformed(`character ${text.length - tail.length + stranger + 1} cannot occur in an invite`)

  const bytes = Buffer.from(tail, 'base64url')
  const bodyBytes = bytes.length < LENGTH_BYTES ? undefined : LENGTH_BYTES + bytes.readUInt16BE(0)
  if (bodyBytes === undefined || bytes.length < bodyBytes + CHECKSUM_BYTES)
    throw malformed('its end is missing')
  const body = bytes.subarray(0, bodyBytes)
  if (fromBase64url(tail) === undefined || !checksum(body).equals(bytes.subarray(bodyBytes)))
    throw malformed('a character in it was changed')
  return parseContent(Uint8Array.from(body.subarray(LENGTH_BYTES)))
}

function parseContent(bytes: Uint8Array): Content {
  try {
    const parsed = decode(contentSchema, bytes, 'invite')
    for (const url of parsed[0]) originOf(url)
    return parsed
  } catch (cause) {
    if (cause instanceof CodedError) throw malformed('its content is not that of an invite')
    throw cause
  }
}

/** Reduces an http(s) URL to its origin, such as `http://10.0.0.2:9847`. */
function originOf(text: string): string {
  const url = URL.parse(text)
  const web = url?.protocol === 'http:' || url?.protocol === 'https:'
  if (url === null || !web || url.origin.length > LIMITS.inviteUrlCharsMax) throw invalidUrl(text)
  return url.origin
}

function deriveKey(secret: Uint8Array, inviteId: InviteId, scopeId: ScopeId): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', secret, inviteId, `populi-mesh/invite/v1 ${scopeId}`, 32))
}

const inviteIdOf = (id: Uint8Array): InviteId => base32(id) as InviteId

const checksum = (body: Uint8Array): Buffer =>
  createHash('sha256').update(`populi${FORMAT}`).update(body).digest().subarray(0, CHECKSUM_BYTES)

const malformed = (reason: string): CodedError => new CodedError('enrol.invite_malformed', { reason })

const invalidUrl = (got: string): CodedError =>
  invalidInput(
    'URL in the invite',
    got,
    `http://HOST:PORT or https://HOST:PORT with at most ${LIMITS.inviteUrlCharsMax} characters`,
  )
