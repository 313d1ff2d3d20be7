/** The requests of a machine to the keeper of its tasks. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import {
  count,
  list,
  optional,
  runRequestSchema,
  secretNameSchema,
  secretValueSchema,
  taskIdField,
  taskSchema,
  text,
} from '../../../node/control/index.ts'
import { jsonBodyCodec, peerErrorSchema, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'

const taskId = text.regex(/^[1-9]\d{0,14}$/).pipe(taskIdField)
const word = text.regex(/^\w{1,128}$/)

export const handOverOfferSchema = z.object({
  taskId,
  idempotencyKey: word,
  /** `request.folder.path` holds only the basename of the folder. */
  request: runRequestSchema,
  retryOf: optional(taskId),
  /** Set if the task has a folder: the folder's id, and the paths of large earlier results that the task needs. */
  files: optional(z.object({ workspace: word, wanted: list(text) })),
})
export type HandOverOffer = z.infer<typeof handOverOfferSchema>

/** `taken` and `refused` are final. `task` is absent if the keeper accepted the task and has since lost it. */
const answerSchema = z.discriminatedUnion('verdict', [
  z.object({ verdict: z.literal('taken'), task: optional(taskSchema) }),
  z.object({ verdict: z.literal('refused'), error: peerErrorSchema }),
  z.object({
    verdict: z.literal('pending'),
    moved: optional(z.object({ files: count, bytes: count, filesTotal: count, bytesTotal: count })),
  }),
])
export type KeeperAnswer = z.infer<typeof answerSchema>

/** Offers a task to a keeper. Safe to repeat at any time. */
export const OFFER_TASK_TO_KEEPER = peerRequest('keeper.take', {
  roles: ADMIN,
  input: jsonBodyCodec(handOverOfferSchema),
  output: jsonBodyCodec(answerSchema),
})

/** Withdraws an offer. The keeper refuses the task from then on, or cancels it if it was already accepted. */
export const KEEPER_WITHDRAW = peerRequest('keeper.withdraw', {
  roles: ADMIN,
  input: z.object({ taskId }),
  output: jsonBodyCodec(answerSchema),
})

const reportSchema = z.object({
  task: taskSchema,
  /** The task has ended, and no more results will arrive automatically. */
  isSettled: z.boolean(),
  workspace: optional(word),
})
export type TaskReport = z.infer<typeof reportSchema>

const cursor = z.string().max(64)

const changesSchema = z.object({
  cursor,
  /** The tasks of this request whose next change the keeper will name. Until then, the caller need not ask about them. */
  watched: list(taskId),
  /** The watched tasks of earlier requests that have changed. If it is absent, all may have. */
  changed: optional(list(taskId)),
})

/** Returns the state of the caller's listed tasks, and of its newer tasks that retries at the keeper have created. */
export const GET_KEEPER_TASK_STATES = peerRequest('keeper.report', {
  roles: ADMIN,
  input: z.object({
    taskIds: z.array(taskId).max(LIMITS.reportedTasksMax),
    newerThanUnixMs: z.number().optional(),
    /** The `cursor` of the last answer, or an empty text. */
    since: cursor,
  }),
  output: jsonBodyCodec(
    z.object({
      reports: list(reportSchema),
      listedUntilUnixMs: optional(z.number()),
      changes: changesSchema,
    }),
  ),
})

/** Returns the run request for a retry. It contains environment variables, so only the machine that the task came from gets it. */
export const GET_KEEPER_RETRY_REQUEST = peerRequest('keeper.repeat', {
  roles: ADMIN,
  input: z.object({
    taskId,
    onlyFailed: z.boolean(),
    replaces: z.boolean().optional(),
    replacesWaiting: z.boolean().optional(),
  }),
  output: jsonBodyCodec(runRequestSchema),
})

/** Replaces secrets of one of the caller's tasks; `null` removes one. */
export const UPDATE_KEEPER_SECRETS = peerRequest('keeper.secrets', {
  roles: ADMIN,
  input: jsonBodyCodec(
    z.object({ taskId, values: z.record(secretNameSchema, secretValueSchema.nullable()) }),
  ),
  output: z.object({}),
})
