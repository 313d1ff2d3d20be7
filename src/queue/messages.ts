/** The messages between a submitter's queue and a worker: claims (ADR 0125) and preparations (ADR 0126). */

import { z } from 'zod'
import { LIMITS, resourcesSchema } from '../base/index.ts'
import { executionOutcomeSchema, shareSchema, stepProgressSchema, workSchema } from '../task/index.ts'

const ALL_CLAIMS_MAX = LIMITS.claimsMax + LIMITS.gpuClaimsMax

const taskNumber = z.int().positive()
const taskNumbers = z.array(taskNumber).max(ALL_CLAIMS_MAX)
const name = z.string().max(LIMITS.idBytesMax)

const claimSchema = z.object({
  taskId: taskNumber,
  need: z.object({ cores: z.number().nonnegative(), memoryMib: z.number().nonnegative() }),
  priority: z.int().min(0).max(LIMITS.taskPriorityMax),
  /** It has replaced a waiting task, and so queues before the later claims of its submitter. */
  isSuccessor: z.boolean().optional(),
  /** See `GpuRequest`. */
  gpus: z
    .object({
      resources: resourcesSchema,
      share: shareSchema,
      usedElsewhere: z.int().nonnegative(),
      drainsElsewhere: z.boolean(),
      isPreparing: z.boolean(),
      /** The time limit is sent once the task is prepared there. */
      timeoutMs: z.number().positive().optional(),
      graceMs: z.number().nonnegative().optional(),
      preemption: z.enum(['wanted', 'ordered']).optional(),
      hasRun: z.boolean().optional(),
    })
    .optional(),
})
export type CapacityClaim = z.output<typeof claimSchema>

const preemptionOfferSchema = z.object({
  taskId: taskNumber,
  /** How many tasks the worker would stop for it. Absent if that would not help. */
  stops: z.int().nonnegative().optional(),
  /** The work that they have not saved. Present for each task with `--preempt`. */
  lossMs: z.number().nonnegative().optional(),
})
export type PreemptionOffer = z.output<typeof preemptionOfferSchema>

export const claimAnswerSchema = z.object({
  /** The tasks that can start. */
  ready: taskNumbers,
  /** The GPUs that are held back for each task. One that is not ready waits for more. */
  held: z
    .array(z.object({ taskId: taskNumber, uuids: z.array(name).max(LIMITS.gpuDevicesMax).readonly() }))
    .max(ALL_CLAIMS_MAX),
  /** While one of the tasks is being prepared: the GPUs that no task has or is about to get. */
  open: z.array(name).max(LIMITS.gpuDevicesMax).optional(),
  preemptions: z.array(preemptionOfferSchema).max(ALL_CLAIMS_MAX).optional(),
  /** The highest priority with which another submitter waits for GPUs. */
  rivalPriority: claimSchema.shape.priority.optional(),
  /** The tasks that wait for GPUs, in their order: the ids of the asker's, and the shares of the others. A guest gets empty shares. */
  order: z.array(z.union([taskNumber, shareSchema])).max(LIMITS.listedClaimsMax),
})
export type ClaimAnswer = z.output<typeof claimAnswerSchema>
export const NO_ANSWER: ClaimAnswer = { ready: [], held: [], order: [] }

export const claimRequestSchema = claimAnswerSchema.extend({
  claims: z.array(claimSchema).max(ALL_CLAIMS_MAX),
})
export type ClaimRequest = z.output<typeof claimRequestSchema>

/** The order counts only beside other submitters, since each knows that of its own tasks. A loss grows all the time, so its size is left out. */
export const fingerprintAnswer = ({
  ready,
  held,
  rivalPriority,
  order,
  open,
  preemptions,
}: ClaimAnswer): string =>
  `${ready} ${open} ${rivalPriority} ${held.map(({ taskId, uuids }) => `${taskId}:${uuids}`)} ${rivalPriority === undefined ? '' : order} ${preemptions?.map(({ taskId, stops, lossMs }) => `${taskId}:${stops}:${lossMs !== undefined}`)}`

export const preparationRequestSchema = z.object({
  taskId: z.int().positive(),
  /** Absent to end the preparation. The command itself never runs, but a setup that it has does. */
  task: z.object({ work: workSchema, resources: resourcesSchema }).optional(),
  /** The submitter knows of no earlier preparation, which has probably failed while it restarted. */
  isNew: z.boolean().optional(),
})
export type PreparationRequest = z.output<typeof preparationRequestSchema>

export const preparationStatusSchema = z.object({
  /** `over` includes a worker that does not want to. The attempt does whatever is left. */
  state: z.enum(['fetching', 'setting_up', 'over']),
  progress: stepProgressSchema.optional(),
  failure: executionOutcomeSchema.optional(),
})
export type PreparationStatus = z.output<typeof preparationStatusSchema>
