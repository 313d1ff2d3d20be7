/** Requests and results of `populi expel`. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, number, optional, text, unixMsField } from './fields.ts'

const names = list(nodeIdField)

/** The state of the lease authority without the expelled machines. `stopped`: no majority of its voters can be reached. */
const votes = z.enum(['enough', 'stopped'])

/**
 * Present when the expelled machines have the majority of the votes, so that another machine has to take over the lease
 * authority.
 */
const takeover = absent(
  z.object({
    /** The machine with the newest copy of the state; absent when no machine that has one can be reached. */
    by: absent(nodeIdField),
    /** Whether the command was run on the machine `by`. */
    isHere: z.boolean(),
    /** All voters, and those of them that are expelled. */
    voters: names,
    lostVoters: names,
    /** Unreachable machines. They may still follow the old voters until they learn of the expulsion. */
    silent: names,
    /** How long tasks that were running may have to wait before they can start again. New ones do not wait. */
    waitMs: number,
  }),
)

export const expulsionRequestSchema = z.object({
  /** The names or peer ids of the machines. */
  nodes: z.array(text.min(1)).min(1).max(LIMITS.rosterMax).readonly(),
  /** This machine leaves even if the others have no majority without it. */
  force: optional(z.boolean()),
})
export type ExpulsionRequest = z.infer<typeof expulsionRequestSchema>

/** The consequences that an expulsion would have. */
export const expulsionPlanSchema = z.object({
  machines: list(
    z.object({
      node: nodeIdField,
      self: z.boolean(),
      isOut: z.boolean(),
      /** Whether the machine may issue admin orders and invites. */
      isAdmin: z.boolean(),
      isVoter: z.boolean(),
      lastSeenAgoMs: absent(number),
      lastAddress: absent(text),
    }),
  ),
  /** Other machines that joined in the last few days. If the expelled machine was stolen, one of them may belong to the thief. */
  newcomers: list(z.object({ node: nodeIdField, atUnixMs: unixMsField })),
  /** Expelled machines that would be readmitted, because they were expelled only by the machines in this request. */
  returning: names,
  votes,
  /** Voters that are offline. If they are permanently lost too, they should be expelled in the same request. */
  missingVoters: names,
  takeover,
})
export type ExpulsionPlanView = z.infer<typeof expulsionPlanSchema>

export const expulsionSchema = z.object({
  expelled: names,
  /** Machines that have acknowledged the expulsion. */
  confirmed: names,
  /** Machines that are offline or did not answer. They learn of the expulsion when they next connect to a peer. */
  silent: names,
  /** Machines whose version does not support expulsions. They follow a `retire` order instead. */
  outdated: names,
  /** The number of the expelled machines' tasks that were running on this machine and are being stopped. */
  tasks: count,
  /** The number of open invites, all of which are revoked. */
  invites: count,
  /** The longest time until tasks of the expelled machines can run elsewhere; 0 when they had none. */
  leasesEndInMs: number,
  /** Admin orders that the expelled machines issued about other nodes, and that no longer apply. */
  orders: list(z.object({ node: nodeIdField, field: text })),
  returning: names,
  /** False if no other machine has acknowledged the expulsion, or the others cannot decide which side to trust. */
  isHeard: z.boolean(),
  /** Where to repeat the command if `isHeard` is false; `undefined`: on each of the other machines. */
  repeatOn: absent(nodeIdField),
  votes,
  missingVoters: names,
  takeover,
})
export type ExpulsionView = z.infer<typeof expulsionSchema>
