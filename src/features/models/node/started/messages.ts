/** The requests from a model server's node to the machines that lend it their GPUs through helper processes. */

import { z } from 'zod'
import { EMPTY_OBJECT_SCHEMA, peerRequest } from '../../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../../node/roles/index.ts'

const port = z.int().min(1).max(65_535)

/** Asks a machine for a free port for a GPU helper process. Refused while that machine is freeing its GPUs for other work. */
export const GET_FREE_HELPER_PORT = peerRequest('models.helper_port', {
  roles: SUBMITTING_ROLES,
  input: EMPTY_OBJECT_SCHEMA,
  output: z.object({ port }),
})

/** Marks a running task of the caller as a helper. The task is stopped when these polls stop. */
export const POLL_HELPER = peerRequest('models.helper', {
  roles: SUBMITTING_ROLES,
  input: z.object({ taskId: z.string().regex(/^\d{1,20}$/), port }),
  output: z.object({
    listens: z.enum(['not', 'on_loopback', 'beyond_loopback']),
    /** The helper must stop, for example because the machine's owner or another task needs the GPU. */
    mustLeave: z.boolean(),
    isHung: z.boolean(),
  }),
})
