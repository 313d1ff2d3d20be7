/** Requests and results of `populi expel`. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, number, optional, text, unixMsField } from './fields.ts'

const names = list(nodeIdField)

/** Whether a majority of the Raft voters is reachable without the expelled machines (`enough`) or not (`stopped`). */
const votes = z.enum(['enough', 'stopped'])

/**
 * Present when the expelled machines have the majority of the votes, so that another machine has to take over the lease
 * authority.
 */
const takeover = absent(
  z.object({
    /** The machine that takes over, because it has the newest replica. Absent if no machine with a replica is reachable. */
    by: absent(nodeIdField),
    /** Whether the machine that takes over is the one on which the command was run. */
    isHere: z.boolean(),
    /** `voters` lists all Raft voters, and `lostVoters` those that are being expelled. */
    voters: names,
    lostVoters: names,
    /** Unreachable machines. They may still follow the old voters until they learn of the expulsion. */
    silent: names,
    /** How long previously running tasks may have to wait after the takeover before they can restart. New tasks do not wait. */
    waitMs: number,
  }),
)

export const expulsionRequestSchema = z.lazy(() =>
  z.object({
    /** The names or peer ids of the machines. */
    nodes: z.array(text.min(1)).min(1).max(LIMITS.rosterMax).readonly(),
    /** Lets this machine leave even if the remaining voters then have no majority. */
    force: optional(z.boolean()),
  }),
)
export type ExpulsionRequest = z.infer<typeof expulsionRequestSchema>

/** A dry run of an expulsion: the consequences that it would have. */
export const expulsionPlanSchema = z.lazy(() =>
  z.object({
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
  }),
)
export type ExpulsionPlanView = z.infer<typeof expulsionPlanSchema>

export const expulsionSchema = z.lazy(() =>
  z.object({
    expelled: names,
    /** Machines that have acknowledged the expulsion. */
    confirmed: names,
    /** Machines that are offline or did not answer. They learn of the expulsion when they next connect to a peer. */
    silent: names,
    /** Machines of another protocol. They learn of the expulsion after the upgrade. */
    outdated: names,
    /** The number of the expelled machines' tasks that were running on this machine and are being stopped. */
    tasks: count,
    /** The number of open invites, all of which are revoked. */
    invites: count,
    /** The maximum time until the expelled machines' leases expire and their tasks can run elsewhere; 0 if they had no tasks. */
    leasesEndInMs: number,
    /** Admin orders that the expelled machines issued about other nodes, and that no longer apply. */
    orders: list(z.object({ node: nodeIdField, field: text })),
    returning: names,
    /** Whether the rest of the mesh accepted the expulsion. False if no machine acknowledged it, or if they cannot decide which side to trust. */
    isHeard: z.boolean(),
    /** If `isHeard` is false, the machine on which to repeat the command. `undefined` means on every other machine. */
    repeatOn: absent(nodeIdField),
    votes,
    missingVoters: names,
    takeover,
  }),
)
export type ExpulsionView = z.infer<typeof expulsionSchema>
