import { z } from 'zod'
import {
  count,
  leaseIdField,
  leaseIdInputSchema,
  list,
  nodeIdField,
  number,
  scopeKeyField,
  unixMsField,
} from './fields.ts'

const leaseSchema = z.lazy(() =>
  z.object({
    leaseId: leaseIdField,
    scopeKey: scopeKeyField,
    holder: nodeIdField,
    ttlMs: number,
    grantedUnixMs: unixMsField,
    renewals: count,
    /** The lease has been revoked, and its holder is stopping the work. */
    revoked: z.boolean(),
  }),
)
export type LeaseView = z.infer<typeof leaseSchema>

export const leasesSchema = list(leaseSchema)

export const revokeRequestSchema = z.object({ leaseId: leaseIdInputSchema, force: z.boolean() })
export type RevokeRequest = z.infer<typeof revokeRequestSchema>
