/** How a submitter has a worker prepare a task that waits for GPUs (ADR 0126). */

import { z } from 'zod'
import { resourcesSchema } from '../../base/index.ts'
import { executionOutcomeSchema, stepProgressSchema, workSchema } from '../../task/index.ts'
import { peerRequest } from '../peers/request.ts'
import { SUBMITTING_ROLES } from '../roles/role-table.ts'

/** The long-poll timeout, and so the interval of progress reports. */
export const PREPARATION_POLL_MS = 500
/** A preparation ends when its submitter has not asked for this long. */
export const PREPARATION_SILENCE_MS = 10_000

const requestSchema = z.object({
  taskId: z.int().positive(),
  /** Absent to end the preparation. The command itself never runs, but a setup that it has does. */
  task: z.object({ work: workSchema, resources: resourcesSchema }).optional(),
  /** The submitter knows of no earlier preparation, which has probably failed while it restarted. */
  isNew: z.boolean().optional(),
})
export type PreparationRequest = z.output<typeof requestSchema>

const statusSchema = z.object({
  /** `over` includes a worker that does not want to. The attempt does whatever is left. */
  state: z.enum(['fetching', 'setting_up', 'over']),
  progress: stepProgressSchema.optional(),
  failure: executionOutcomeSchema.optional(),
})
export type PreparationStatus = z.output<typeof statusSchema>

/** The first request starts the preparation. Only for a worker whose record has `gpus_held`. */
export const PREPARE_TASK_RPC = peerRequest('worker.prepare', {
  roles: SUBMITTING_ROLES,
  isIdempotent: true,
  input: requestSchema,
  output: statusSchema,
})
