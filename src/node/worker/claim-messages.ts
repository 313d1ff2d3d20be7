/** How a submitter keeps the places of its waiting tasks in a worker's queue (`reservations.ts`). */

import { z } from 'zod'
import { LIMITS, resourcesSchema } from '../../base/index.ts'
import { shareSchema } from '../../task/index.ts'
import { peerRequest } from '../peers/request.ts'
import { SUBMITTING_ROLES } from '../roles/role-table.ts'

/** The long-poll timeout of a claim request. Claims are dropped if no new request follows an answer within this time. */
export const CLAIM_POLL_MS = 2000
const ALL_CLAIMS_MAX = LIMITS.claimsMax + LIMITS.gpuClaimsMax

const taskNumber = z.int().positive()
const taskNumbers = z.array(taskNumber).max(ALL_CLAIMS_MAX)
const name = z.string().max(LIMITS.idBytesMax)

const claimSchema = z.object({
  taskId: taskNumber,
  need: z.object({ cores: z.number().nonnegative(), memoryMib: z.number().nonnegative() }),
  priority: z.int().min(0).max(LIMITS.taskPriorityMax),
  /** It has replaced a waiting task, and so queues before the later claims of its submitter. Workers before version 0.6 ignore this. */
  isSuccessor: z.boolean().optional(),
  /** See `GpuRequest`. Only for a worker whose record has `gpus_held`. */
  gpus: z
    .object({
      resources: resourcesSchema,
      share: shareSchema,
      usedElsewhere: z.int().nonnegative(),
      drainsElsewhere: z.boolean(),
      isPreparing: z.boolean(),
    })
    .optional(),
})
export type CapacityClaim = z.output<typeof claimSchema>

const answerSchema = z.object({
  /** The tasks that can start. */
  ready: taskNumbers,
  /** The GPUs that are held back for each task. One that is not ready waits for more. */
  held: z
    .array(z.object({ taskId: taskNumber, uuids: z.array(name).max(LIMITS.gpuDevicesMax).readonly() }))
    .max(ALL_CLAIMS_MAX),
  /** While one of the tasks is being prepared: the GPUs that no task has or is about to get. */
  open: z.array(name).max(LIMITS.gpuDevicesMax).optional(),
  /** The highest priority with which another submitter waits for GPUs. */
  rivalPriority: claimSchema.shape.priority.optional(),
  /** The tasks that wait for GPUs, in their order: the ids of the asker's, and the shares of the others. A guest gets empty shares. */
  order: z.array(z.union([taskNumber, shareSchema])).max(LIMITS.listedClaimsMax),
})
export type ClaimAnswer = z.output<typeof answerSchema>
export const NO_ANSWER: ClaimAnswer = { ready: [], held: [], order: [] }

const requestSchema = answerSchema.partial().extend({
  claims: z.array(claimSchema).max(ALL_CLAIMS_MAX),
  ready: taskNumbers,
})
export type ClaimRequest = z.output<typeof requestSchema>

/**
 * Replaces the submitter's claims on this worker. Long poll: responds once it has something else than the request repeats. Nodes before
 * version 0.6 know no `held`, and their answer is `ready` alone.
 */
export const CLAIM_CAPACITY_RPC = peerRequest('worker.claim', {
  roles: SUBMITTING_ROLES,
  input: requestSchema,
  output: z.union([taskNumbers, answerSchema]),
})

/** The order counts only beside other submitters, since each knows that of its own tasks. */
export const fingerprintAnswer = ({
  ready,
  held = [],
  rivalPriority,
  order = [],
  open,
}: Omit<ClaimRequest, 'claims'>): string =>
  `${ready} ${open} ${rivalPriority} ${held.map(({ taskId, uuids }) => `${taskId}:${uuids}`)} ${rivalPriority === undefined ? '' : order}`
