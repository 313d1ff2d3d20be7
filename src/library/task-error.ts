import { CodedError, type NodeId, type Reason, type TaskId } from '../base/index.ts'
import type { TaskRecord } from '../task/index.ts'

/** The error for a task that ended without a result. `code` is `task.failed` or `task.cancelled`. `reason` says why; `docs/reference/reasons.md` lists the reasons. */
export class TaskError extends CodedError {
  readonly taskId: TaskId
  readonly reason: Reason
  /** The node on which the task ended; `undefined` when it ran on none. */
  readonly node: NodeId | undefined

  constructor(record: TaskRecord) {
    const { taskId, outcome, attempt } = record
    const reason = reasonOf(record)
    const error = record.error ?? outcome?.error ?? endOf(record)
    super(record.state === 'cancelled' ? 'task.cancelled' : 'task.failed', { taskId, reason, error })
    this.taskId = taskId
    this.reason = reason
    this.node = attempt?.nodeId
  }
}

/** The reason to report for a task without a result. If the function itself failed, `record.reason` is ignored: it only describes the placement. */
function reasonOf({ state, outcome, reason }: TaskRecord): Reason {
  if (state === 'failed' && outcome?.cause === 'exited') return 'function_failed'
  return reason ?? (state === 'cancelled' ? 'cancelled_by_user' : 'no_eligible_node')
}

function endOf({ outcome }: TaskRecord): string {
  if (outcome?.signal !== undefined) return `killed by ${outcome.signal}`
  return outcome?.exitCode === undefined ? 'it has no result' : `exit code ${outcome.exitCode}`
}
