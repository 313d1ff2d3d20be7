/** The requests between a worker, the submitter of its task, and the source of a data set. */

import { z } from 'zod'
import { datasetStatesSchema, fixedDatasetsSchema, LIMITS } from '../../../base/index.ts'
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
  input: z.object({ path, wantsState: z.boolean().optional() }),
  output: z.object({ state: id.optional() }),
})
/** From a worker to the source. `copy` names the transfer, as for `populi cp`. */
export const SERVE_DATASET = peerRequest('datasets.serve', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({ path, copy: id, task: id, submitter: id }),
  output: z.object(servedTreeAccessSchema.shape),
})
/** From the machine that serves to the submitter: fails unless the worker has a task with this folder of the source, which by default is the sender. */
export const CONFIRM_DATASET = peerRequest('datasets.confirm', {
  roles: ALL,
  isIdempotent: true,
  input: z.object({ path, task: id, worker: id, source: id.optional() }),
  output: EMPTY_OBJECT_SCHEMA,
})

/** From a worker to the submitter: which state the task has, and who has it. A worker that has the turn keeps it by asking again. */
export const TAKE_DATASET = peerRequest('datasets.take', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({
    task: id,
    name: path,
    /** The state that the worker has now. The first one is fixed. */
    has: datasetStatesSchema.element.extend({ ageMs: z.number().min(0).optional() }).optional(),
    /** The worker gives its turn back. */
    yields: z.boolean().optional(),
  }),
  /** `owner` is the task or array for which the state holds. Without `fixed` and `hasTurn`, another worker is taking the data. */
  output: z.object({
    owner: id,
    fixed: fixedDatasetsSchema.element.optional(),
    hasTurn: z.boolean(),
    /** The source has yet to download results of the task's `--after`. */
    isSourceOutdated: z.boolean().optional(),
    /** If the data set has such results: the only states that may serve while the source is off. */
    fallbacks: z.array(id).max(LIMITS.resultsNeededTasksMax).optional(),
    /** While the source is off, a copy that was last compared with it before this time does not serve. */
    checkedAfterUnixMs: z.number().optional(),
  }),
})
/** To any worker: the states that it has of a folder, the newest first. `checkedUnixMs` is by the clock of the source. */
export const LIST_VERSIONS = peerRequest('datasets.versions', {
  roles: ALL,
  isIdempotent: true,
  input: z.object({ source: id, path }),
  output: z.object({
    versions: z.array(z.object({ state: id, checkedUnixMs: z.number() })),
    isFetching: z.boolean(),
  }),
})
/** From a worker to another one that has the state. */
export const SERVE_VERSION = peerRequest('datasets.serve_version', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({ source: id, path, state: id, copy: id, task: id, submitter: id }),
  output: z.object(servedTreeAccessSchema.shape),
})
const tasks = z.array(id).max(LIMITS.datasetPinsMax)
/** From a worker to a submitter: which of these tasks have ended, so that their states may be evicted. */
export const LIST_ENDED_TASKS = peerRequest('datasets.ended', {
  roles: EXECUTING_ROLES,
  isIdempotent: true,
  input: z.object({ tasks }),
  output: z.object({ tasks }),
})
/** From a submitter to the workers that have the states of a task that has just ended. */
export const UNPIN_STATES = peerRequest('datasets.unpin', {
  roles: ALL,
  isIdempotent: true,
  input: z.object({ task: id }),
  output: EMPTY_OBJECT_SCHEMA,
})
