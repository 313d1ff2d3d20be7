import { createHash } from 'node:crypto'
import { type Demand, keepsCopy, type Resources } from '../../../base/index.ts'
import { type AttemptName, attemptLabel } from '../../../task/index.ts'
import { ALL_ATTEMPTS_LABEL } from '../core/index.ts'

/** The record of a worker has `resources`, and that of a submitter `demand`. */
interface Task {
  readonly taskId: number | string
  readonly idempotencyKey: string
  readonly resources?: Resources | undefined
  readonly demand?: Demand
}

/**
 * Builds the id under which a worker stores an execution's results. It derives from the random idempotency key, which only submitter and
 * worker know. Knowing the id thus grants access, and the worker needs no list of owners.
 */
export function resultsIdOf(task: Task, attempt: AttemptName): string {
  const isShared = keepsCopy(task.resources ?? task.demand?.resources)
  return buildResultsId(task, isShared ? ALL_ATTEMPTS_LABEL : attemptLabel(attempt))
}

export function buildResultsId({ taskId, idempotencyKey }: Task, label: string): string {
  const proof = createHash('sha256').update(idempotencyKey).digest('base64url').slice(0, 22)
  return `${taskId}-${label}-${proof}`
}
