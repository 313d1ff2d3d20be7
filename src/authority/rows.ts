/**
 * The rows of the replicated state, and their encoding for stores and snapshots.
 *
 * Rows that change with every request (leases, sessions, answers) are arrays that begin with their version, which take
 * half the time and bytes of a map. Invites and roster entries are written once and stay maps.
 */
import { z } from 'zod'
import {
  bytesSchema,
  decode,
  encode,
  type LeaseId,
  LIMITS,
  type PeerId,
  type ScopeKey,
  type UnixMs,
} from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer } from './answers.ts'
import { type RosterEntry, rosterEntrySchema } from './commands.ts'
import {
  admissionTermsSchema,
  boundedBytesSchema,
  boundedTextSchema,
  count,
  leaseId,
  peer,
  positiveIntSchema,
  revokeReasonSchema,
  scopeKey,
  ttlMs,
  unixMs,
} from './fields.ts'

/** The encoding of one table's rows. `decode` throws CodedError `wire.malformed`. */
export interface RowFormat<Row> {
  encode(row: Row): Uint8Array
  decode(value: Uint8Array): Row
}

const VERSION = z.literal(2, { error: 'another version of populi wrote it' })

const revocation = z.object({ by: peer, atUnixMs: unixMs, reason: revokeReasonSchema.optional() })

/** The legacy client that holds the lease: its name, and the expiry time that it received. */
interface LeaseClient {
  readonly nodeId: string
  readonly untilUnixMs: UnixMs
}

/** A live lease. A lease that has ended has no row. */
export type Lease = {
  leaseId: LeaseId
  scopeKey: ScopeKey
  holder: PeerId
  /** The node that requested the grant: the holder itself, or the submitter of a task for its worker. */
  grantor: PeerId
  ttlMs: number
  grantedUnixMs: UnixMs
  /** How many renewals were applied. After the first one, only the holder can release the lease. */
  renewals: number
  /** Present when the lease was revoked: it cannot be renewed, and its key stays taken until the lease ends. */
  revocation?: z.output<typeof revocation> | undefined
  readonly client?: LeaseClient
}
export type LegacyClientLease = Lease & { readonly client: LeaseClient }

const packedLease = z
  .tuple([VERSION, leaseId, scopeKey, peer, peer, ttlMs, unixMs, count, revocation.nullable()])
  .transform(
    ([, id, key, holder, grantor, ttl, grantedUnixMs, renewals, revoked]): Lease => ({
      leaseId: id,
      scopeKey: key,
      holder,
      grantor,
      ttlMs: ttl,
      grantedUnixMs,
      renewals,
      ...(revoked === null ? {} : { revocation: revoked }),
    }),
  )

/** Leases of legacy clients use row version 3, so that the encoding of node leases stays unchanged. */
const packedClientLease = z
  .tuple([z.literal(3), leaseId, scopeKey, peer, ttlMs, unixMs, count, z.string(), unixMs])
  .transform(
    ([, id, key, holder, ttl, grantedUnixMs, renewals, nodeId, untilUnixMs]): Lease => ({
      leaseId: id,
      scopeKey: key,
      holder,
      grantor: holder,
      ttlMs: ttl,
      grantedUnixMs,
      renewals,
      client: { nodeId, untilUnixMs },
    }),
  )

const anyPackedLease = z.union([packedLease, packedClientLease])

export const leaseFormat: RowFormat<Lease> = {
  encode: (lease) =>
    encode(lease.client === undefined ? packLease(lease) : packClientLease(lease, lease.client)),
  decode: (value) => decode(anyPackedLease, value, 'lease record'),
}

const packLease = (lease: Lease): readonly unknown[] => [
  2,
  lease.leaseId,
  lease.scopeKey,
  lease.holder,
  lease.grantor,
  lease.ttlMs,
  lease.grantedUnixMs,
  lease.renewals,
  lease.revocation ?? null,
]

const packClientLease = (lease: Lease, { nodeId, untilUnixMs }: LeaseClient): readonly unknown[] => [
  3,
  lease.leaseId,
  lease.scopeKey,
  lease.holder,
  lease.ttlMs,
  lease.grantedUnixMs,
  lease.renewals,
  nodeId,
  untilUnixMs,
]

export interface AuthoritySession {
  /** Log index of the last request. When there are too many sessions, the least recently used one is evicted. */
  readonly lastUsed: number
  readonly requester: string
  /** The requester has received the answers to all lower sequence numbers, so they are no longer cached. */
  readonly answeredBelow: number
}

const packedSession = z
  .tuple([VERSION, count, peer, positiveIntSchema])
  .transform(
    ([, lastUsed, requester, answeredBelow]): AuthoritySession => ({ lastUsed, requester, answeredBelow }),
  )

export const sessionFormat: RowFormat<AuthoritySession> = {
  encode: ({ lastUsed, requester, answeredBelow }) => encode([2, lastUsed, requester, answeredBelow]),
  decode: (value) => decode(packedSession, value, 'session record'),
}

interface RememberedAnswer {
  readonly sequence: number
  readonly answer: AuthorityAnswer
}

/** How many cached answers share one row: few enough that rewriting the row is cheap, and enough that most requests add no row. */
export const ANSWERS_PER_PAGE = 16
export const answerPageNumber = (sequence: number): number => Math.floor(sequence / ANSWERS_PER_PAGE)
export const answerPageKey = (session: string | number, page: number): string => `${session}/${page}`

/** The remembered answers of one session for `ANSWERS_PER_PAGE` successive sequences, in ascending order. */
export type CachedAnswerPage = readonly RememberedAnswer[]

const details = z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]))
const packedAnswer = z.union([
  z
    .tuple([positiveIntSchema, count, positiveIntSchema.nullable(), bytesSchema.nullable()])
    .transform(([sequence, id, ttl, data]): RememberedAnswer => {
      const more = { ...(ttl === null ? {} : { ttlMs: ttl }), ...(data === null ? {} : { data }) }
      return { sequence, answer: acceptedAnswer(id, more) }
    }),
  z.tuple([positiveIntSchema, z.string(), details]).transform(
    ([sequence, code, given]): RememberedAnswer => ({
      sequence,
      answer: { ok: false, code, details: given },
    }),
  ),
])

const packedPage = z
  .tuple([VERSION, z.array(packedAnswer).min(1).max(ANSWERS_PER_PAGE)])
  .transform(([, page]): CachedAnswerPage => page)

export const answerPageRowFormat: RowFormat<CachedAnswerPage> = {
  encode: (page) => encode([2, page.map(packAnswer)]),
  decode: (value) => decode(packedPage, value, 'answers record'),
}

function packAnswer({ sequence, answer }: RememberedAnswer): readonly unknown[] {
  return answer.ok
    ? [sequence, answer.id, answer.ttlMs ?? null, answer.data ?? null]
    : [sequence, answer.code, answer.details]
}

const invite = z.object({
  inviteId: boundedTextSchema(LIMITS.idBytesMax),
  derivedKey: boundedBytesSchema(LIMITS.inviteKeyBytesMax),
  expiresUnixMs: unixMs,
  admits: admissionTermsSchema.optional(),
  /** The machine that created the invite. Only that machine may admit the invited one. Set only together with `admits`. */
  by: peer.optional(),
  /** The peer that used the invite. The row is kept until the invite expires, so that this peer can retry if the answer was lost. */
  usedBy: peer.optional(),
})
export type Invite = z.output<typeof invite>

export const inviteFormat: RowFormat<Invite> = {
  encode: (row) => encode(row),
  decode: (value) => decode(invite, value, 'invite record'),
}

export const rosterFormat: RowFormat<RosterEntry> = {
  encode: (row) => encode(row),
  decode: (value) => decode(rosterEntrySchema, value, 'roster record'),
}
