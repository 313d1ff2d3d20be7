/** Expulsions as people see and give them. */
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
    /** The command was typed there. */
    isHere: z.boolean(),
    /** All voters, and those of them that are expelled. */
    voters: names,
    lostVoters: names,
    /** Machines that cannot be asked. They may still obey the old voters until they hear of the expulsion. */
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
      /** It may give orders and invite machines. */
      isAdmin: z.boolean(),
      isVoter: z.boolean(),
      lastSeenAgoMs: absent(number),
      lastAddress: absent(text),
    }),
  ),
  /** The other machines that joined in the last days. One of them may be the thief's. */
  newcomers: list(z.object({ node: nodeIdField, atUnixMs: unixMsField })),
  /** Expelled machines that would belong to the mesh again, because only these machines have expelled them. */
  returning: names,
  votes,
  /** Voters that are off. If they are lost, too, they should be expelled together with the others. */
  missingVoters: names,
  takeover,
})
export type ExpulsionPlanView = z.infer<typeof expulsionPlanSchema>

export const expulsionSchema = z.object({
  expelled: names,
  /** Machines that have confirmed it. */
  confirmed: names,
  /** Machines that are off or have not answered. They hear it when they meet another one. */
  silent: names,
  /** Machines whose version of populi knows no expulsions, and which follow the order to retire instead. */
  outdated: names,
  /** Running tasks of the expelled machines that end on this one. */
  tasks: count,
  /** Open invites, which are all void. */
  invites: count,
  /** The longest time until tasks of the expelled machines can run elsewhere; 0 when they had none. */
  leasesEndInMs: number,
  /** Orders of the expelled machines about others, which do not count any more. */
  orders: list(z.object({ node: nodeIdField, field: text })),
  returning: names,
  /** `false`: no other machine has confirmed it, or the others cannot know which side to believe. */
  isHeard: z.boolean(),
  /** Where to repeat the command in that case; `undefined`: on each of the other machines. */
  repeatOn: absent(nodeIdField),
  votes,
  missingVoters: names,
  takeover,
})
export type ExpulsionView = z.infer<typeof expulsionSchema>
