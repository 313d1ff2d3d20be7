import { z } from 'zod'
import { LIMITS, ROLES } from '../../../base/index.ts'
import { list, optional, text, unixMsField } from './fields.ts'

export const inviteRequestSchema = z.lazy(() =>
  z.object({
    ttlMs: z.int().positive(),
    /** The rights of the new machine. The default is `admin`. */
    role: optional(z.enum(ROLES)),
    /** How long the new machine stays in the mesh. By default, until it leaves or is expelled. */
    forMs: optional(z.int().positive().max(LIMITS.credentialValidityMs)),
    /** The name of a current or former machine. The new machine copies its role, fleet role and labels. */
    like: optional(text),
  }),
)
export type InviteRequest = z.infer<typeof inviteRequestSchema>

export const inviteSchema = z.lazy(() =>
  z.object({
    /** The whole string for `populi join`. It is a secret: printed once, never logged. */
    invite: text,
    expiresUnixMs: unixMsField,
    urls: list(text),
    /** The settings copied from the machine named by the request's `like`. */
    like: optional(z.object({ role: z.enum(ROLES), labels: list(text), fleetRole: optional(text) })),
  }),
)
export type InviteView = z.infer<typeof inviteSchema>
