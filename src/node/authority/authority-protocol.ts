import { z } from 'zod'
import { authorityAnswerSchema } from '../../authority/index.ts'
import {
  bytesSchema,
  type LeaseId,
  LIMITS,
  type PeerId,
  type ScopeKey,
  type UnixMs,
} from '../../base/index.ts'
import { EMPTY_BODY, peerErrorSchema, peerRequest } from '../peers/request.ts'
import { ADMIN, ALL } from '../roles/role-table.ts'

/** The rpc methods of the authority, and their bodies. */

const peer = z.string().transform((value) => value as PeerId)

const leaseRow = z.object({
  leaseId: z.number().transform((value) => value as LeaseId),
  scopeKey: z.string().transform((value) => value as ScopeKey),
  holder: peer,
  ttlMs: z.number(),
  grantedUnixMs: z.number().transform((value) => value as UnixMs),
  renewals: z.number(),
  revoked: z.boolean(),
})

const view = z.object({
  /** At most `LIMITS.leaseViewRowsMax` leases, ordered by id. `leasesTotal` is the full count. */
  leases: z.array(leaseRow).max(LIMITS.leaseViewRowsMax),
  leasesTotal: z.number(),
  leader: peer,
  voters: z.array(peer),
  learners: z.array(peer),
  /** The autopilot's human-readable advice about the voters. */
  advice: z.string().max(LIMITS.errorTextBytesMax).optional(),
  term: z.number(),
  commitIndex: z.number(),
  appliedIndex: z.number(),
})
export type AuthorityStatusReply = z.output<typeof view>

const reply = z.discriminatedUnion('type', [
  z.object({ type: z.literal('answer'), answer: authorityAnswerSchema }),
  z.object({ type: z.literal('view'), view }),
  /** The read index: the log up to `index` contains every write that was acknowledged before the request. */
  z.object({ type: z.literal('read'), index: z.int().nonnegative() }),
  /** The committed entry at `index` has removed the requester from the configuration. */
  z.object({ type: z.literal('forgotten'), index: z.int().positive(), term: z.int().positive() }),
  /** The responder is not the leader. Retry at `leader`, if it is set. */
  z.object({
    type: z.literal('redirect'),
    leader: peer.optional(),
  }),
  /** This request failed. The others in its batch may have succeeded. */
  z.object({ type: z.literal('error'), ...peerErrorSchema.shape }),
])
export type AuthorityReply = z.output<typeof reply>

/** Sends a batch of `ClientRequest`s and gets one reply each, in order. Requests are encoded separately, so a malformed one does not fail the rest. */
export const PROPOSE_COMMANDS_RPC = peerRequest('authority.request', {
  roles: ALL,
  input: z.array(bytesSchema).min(1).max(LIMITS.forwardBatchMax),
  output: z.array(reply).max(LIMITS.forwardBatchMax),
})
export const AUTHORITY_VIEW_RPC = peerRequest('authority.view', {
  roles: ALL,
  input: EMPTY_BODY,
  output: reply,
})
/** Returns a log index. A node that has applied the log up to this index can answer linearizable reads from its own state. */
export const READ_INDEX_RPC = peerRequest('authority.read', {
  roles: ADMIN,
  input: EMPTY_BODY,
  output: reply,
})
/** Sent by a node that has lost its log. The reply confirms that the node was removed from the Raft configuration. */
export const REJOIN_AUTHORITY_RPC = peerRequest('authority.rejoin', {
  roles: ALL,
  input: EMPTY_BODY,
  output: reply,
})
