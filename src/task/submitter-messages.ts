import type { UnixMs } from '../base/index.ts'
import { type AttemptName, buildAttemptIdFields, copyAttemptIdFields } from './attempt-name.ts'
import { readAttemptResources } from './gpu-memory.ts'
import { readTaskPriority } from './holds.ts'
import type { TaskMessage, TaskMessageOf } from './messages.ts'
import { isPreemptible } from './preemption.ts'
import { withoutSecretSources } from './secrets.ts'
import { readShare } from './share.ts'
import { buildSharedTaskMetadata } from './shared-facts.ts'
import { type Attempt, isInInterruptGracePeriod, type TaskRecord } from './task-record.ts'
import { describeWork } from './work.ts'

/**
 * @param isRemote whether the worker is another node. Only a remote worker can lose contact with the submitter, so only it gets the
 * submitter's lease.
 * @param isBound whether the worker may be told that the attempt is bound.
 * @param isShared whether the worker may show the task to admins.
 */
export function buildTaskOfferMessage(
  task: TaskRecord,
  attempt: Attempt,
  { isRemote, isBound, isShared }: Readonly<{ isRemote: boolean; isBound: boolean; isShared?: boolean }>,
  now: UnixMs,
): TaskMessage {
  return {
    type: 'remote_task_envelope',
    ...buildAttemptIdFields(task.idempotencyKey, attempt),
    task_id: Number(task.taskId),
    repository_id: task.scope,
    capability_requirements_json: '{}',
    payload: JSON.stringify({
      task_description: describeWork(task.work),
      ...withoutSecretSources(task.work),
      resources: readAttemptResources(task),
      priority: task.demand.preempts ? readTaskPriority(task) : task.demand.priority,
      share: task.demand.resources?.gpus ? readShare(task) : undefined,
      preemptible: isPreemptible(task) || undefined,
      session_id: task.demand.session,
      detached: isRemote || task.attached ? undefined : true,
      shared: isShared ? buildSharedTaskMetadata(task, attempt) : undefined,
    }),
    populi_scope_id: task.scope,
    submitted_unix_ms: task.createdUnixMs,
    lease_ttl_ms: attempt.ttlMs,
    lease_start: attempt.leaseStart,
    attached_ttl_ms: task.attached && isRemote ? attempt.ttlMs : undefined,
    ...(isBound && { bound: true }),
    traceparent: task.traceparent,
    deadline_in_ms: task.deadlineUnixMs === undefined ? undefined : Math.max(0, task.deadlineUnixMs - now),
  }
}

/** Builds a message that stops an attempt. With `superseded` the submitter still wants the attempt's output; with `stale_lease` it does not. */
export function buildTaskCancelMessage(
  task: TaskRecord,
  attempt: AttemptName,
  reason: 'cancelled_by_user' | 'superseded' | 'stale_lease',
): TaskMessage {
  return {
    type: 'remote_task_cancel',
    ...buildAttemptIdFields(task.idempotencyKey, attempt),
    task_id: Number(task.taskId),
    reason,
    ...(reason === 'cancelled_by_user' && isInInterruptGracePeriod(task) && { interrupt: true }),
  }
}

export function buildLeaseRenewedMessage(renew: TaskMessageOf<'remote_task_renew'>): TaskMessage {
  return { type: 'remote_task_renewed', ...copyAttemptIdFields(renew), sequence: renew.sequence }
}

/** @param bytes the total output forwarded so far. */
export function outputAckMessage(output: TaskMessage, bytes: number): TaskMessage {
  return { type: 'remote_task_output_ack', ...copyAttemptIdFields(output), bytes }
}

export function resultAckMessage(result: TaskMessage): TaskMessage {
  return { type: 'remote_task_result_ack', ...copyAttemptIdFields(result) }
}
