/** The control calls of `populi guests`. */

import { z } from 'zod'
import { defineCall, list, nodeIdField, optional, text } from '../../node/control/index.ts'
import { ALL, EXECUTING_ROLES } from '../../node/roles/index.ts'

const blockerField = optional(z.object({ reason: text, cause: text, hint: text }))
const shareFlags = { privateFiles: z.boolean(), hostNetwork: z.boolean() }

const guestsSchema = z.lazy(() =>
  z.object({
    lends: z.boolean(),
    /** Why this machine cannot confine guests. */
    obstacle: blockerField,
    /** Why guests cannot have a network of their own here. */
    noOwnNetwork: optional(z.object({ cause: text, hint: text })),
    submitters: list(
      z.object({
        nodeId: nodeIdField,
        isTrusted: z.boolean(),
        obstacle: blockerField,
        reaches: optional(z.object({ paths: list(z.object({ name: text, path: text })), ...shareFlags })),
      }),
    ),
    /** The machines with the role worker. A trusted one gets this machine's secrets without being named. */
    workers: list(z.object({ nodeId: nodeIdField, isTrusted: z.boolean() })),
  }),
)
export type GuestsView = z.infer<typeof guestsSchema>

export const GUESTS_CALLS = {
  /** Trusts or confines a submitter or worker on this machine, tests the sandbox, and returns the effective settings. */
  guests: defineCall({
    route: 'POST /v1/guests',
    roles: ALL,
    input: z.object({ change: optional(z.object({ node: text, isTrusted: z.boolean() })) }),
    output: guestsSchema,
    // Each trial of the sandbox has its own timeout, which is longer than that of a call.
    isSlow: true,
    audit: ({ change }) =>
      change && { action: change.isTrusted ? 'guest.trust' : 'guest.confine', subject: change.node },
  }),
  /** Replaces what this machine shares with a guest. */
  shareWithGuest: defineCall({
    route: 'POST /v1/guests/share',
    roles: EXECUTING_ROLES,
    input: z.object({ node: text, paths: list(text), ...shareFlags }),
    output: z.object({}),
    audit: ({ node }) => ({ action: 'guest.share', subject: node }),
  }),
}
