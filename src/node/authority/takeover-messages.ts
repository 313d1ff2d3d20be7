/** The RPCs for a takeover, which starts a new Raft log after the voter majority is lost (`takeovers.ts`). */

import { z } from 'zod'
import { LIMITS, logIndex, type PeerId, type ScopeKey, term } from '../../base/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import { ADMIN } from '../roles/role-table.ts'

const peer = z.string().transform((value) => value as PeerId)
const peers = z.array(peer).max(LIMITS.rosterMax).readonly()

/** Which machines are about to be expelled. */
const questionSchema = z.object({ without: peers })

/** The status of one node's Raft replica, used to choose the node that takes over. */
const copyStateSchema = z.object({
  /** `false` when the node does not follow the log, or its disk has lost a part of it. */
  isUsable: z.boolean(),
  lastTerm: z.int().nonnegative().transform(term),
  lastIndex: z.int().nonnegative().transform(logIndex),
  /** True if the voters that remain after the expulsion can never form a majority. */
  isStopped: z.boolean(),
  /** The voters according to the node's log. */
  voters: peers,
  /** How long ago the node last had a connection to an expelled voter. */
  contactAgoMs: z.number().nonnegative(),
  /** The longest lease TTL that the node is configured to request or has in its replica. */
  ttlMs: z.number().nonnegative(),
})
export type ReplicaStatus = Readonly<z.output<typeof copyStateSchema>>

const orderSchema = z.object({
  /** How long leases unknown to the new leader may remain valid. */
  waitMs: z.number().nonnegative().max(LIMITS.leaseTtlMsMax),
  /** Machines that could not be reached, and may still follow the old voters. */
  silent: peers,
})
export type BeginTakeoverRequest = Readonly<z.output<typeof orderSchema>>

const keySchema = z.string().transform((value) => value as ScopeKey)

export const INSPECT_REPLICA = peerRequest('takeover.look', {
  roles: ADMIN,
  input: questionSchema,
  output: copyStateSchema,
})
/** Tells a node to take over. It replies once it is the leader. */
export const BEGIN_TAKEOVER = peerRequest('takeover.begin', {
  roles: ADMIN,
  input: orderSchema,
  output: EMPTY_BODY,
})
/** Sent by the leader to a submitter: does this lease key belong to a new task, so that no earlier lease on it can exist? */
export const IS_LEASE_KEY_NEW_RPC = peerRequest('takeover.is_new', {
  roles: ADMIN,
  input: keySchema,
  output: z.boolean(),
})
