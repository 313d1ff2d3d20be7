/** The messages by which nodes prepare a takeover: see `takeovers.ts`. Version 0.1 does not know them. */

import { z } from 'zod'
import { LIMITS, logIndex, type PeerId, type ScopeKey, term } from '../../base/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import { ADMIN } from '../roles/role-table.ts'

const peer = z.string().transform((value) => value as PeerId)
const peers = z.array(peer).max(LIMITS.rosterMax).readonly()

/** Which machines are about to be expelled. */
const questionSchema = z.object({ without: peers })

/** The copy of the authority's log and state at one node. */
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
  /** The longest time to live of a lease that the node asks for or knows. */
  ttlMs: z.number().nonnegative(),
})
export type ReplicaStatus = Readonly<z.output<typeof copyStateSchema>>

const orderSchema = z.object({
  /** How long leases unknown to the new leader may remain valid. */
  waitMs: z.number().nonnegative().max(LIMITS.leaseTtlMsMax),
  /** Machines that could not be reached, and may still follow the old voters. */
  silent: peers,
})
export type TakeoverOrder = Readonly<z.output<typeof orderSchema>>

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
/** The leader asks a submitter whether a key is new, which means that no node can hold a lease for it. */
export const IS_KEY_NEW = peerRequest('takeover.is_new', {
  roles: ADMIN,
  input: keySchema,
  output: z.boolean(),
})
