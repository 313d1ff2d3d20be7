/** The control call of `populi guests`. */

import { z } from 'zod'
import { defineCall, list, nodeIdField, optional, text } from '../../node/control/index.ts'
import { EXECUTING_ROLES } from '../../node/roles/index.ts'

const guestsSchema = z.object({
  lends: z.boolean(),
  /** Why this machine cannot confine guests. */
  obstacle: optional(z.object({ reason: text, cause: text, hint: text })),
  submitters: list(z.object({ nodeId: nodeIdField, isTrusted: z.boolean() })),
})
export type GuestsView = z.infer<typeof guestsSchema>

export const GUESTS_CALLS = {
  /** Trusts or confines a submitter on this machine, tests the sandbox, and returns the effective settings. */
  guests: defineCall({
    route: 'POST /v1/guests',
    roles: EXECUTING_ROLES,
    input: z.object({ change: optional(z.object({ node: text, isTrusted: z.boolean() })) }),
    output: guestsSchema,
    audit: ({ change }) =>
      change && { action: change.isTrusted ? 'guest.trust' : 'guest.confine', subject: change.node },
  }),
}
