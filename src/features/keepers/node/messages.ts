/** The requests of a machine to the keeper of its tasks. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import {
  count,
  list,
  optional,
  runRequestSchema,
  taskIdField,
  taskSchema,
  text,
} from '../../../node/control/index.ts'
import { json, peerErrorSchema, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'

const taskId = text.regex(/^[1-9]\d{0,14}$/).pipe(taskIdField)
const word = text.regex(/^\w{1,128}$/)

export const offerSchema = z.object({
  taskId,
  idempotencyKey: word,
  /** Its `folder.path` is only the name of the folder. */
  request: runRequestSchema,
  /** With a folder: its id, and the paths in it whose large earlier results the task needs. `isSnapshot` needs the feature `snapshots`. */
  files: optional(z.object({ workspace: word, wanted: list(text), isSnapshot: optional(z.boolean()) })),
})
export type Offer = z.infer<typeof offerSchema>

/** `taken` and `refused` are final. A keeper that has lost a task it took sends no view. */
const answerSchema = z.discriminatedUnion('verdict', [
  z.object({ verdict: z.literal('taken'), task: optional(taskSchema) }),
  z.object({ verdict: z.literal('refused'), error: peerErrorSchema }),
  z.object({
    verdict: z.literal('pending'),
    moved: optional(z.object({ files: count, bytes: count, filesTotal: count, bytesTotal: count })),
  }),
])
export type Answer = z.infer<typeof answerSchema>

/** Can be repeated at any time. */
export const TAKE = peerRequest('keeper.take', {
  roles: ADMIN,
  input: json(offerSchema),
  output: json(answerSchema),
})

/** The keeper refuses the task, or cancels it if it has taken it already. */
export const WITHDRAW = peerRequest('keeper.withdraw', {
  roles: ADMIN,
  input: z.object({ taskId }),
  output: json(answerSchema),
})

const reportSchema = z.object({
  task: taskSchema,
  /** It has ended, and no more results will arrive by themselves. */
  isSettled: z.boolean(),
  workspace: optional(word),
  isSnapshot: optional(z.boolean()),
})
export type TaskReport = z.infer<typeof reportSchema>

/** The state of these tasks of the asking machine, and of its newer ones, which a retry at the keeper has made. */
export const REPORT = peerRequest('keeper.report', {
  roles: ADMIN,
  input: z.object({
    taskIds: z.array(taskId).max(LIMITS.reportedTasksMax),
    newerThanUnixMs: z.number().optional(),
  }),
  output: json(z.object({ reports: list(reportSchema), listedUntilUnixMs: optional(z.number()) })),
})

/** The request that repeats a task. It has the variables, so only the machine on which the task was typed gets it. */
export const REPEAT = peerRequest('keeper.repeat', {
  roles: ADMIN,
  input: z.object({ taskId, onlyFailed: z.boolean() }),
  output: json(runRequestSchema),
})
