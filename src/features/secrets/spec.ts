/** `populi secret`: the values that this machine keeps for `--secret`. No call returns a value. */

import { z } from 'zod'
import {
  defineCall,
  list,
  NO_AUDIT,
  secretNameSchema,
  secretValueSchema,
  unixMsField,
} from '../../node/control/index.ts'
import { SUBMITTING_ROLES } from '../../node/roles/index.ts'

const storedSchema = z.object({ name: secretNameSchema, setUnixMs: unixMsField })
export type StoredSecretView = z.infer<typeof storedSchema>

export const SECRET_CALLS = {
  secrets: defineCall({
    route: 'GET /v1/secrets',
    roles: SUBMITTING_ROLES,
    output: list(storedSchema),
    audit: NO_AUDIT,
  }),
  /** Stores a secret, replacing any earlier value. Tasks that are still queued get the new value. */
  setSecret: defineCall({
    route: 'POST /v1/secrets/set',
    roles: SUBMITTING_ROLES,
    input: z.object({ name: secretNameSchema, value: secretValueSchema }),
    output: storedSchema,
    audit: ({ name }) => ({ action: 'secret.set', subject: name }),
  }),
  removeSecret: defineCall({
    route: 'POST /v1/secrets/remove',
    roles: SUBMITTING_ROLES,
    input: z.object({ name: secretNameSchema }),
    audit: ({ name }) => ({ action: 'secret.remove', subject: name }),
  }),
}
