/** The events that an attempt at its worker receives, and the effects that it asks for. */

import type { LeaseId } from '../base/index.ts'
import type { Outcome, TaskMessage, TaskMessageOf } from './messages.ts'
import type { RunChange } from './run-states.ts'
import type { StopCause } from './stop-causes.ts'

export type WorkerEvent =
  | { readonly type: 'offered' }
  | { readonly type: 'started'; readonly pid: number; readonly agoMs?: number | undefined }
  /** The submitter has bound the attempt after its offer. */
  | { readonly type: 'bound' }
  /** The authority does not renew the lease, so the execution will end unless the submitter binds it. */
  | { readonly type: 'unrenewed' }
  | { readonly type: 'stop'; readonly cause: StopCause }
  /** A cancel that lets the command save its work first. */
  | { readonly type: 'interrupt' }
  | { readonly type: 'ended'; readonly outcome: Outcome; readonly agoMs?: number | undefined }
  /** The submitter has acknowledged the result. */
  | { readonly type: 'acknowledged' }
  /** The submitter can be reached (again), so messages that it may have missed are repeated. */
  | { readonly type: 'submitter-connected' }
  /** Release the lease that was kept for the result's acknowledgement: the wait timed out, or the authority revoked the lease. */
  | { readonly type: 'kept-long-enough' }
  /** This node was restarted. `quiet`: all processes of the attempt are proven to have terminated. */
  | ({ readonly type: 'recovered' } & Pick<Outcome, 'quiet' | 'outputBytes' | 'files'>)

export type TaskResultMessage = TaskMessageOf<'remote_task_result'>

export type WorkerEffect =
  | { readonly type: 'journal' }
  /** Like `journal`, but no other effect depends on when it is written. */
  | { readonly type: 'journal-later' }
  | { readonly type: 'execute' }
  | { readonly type: 'end-execution' }
  | { readonly type: 'interrupt-execution' }
  /** Keep the execution running even if the authority's lease expires. */
  | { readonly type: 'bind' }
  | { readonly type: 'release-lease'; readonly leaseId: LeaseId }
  /** Nothing executes under the lease any more, but it is renewed until it is released. */
  | { readonly type: 'keep-lease' }
  | { readonly type: 'send'; readonly message: TaskMessage }
  /** Send the result after any buffered output. */
  | { readonly type: 'report'; readonly message: TaskResultMessage }
  | { readonly type: 'run'; readonly change: RunChange; readonly cancelLatencyMs: number | undefined }
  /** Drop everything about the attempt except its key. */
  | { readonly type: 'forget' }
