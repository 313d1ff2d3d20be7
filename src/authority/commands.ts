/**
 * The commands of the authority, as log entries. The leader proposes a command on behalf of a requester. It takes the
 * requester's peer id from the authenticated connection, never from the message.
 */

import { z } from 'zod'
import { decode, encode, LIMITS, type PeerId, type UnixMs } from '../base/index.ts'
import {
  admissionTermsSchema,
  boundedBytesSchema,
  boundedTextSchema,
  count,
  leaseId,
  peer,
  revokeReasonSchema,
  scopeKey,
  ttlMs,
  unixMs,
} from './fields.ts'
import { LEGACY_COMMANDS } from './legacy-commands.ts'
import { LEADER_SCHEDULE_COMMANDS, SCHEDULE_COMMANDS } from './schedule-rows.ts'

/** Opens a session. The entry's index becomes the client id by which repeated requests are recognized. */
const openSession = z.object({ type: z.literal('session.open') })

/** Gives `holder` the right to execute `scopeKey`, for `ttlMs`. */
const grantLease = z.object({ type: z.literal('lease.grant'), scopeKey, holder: peer, ttlMs })

/** Restarts the lease's TTL, and raises it to `ttlMs` if given. A lease never gets shorter. */
const renewLease = z.object({ type: z.literal('lease.renew'), leaseId, ttlMs: ttlMs.optional() })

/**
 * Sent by the holder once its work has stopped. The grantor may also release the lease before the first renewal, if it knows that the
 * holder was never informed of the lease or has refused it.
 */
const releaseLease = z.object({ type: z.literal('lease.release'), leaseId })

/**
 * Revokes a lease. Without `force` the lease can no longer be renewed, and its key stays taken ("cooling") until the holder has released
 * it or its span has passed. With `force` the key is free at once, and single ownership is waived.
 *
 * Only a peer whose credential has the role `admin` may ask. The proposing leader checks this, because a pure core cannot read
 * credentials. The core records the requester with the lease.
 */
const revokeLease = z.object({
  type: z.literal('lease.revoke'),
  leaseId,
  force: z.boolean(),
  reason: revokeReasonSchema.optional(),
})

/** Proposed only by the leader. `term` and `renewals` let replicas ignore an expiry after a leader change or a newer renewal. */
const expireLeases = z.object({
  type: z.literal('lease.expire'),
  term: count,
  leases: z.array(z.object({ leaseId, renewals: count })).max(LIMITS.expireBatchMax),
})

const createInvite = z.object({
  type: z.literal('invite.create'),
  inviteId: boundedTextSchema(LIMITS.idBytesMax),
  /** A key derived from the invite's secret, for verifying that a joining machine knows the secret. Only the invite holds the secret itself. */
  derivedKey: boundedBytesSchema(LIMITS.inviteKeyBytesMax),
  expiresUnixMs: unixMs,
  /** The role and duration to grant. Set if the inviter signs the credential with its own key (ADR 0048). */
  admits: admissionTermsSchema.optional(),
})

/** A signed credential, and the addresses of its owner. */
export const rosterEntrySchema = z.object({
  peer,
  nodeId: boundedTextSchema(63),
  statement: boundedBytesSchema(LIMITS.credentialBytesMax),
  signature: boundedBytesSchema(LIMITS.credentialBytesMax),
  addresses: z.array(boundedTextSchema(LIMITS.addressBytesMax)).max(LIMITS.addressesMax),
})

/** Adds a machine to the roster and consumes its invite. The leader verifies proof and credential first: the state machine has no cryptography. */
const admit = z.object({
  type: z.literal('roster.admit'),
  inviteId: boundedTextSchema(LIMITS.idBytesMax),
  entry: rosterEntrySchema,
})

/** Adds the founding machine to the roster. `populi init` writes this into the log before any other command. */
const found = z.object({ type: z.literal('roster.found'), entry: rosterEntrySchema })

export const clientCommandSchema = z.discriminatedUnion('type', [
  openSession,
  grantLease,
  renewLease,
  releaseLease,
  revokeLease,
  createInvite,
  admit,
  ...LEGACY_COMMANDS,
  ...SCHEDULE_COMMANDS,
])

export const commandSchema = z.discriminatedUnion('type', [
  ...clientCommandSchema.options,
  expireLeases,
  found,
  ...LEADER_SCHEDULE_COMMANDS,
])

/** The commands that a node may request. */
export type ClientCommand = z.output<typeof clientCommandSchema>
/** All commands, including those that only the leader proposes. */
export type AuthorityCommand = z.output<typeof commandSchema>
export type CommandOf<Type extends AuthorityCommand['type']> = Extract<AuthorityCommand, { type: Type }>
export type RosterEntry = z.output<typeof rosterEntrySchema>

/** Identifies one request over all its retries. */
export interface RequestId {
  /** Index of the `session.open` entry. */
  readonly session: number
  /** 1, 2, 3, … within the session. */
  readonly sequence: number
  /** The requester has received the answers to all lower sequence numbers, so the authority can drop them from its cache. */
  readonly answeredBelow: number
}

/** A command in the log. */
export interface Proposal {
  readonly requester: PeerId
  /** Absent for `session.open` and for the leader's own commands. */
  readonly request?: RequestId | undefined
  /** The leader's wall clock at the proposal. It is shown to users, and never decides when a lease expires. */
  readonly atUnixMs: UnixMs
  readonly command: AuthorityCommand
}

/** A request on its way from any node to the leader. */
export interface ClientRequest {
  readonly request?: RequestId | undefined
  readonly command: ClientCommand
}

export const encodeRosterEntry = (value: RosterEntry): Uint8Array => encode(value)
export const decodeRosterEntry = (data: Uint8Array): RosterEntry =>
  decode(rosterEntrySchema, data, 'roster entry')
