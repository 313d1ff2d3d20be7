/** The long polls by which a submitter's queue claims capacity (`reservations.ts`) and has its waiting tasks prepared (ADR 0126), and the change of a time limit. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  claimAnswerSchema,
  claimRequestSchema,
  preparationRequestSchema,
  preparationStatusSchema,
} from '../../queue/index.ts'
import { peerRequest } from '../peers/request.ts'
import { SUBMITTING_ROLES } from '../roles/role-table.ts'

/** The long-poll timeout of a claim request. Claims are dropped if no new request follows an answer within this time. */
export const CLAIM_POLL_MS = 2000

/** Replaces the submitter's claims on this worker. Long poll: responds once it has something else than the request repeats. */
export const CLAIM_CAPACITY_RPC = peerRequest('worker.claim', {
  roles: SUBMITTING_ROLES,
  input: claimRequestSchema,
  output: claimAnswerSchema,
})

/** The long-poll timeout, and so the interval of progress reports. */
export const PREPARATION_POLL_MS = 500
/** A preparation ends when its submitter has not asked for this long. */
export const PREPARATION_SILENCE_MS = 10_000

/** The first request starts the preparation. Only for a worker with GPUs. */
export const PREPARE_TASK_RPC = peerRequest('worker.prepare', {
  roles: SUBMITTING_ROLES,
  isIdempotent: true,
  input: preparationRequestSchema,
  output: preparationStatusSchema,
})

const timeoutRequestSchema = z.object({
  /** See `attemptKey`. */
  attempt: z.string().max(2 * LIMITS.idBytesMax),
  timeoutMs: z.int().positive().max(LIMITS.commandTimeoutMsMax),
  /** Only asks whether the limit could be changed. */
  isTrial: z.boolean(),
})
export type TimeoutRequest = z.output<typeof timeoutRequestSchema>

/** `unknown`: the offer has not arrived. `exceeded`: the command has run for longer. `fixed`: its guardian takes no new limit. */
const timeoutReplySchema = z.enum(['accepted', 'unknown', 'ending', 'exceeded', 'fixed'])
export type TimeoutReply = z.output<typeof timeoutReplySchema>

/** Changes the time limit of an attempt, and answers when that is on disk. */
export const CHANGE_TIMEOUT_RPC = peerRequest('worker.timeout', {
  roles: SUBMITTING_ROLES,
  isIdempotent: true,
  input: timeoutRequestSchema,
  output: timeoutReplySchema,
})
