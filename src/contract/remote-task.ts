/**
 * The `payload` of the messages with which legacy orchestrators hand over a task, cancel it and receive its result. Only the fields that the mesh needs
 * are described. The command that the owner has configured interprets the task itself.
 */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'

const key = z.string().min(1).max(LIMITS.mailKeyBytesMax)
const taskNumber = z.int().nonnegative()

export const REMOTE_TASK_ENVELOPE_TYPE = 'remote_task_envelope'
export const REMOTE_TASK_CANCEL_TYPE = 'remote_task_cancel'
export const REMOTE_TASK_RESULT_TYPE = 'remote_task_result'

export const remoteTaskEnvelope = z.looseObject({
  idempotency_key: key,
  task_id: taskNumber,
  payload: z.string(),
  /** The id of the sender's lease for this task. If there is none, the sender may be running the task itself too. */
  exec_lease_id: z.string().nullish(),
})
export type RemoteTaskEnvelope = z.output<typeof remoteTaskEnvelope>

export const remoteTaskCancel = z.looseObject({ idempotency_key: key, task_id: taskNumber })

const words = z.string().nullish()
export const remoteTaskResult = z.looseObject({
  idempotency_key: key,
  task_id: taskNumber.nullish(),
  success: z.boolean(),
  result: words,
  error: words,
})

/** An outgoing task result. Unlike an incoming one, it always has every field. */
export interface RemoteTaskResult {
  readonly idempotency_key: string
  readonly task_id: number
  readonly success: boolean
  readonly result: string | null
  readonly error: string | null
}
