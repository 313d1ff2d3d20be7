/**
 * The submitter's side of a detached attempt that is bound, or may become so (`binding.ts`). No clock and no authority
 * can tell that a bound attempt is over, so the task waits for its worker however long that is out of reach. The promise
 * is given up only by a person: with `cancel --force`, a deadline, a forced revocation or an expulsion.
 */
import { LIMITS, type Reason, unixMs } from '../base/index.ts'
import { momentText } from '../base/values/index.ts'
import { BIND_CAUSES, type BindCause } from './binding.ts'
import { mayRunText } from './earlier-attempts.ts'
import type { FallbackWait } from './fallback-wait.ts'
import type { NewestAttempt } from './newest-attempt.ts'
import type { Review } from './submitter-events.ts'
import type { TaskRecorder } from './task-recorder.ts'

export class BoundAttempt {
  private readonly recorder: TaskRecorder
  private readonly attempt: NewestAttempt
  private readonly fallback: FallbackWait
  /** The boot clock at which this node, awake, began to wait for the worker of a task whose deadline has passed. */
  private overdueSince: number | undefined
  /** The number of the attempt whose worker could not renew its lease. The next review binds it. */
  private unrenewed: number | undefined

  constructor(recorder: TaskRecorder, attempt: NewestAttempt, fallback: FallbackWait) {
    this.recorder = recorder
    this.attempt = attempt
    this.fallback = fallback
  }

  /** Makes the promise. It is on disk before the worker hears of it. */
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
    const detail = `${nodeId} has been out of reach since ${momentText(since)}; the task is bound to it and waits for it`
    this.tell('worker_away', detail)
  }

  workerBack(): void {
    const { awaySinceUnixMs, nodeId } = this.attempt.current
    if (awaySinceUnixMs === undefined) return
    this.overdueSince = undefined
    this.attempt.change({ awaySinceUnixMs: undefined })
    if (!this.fallback.isWaiting) this.tell(this.attempt.reason, `${nodeId} is back`)
  }

  review({ worker, bindCause }: Review): void {
    if (!this.attempt.mayExecute) return
    if (worker === 'expelled') return this.workerExpelled()
    if (worker === 'there' && !this.fallback.isWaiting && this.attempt.isWanted) {
      if (bindCause !== undefined) this.bind(bindCause)
      if (this.unrenewed === this.attempt.current.number) this.bind('not_renewed')
      this.attempt.tellBound()
    }
    this.endWhenOverdue()
  }

  /** Ends the task without proof that nothing of it runs. Its worker ends it when it is back. */
  abandon(state: 'cancelled' | 'failed', reason: Reason, why: string): void {
    const { nodeId } = this.attempt.current
    this.recorder.update({ isAbandoned: true })
    this.recorder.finish(state, { reason, error: `${why}; ${mayRunText(nodeId)}` })
  }

  /** The worker ends the command at the deadline. One that is back soon may still bring a result from before it. */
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

  /** A worker that hears of its expulsion stops within one lease, so the task waits that long, as one with a lease does. */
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
