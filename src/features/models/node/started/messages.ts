/** The requests of a node with a model server to the machines of its helpers. */

import { z } from 'zod'
import { NO_FIELDS, peerRequest } from '../../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../../node/roles/index.ts'

const port = z.int().min(1).max(65_535)

/** A free port for a helper. It is refused while the machine clears its GPUs for other work. */
export const HELPER_PORT = peerRequest('models.helper_port', {
  roles: SUBMITTING_ROLES,
  input: NO_FIELDS,
  output: z.object({ port }),
})

/** Marks a running task of the caller as a helper. The task is stopped when these polls stop. */
export const POLL_HELPER = peerRequest('models.helper', {
  roles: SUBMITTING_ROLES,
  input: z.object({ taskId: z.string().regex(/^\d{1,20}$/), port }),
  output: z.object({
    listens: z.enum(['not', 'on_loopback', 'beyond_loopback']),
    /** The owner or other work wants the GPU. */
    mustLeave: z.boolean(),
  }),
})
