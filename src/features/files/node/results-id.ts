import { createHash } from 'node:crypto'
import type { TaskId } from '../../../base/index.ts'
import { type AttemptName, attemptLabel } from '../../../task/index.ts'

/**
 * Names the results of an execution on its worker. The idempotency key is random, and only the submitter and the worker
 * know it. The name therefore works as a capability, and the worker needs no list of owners.
 */
export function resultsIdOf(
  { taskId, idempotencyKey }: { readonly taskId: number | string; readonly idempotencyKey: string },
  attempt: AttemptName,
): string {
  const proof = createHash('sha256').update(idempotencyKey).digest('base64url').slice(0, 22)
  return `${taskId}-${attemptLabel(attempt)}-${proof}`
}

/** Extracts the task id from a results id. The rest of the results id is secret. */
export const taskOfResults = (id: string): TaskId => (id.split('-', 1)[0] ?? '') as TaskId
