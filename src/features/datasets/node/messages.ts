/** The requests between a worker, the submitter of its task, and the source of a data set. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN, ALL, EXECUTING_ROLES } from '../../../node/roles/index.ts'
import { servedTreeAccessSchema } from '../../files/process/index.ts'

const id = z.string().min(1).max(LIMITS.idBytesMax)
const path = z
  .string()
  .min(1)
  .max(LIMITS.copyPathCharsMax)
  .regex(/^[^\0]*$/)

/** To the source, at a submission: refuses a folder that can be no data set. */
export const INSPECT_DATASET = peerRequest('datasets.inspect', {
  roles: ADMIN,
  isIdempotent: true,
  input: z.object({ path }),
  output: EMPTY_OBJECT_SCHEMA,
})
/** From a worker to the source. `copy` names the transfer, as for `populi cp`. */
export const SERVE_DATASET = peerRequest('datasets.serve', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({ path, copy: id, task: id, submitter: id }),
  output: z.object(servedTreeAccessSchema.shape),
})
/** From the source to the submitter: fails unless the worker has a task with this folder of the source. */
export const CONFIRM_DATASET = peerRequest('datasets.confirm', {
  roles: ALL,
  isIdempotent: true,
  input: z.object({ path, task: id, worker: id }),
  output: EMPTY_OBJECT_SCHEMA,
})
/** From the worker of an array member to its submitter: the task or array whose check of the data sets holds for it. */
export const FIND_CHECKED_TASK = peerRequest('datasets.checked_task', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({ task: id }),
  output: z.object({ task: id }),
})
/** From the source to a worker: the state of its copy, if it has a complete one. */
export const DESCRIBE_COPY = peerRequest('datasets.describe', {
  roles: ALL,
  isIdempotent: true,
  input: z.object({ path }),
  output: z.object({ state: id.optional(), isFetching: z.boolean() }),
})
