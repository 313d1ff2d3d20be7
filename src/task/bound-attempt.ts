/**
 * The submitter's side of a detached attempt that is or may become bound (`binding.ts`). Neither a timeout nor the authority can prove
 * that a bound attempt has ended, so the task waits indefinitely for an unreachable worker. Only a user can end the wait: with `cancel
 * --force`, a deadline, a forced revocation or an expulsion.
 */
import { LIMITS, type Reason, unixMs } from '../base/index.ts'
import { formatLocalTime } from '../base/values/index.ts'
import { BIND_CAUSES, type BindCause } from './binding.ts'
import { formatMayStillRunWarning } from './earlier-attempts.ts'
import type { FallbackStateHandler } from './fallback-wait.ts'
import type { NewestAttempt } from './newest-attempt.ts'
import type { BindingReview } from './submitter-events.ts'
import type { TaskRecorder } from './task-recorder.ts'

export class BoundAttempt {
  private readonly recorder: TaskRecorder
  private readonly attempt: NewestAttempt
  private readonly fallback: FallbackStateHandler
  /** The boot-clock time since which the task has been past its deadline with its worker unreachable. Reset if this node sleeps. */
  private overdueSince: number | undefined
  /** The number of the attempt whose worker reported that it cannot renew its lease. The next call of `review` binds that attempt. */
  private unrenewed: number | undefined

  constructor(recorder: TaskRecorder, attempt: NewestAttempt, fallback: FallbackStateHandler) {
    this.recorder = recorder
    this.attempt = attempt
    this.fallback = fallback
  }

  /** Binds the attempt. The binding is persisted before the worker is notified. */
  bind(cause: BindCause): void {
    const { canBind, bound, nodeId } = this.attempt.current
    if (canBind !== true || bound !== undefined || !this.attempt.mayExecute) return
    this.attempt.change({ bound: cause })
    this.recorder.mustWrite()
    this.recorder.addHistory({ detail: `bound to ${nodeId}, because ${BIND_CAUSES[cause]}` })
  }

  notRenewed(): void {
    this.unrenewed = this.attempt.current.number
  }

  workerAway(): void {
    const { awaySinceUnixMs, nodeId } = this.attempt.current
    this.attempt.offerAgainOnContact()
    if (awaySinceUnixMs !== undefined) return
    const { wall, sleptMs = 0 } = this.recorder.now
    const since = unixMs(Math.max(wall - sleptMs, this.recorder.record.createdUnixMs))
    this.attempt.change({ awaySinceUnixMs: since })
    const detail = `${nodeId} has been out of reach since ${formatLocalTime(since)}; the task is bound to it and waits for it`
    this.tell('worker_away', detail)
  }

  workerBack(): void {
    const { awaySinceUnixMs, nodeId } = this.attempt.current
    if (awaySinceUnixMs === undefined) return
    this.overdueSince = undefined
    this.attempt.change({ awaySinceUnixMs: undefined })
    if (!this.fallback.isWaiting) this.tell(this.attempt.reason, `${nodeId} is back`)
  }

  review({ worker, bindCause }: BindingReview): void {
    if (!this.attempt.mayExecute) return
    if (worker === 'expelled') return this.workerExpelled()
    if (worker === 'there' && !this.fallback.isWaiting && this.attempt.isWanted) {
      if (bindCause !== undefined) this.bind(bindCause)
      if (this.unrenewed === this.attempt.current.number) this.bind('not_renewed')
      this.attempt.tellBound()
    }
    this.endWhenOverdue()
  }

  /** Ends the task without proof of termination. The worker stops the command when it reconnects. */
  abandon(state: 'cancelled' | 'failed', reason: Reason, why: string): void {
    const { nodeId } = this.attempt.current
    this.recorder.update({ isAbandoned: true })
    this.recorder.finish(state, { reason, error: `${why}; ${formatMayStillRunWarning(nodeId)}` })
  }

  /**
   * Abandons an overdue task whose worker is unreachable. The worker enforces the deadline itself, so this node first waits
   * `LIMITS.overdueWorkerMsMax` in case the worker reconnects with a result from before the deadline.
   */
  private endWhenOverdue(): void {
    const { deadlineUnixMs = Number.POSITIVE_INFINITY, cancelRequested } = this.recorder.record
    const { awaySinceUnixMs, nodeId } = this.attempt.current
    const { wall, boot, sleptMs } = this.recorder.now
    if (awaySinceUnixMs === undefined || wall < deadlineUnixMs || sleptMs !== undefined) {
      this.overdueSince = undefined
      return
    }
    this.overdueSince ??= boot
    if (boot - this.overdueSince < LIMITS.overdueWorkerMsMax) return
    const why = `the deadline passed while ${nodeId} was out of reach`
    if (cancelRequested) this.abandon('cancelled', this.recorder.cancelReason, why)
    else this.abandon('failed', 'timed_out', why)
  }

  /** Gives up the attempt of an expelled worker. The task first waits one lease TTL, within which a worker that learns of its expulsion stops. */
  private workerExpelled(): void {
    if (!this.attempt.needsReport) return
    this.attempt.awaitOneLease()
    const { nodeId } = this.attempt.current
    this.fallback.begin('worker_lost', `${nodeId} was expelled, so the task is not bound to it any more`)
  }

  private tell(reason: Reason, detail: string): void {
    this.recorder.update({ reason })
    this.recorder.mustWrite()
    this.recorder.addHistory({ reason, detail })
  }
}
