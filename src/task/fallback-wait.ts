/**
 * The `fallback` state of a submitted task: its attempt is given up, and the task waits until no node can still execute that attempt.
 * Only then does it run locally, fail by policy, or end as cancelled.
 *
 * Three things end the wait: a lease for this node, which the authority refuses until the old lease has ended; a report from the worker
 * or the authority that the attempt is over; and, for an attached task, the expiry of the lease that this node granted its worker (the
 * span). The third needs no authority. The authority proves nothing about a bound attempt, so no lease is requested until such an attempt
 * is over. A detached task runs locally without a lease only if it is bound (ADR 0013, ADR 0070).
 */
import type { LeaseId, Reason } from '../base/index.ts'
import {
  mayStartNewAttempt,
  restartsOnRequestedNode,
  wasEndedByWorkerRestart,
  wasOfferedTooLate,
  withRestartRefusal,
} from './beginning-again.ts'
import { BIND_CAUSES, type BindDecision } from './binding.ts'
import { formatMayStillRunWarning } from './earlier-attempts.ts'
import type { GrantedLease } from './lease-start.ts'
import { type NewestAttempt, needsNewPlacement, type SubmitterNodeInfo } from './newest-attempt.ts'
import type { UnleasedAttemptTerms } from './submitter-events.ts'
import type { TaskChangeReason, TaskRecorder } from './task-recorder.ts'

export class FallbackStateHandler {
  private readonly recorder: TaskRecorder
  private readonly attempt: NewestAttempt
  private readonly home: SubmitterNodeInfo
  private readonly placeAnew: () => void
  /** True if the last lease request failed because the authority was unreachable. */
  private isAuthorityAway = false
  /** Whether a lease was requested since the task entered `fallback`. */
  private hasAsked = false
  /** Only the reason depends on it, so it need not survive a restart. */
  private revokedLease: LeaseId | undefined

  /** @param placeAnew runs placement again, for a task that this node may be unable to run itself. */
  constructor(
    recorder: TaskRecorder,
    attempt: NewestAttempt,
    home: SubmitterNodeInfo,
    placeAnew: () => void,
  ) {
    this.recorder = recorder
    this.attempt = attempt
    this.home = home
    this.placeAnew = placeAnew
  }

  get isWaiting(): boolean {
    return this.recorder.record.state === 'fallback'
  }

  /** Gives the attempt up. If the task is already in `fallback`, records the new reason. */
  begin(seen: Reason, detail: string): void {
    const reason = this.followsRevocation(seen) ? 'lease_revoked' : seen
    const wasWaiting = this.isWaiting
    this.attempt.giveUp()
    this.recorder.update({ error: detail })
    this.recorder.enter('fallback', { reason, detail })
    if (!this.attempt.mayExecute && this.endsOrIsPlacedAgain()) return
    if (wasWaiting && this.hasAsked) return
    this.isAuthorityAway = false
    this.goOn()
  }

  leaseRevoked(leaseId: LeaseId): void {
    this.revokedLease = leaseId
  }

  /** The worker or this node may hear of a revocation first. */
  private followsRevocation(reason: Reason): boolean {
    const { leaseId, isRevoked, outcome } = this.attempt.current
    const isKnown =
      isRevoked || outcome?.isRevoked || (leaseId !== undefined && leaseId === this.revokedLease)
    if (!isKnown) return false
    const hasStopped = outcome?.cause === 'lease-lost' || outcome?.cause === 'submitter-lost'
    return (
      reason === 'lease_expired' || (hasStopped && (reason === 'worker_lost' || reason === 'machine_slept'))
    )
  }

  /** Starts waiting until the abandoned attempt has certainly stopped. Also called to resume that wait after this node restarts. */
  goOn(): void {
    this.attempt.awaitSpan()
    this.hasAsked = !this.attempt.outlivesLease
    if (this.hasAsked) this.requestLease(false)
  }

  /** Leaves the `fallback` state and continues the attempt, because its worker responded before the task could start elsewhere. */
  resume(state: 'offered' | 'running', detail = `${this.attempt.current.nodeId} is back`): void {
    if (!this.isWaiting) return
    this.recorder.update({ error: undefined })
    this.recorder.enter(state, { reason: this.attempt.reason, detail })
  }

  leaseGranted(lease: GrantedLease, binding: BindDecision | undefined): void {
    if (this.attempt.outlivesLease)
      return this.recorder.do({ type: 'take-back-lease', leaseId: lease.leaseId })
    this.attempt.markTerminated()
    if (this.endsOrIsPlacedAgain())
      return this.recorder.do({ type: 'take-back-lease', leaseId: lease.leaseId })
    this.attempt.begin(this.home.peer, this.home.nodeId)
    this.attempt.leased(lease, binding)
    this.attempt.offer({})
  }

  authorityAway(detail: string, unleased: UnleasedAttemptTerms | undefined): void {
    this.isAuthorityAway = true
    const needsNoLease = this.recorder.record.attached || unleased !== undefined
    if (needsNoLease && this.attempt.isTerminated) return this.runWithoutLease(detail, unleased)
    this.recorder.recordOnce('authority', {
      reason: 'lease_unavailable',
      detail: `waiting for the lease authority: ${detail}`,
    })
    this.requestLease(true)
  }

  leaseHeld(why: string | undefined): void {
    this.isAuthorityAway = false
    const { leaseId = 'of an earlier request' } = this.attempt.current
    this.recorder.recordOnce('lease', { detail: why ?? `waiting for lease ${leaseId} to end` })
    this.requestLease(true)
  }

  /** Handles a lease refused because of an admin order on this node. The task fails once the old attempt has certainly stopped. */
  barred(why: TaskChangeReason): void {
    this.isAuthorityAway = false
    if (this.attempt.isTerminated)
      return this.recorder.finish('failed', { reason: why.reason, error: why.detail })
    this.recorder.recordOnce('order', why)
    this.requestLease(true)
  }

  /** Marks the attempt as terminated when its lease expires. Sends no lease request, because the driver sees the expiry too and retries at once. */
  leaseExpired(): void {
    this.attempt.markTerminated()
    this.endsOrIsPlacedAgain()
  }

  /**
   * Handles the expiry of the lease that this node granted to the worker. Also applies to a cancelled task that is not in `fallback`,
   * whose renewals this node has stopped answering.
   */
  spanOver(): void {
    const isAwaited = this.isWaiting || this.recorder.record.cancelRequested
    if (!isAwaited || !this.attempt.isTerminated) return
    this.attempt.markTerminated()
    if (this.endsOrIsPlacedAgain()) return
    if (!this.hasAsked) return this.goOn()
    // Run without a lease only if the authority is unreachable. Otherwise keep waiting for the lease.
    if (this.isAuthorityAway) this.runWithoutLease('it does not answer')
  }

  private runWithoutLease(detail: string, unleased?: UnleasedAttemptTerms): void {
    this.attempt.markTerminated()
    if (this.endsOrIsPlacedAgain()) return
    this.attempt.begin(this.home.peer, this.home.nodeId)
    if (unleased !== undefined) this.attempt.unleased(unleased)
    this.attempt.offer({ detail: `without a lease, because no other node can run the task: ${detail}` })
  }

  /** Once the attempt has certainly stopped, ends the task or places it again. @returns false if it should run on this node instead. */
  private endsOrIsPlacedAgain(): boolean {
    const { record } = this.recorder
    const { cancelRequested, fallback, refusedBy, reason, error, on } = record
    if (cancelRequested) {
      this.recorder.cancelled(`${error ?? 'its worker did not answer'}; nothing of it can run any more`)
      return true
    }
    if (this.recorder.endsAtDeadline() || this.failsWithoutProof()) return true
    const mayMove = fallback === 'local' || (fallback === 'wait' && on === undefined)
    const mayGoOn = (mayMove || restartsOnRequestedNode(record)) && mayStartNewAttempt(record)
    const { peer, nodeId, bound, outcome, isReportedLate } = this.attempt.current
    const isRestart = record.mayBind === true && wasEndedByWorkerRestart(record)
    const isBack = isRestart && (outcome?.cause === 'worker-restarted' || isReportedLate === true)
    // Place a bound task again instead of running it locally: its user was told that the submitter may be switched off.
    const isPlaced =
      needsNewPlacement(record, this.home) || (isBack && bound !== undefined && !record.attached)
    if (mayGoOn && fallback === 'local' && !isPlaced) return false
    if (!mayGoOn) this.recorder.finish('failed', { reason, error: withRestartRefusal(record, error) })
    else {
      // Exclude this worker from the next placement, unless it is known to be ready. It is eligible again after the task has waited in the queue.
      const isReady = isBack || wasOfferedTooLate(record)
      const returnsTo = isRestart && fallback === 'wait' && !record.attached ? nodeId : undefined
      this.recorder.update({ refusedBy: isReady ? refusedBy : [...refusedBy, peer], returnsTo })
      this.placeAnew()
    }
    return true
  }

  /** Fails an attached task whose worker has an unreliable clock. That clock may have paused, so lease expiry does not prove that the task stopped. */
  private failsWithoutProof(): boolean {
    const { attached, reason, error } = this.recorder.record
    const { bound, outcome, isUnbegun, nodeId } = this.attempt.current
    if (!attached || bound !== 'unreliable_clock' || outcome !== undefined || isUnbegun === true) return false
    const why = `it does not begin again, because ${BIND_CAUSES[bound]}`
    this.recorder.update({ isAbandoned: true })
    this.recorder.finish('failed', { reason, error: `${error}; ${why}; ${formatMayStillRunWarning(nodeId)}` })
    return true
  }

  private requestLease(again: boolean): void {
    this.recorder.do({ type: 'request-lease', holder: this.home.peer, again })
  }
}
