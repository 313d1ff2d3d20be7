/** `populi secret`: the values that this machine keeps for `--secret`. No call returns a value. */

import { z } from 'zod'
import { call, list, NO_AUDIT, secretName, secretValue, unixMsField } from '../../node/control/index.ts'
import { SUBMITTING_ROLES } from '../../node/roles/index.ts'

const storedSchema = z.object({ name: secretName, setUnixMs: unixMsField })
export type StoredSecretView = z.infer<typeof storedSchema>

export const SECRET_CALLS = {
  secrets: call({
    route: 'GET /v1/secrets',
    roles: SUBMITTING_ROLES,
    output: list(storedSchema),
    audit: NO_AUDIT,
  }),
  /** Stores a secret, replacing any earlier value. Tasks that are still queued get the new value. */
  setSecret: call({
    route: 'POST /v1/secrets/set',
    roles: SUBMITTING_ROLES,
    input: z.object({ name: secretName, value: secretValue }),
    output: storedSchema,
    audit: ({ name }) => ({ action: 'secret.set', subject: name }),
  }),
  removeSecret: call({
    route: 'POST /v1/secrets/remove',
    roles: SUBMITTING_ROLES,
    input: z.object({ name: secretName }),
    audit: ({ name }) => ({ action: 'secret.remove', subject: name }),
  }),
}
