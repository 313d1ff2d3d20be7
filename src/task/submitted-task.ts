/**
 * The lifecycle of a task at its submitter.
 *
 *     queued → placing → leasing → offered → running → completed | failed | cancelled
 *                 ↑         ↑         │         │  ↑
 *                 └─────────┼─ refused┘         ↓  │ the worker is back
 *                           └───────────────── fallback
 *
 * One *attempt* is one lease for one worker (`newest-attempt.ts`). In `fallback` the attempt is given up, and the next
 * step waits until no node can execute it any more (`fallback-wait.ts`). A worker that comes back before that continues
 * as if nothing had happened. A result counts only while its attempt is the newest (fencing). The first result that
 * counts is final (`attempt-outcome.ts`); later ones are acknowledged and kept apart (`earlier-attempts.ts`). A detached
 * attempt that is bound is not given up when its worker is out of reach (`bound-attempt.ts`).
 *
 * docs/concepts/task-states.md lists all states and transitions.
 *
 * Pure: an event goes in, and effects come out in the order in which they must be carried out.
 */

import {
  isReservationShortage,
  isStepWait,
  type LeaseId,
  namesCutOffNode,
  type PeerId,
  type Reason,
  type TaskId,
  unreachable,
} from '../base/index.ts'
import { attributeLossToSleep } from './after-sleep.ts'
import { type AttemptName, isSameAttempt, readAttemptName } from './attempt-name.ts'
import { AttemptResultHandler } from './attempt-outcome.ts'
import {
  isContainerProblem,
  isMemberWithoutProgram,
  isRestartForbidden,
  mayStartNewAttempt,
  stayWhereEntered,
  waitsForRequestedNode,
} from './beginning-again.ts'
import { BoundAttempt } from './bound-attempt.ts'
import { archiveAttempt, handleStaleAttemptMessage, recordAttemptDownload } from './earlier-attempts.ts'
import { FallbackStateHandler } from './fallback-wait.ts'
import { applyHoldEvent, applyLimits, applySteering } from './holds.ts'
import type { TaskMessage, TaskMessageOf } from './messages.ts'
import { NewestAttempt, needsNewPlacement, type SubmitterNodeInfo } from './newest-attempt.ts'
import { adoptPreemptedOutcome } from './preemption.ts'
import type { SubmitterEffect, SubmitterEvent, TaskTime, WorkerResourceShortage } from './submitter-events.ts'
import { isArrayRunning, onArrayEvent } from './task-array.ts'
import { buildDownloadState, updateTaskFolderState } from './task-folder.ts'
import { beginGroupRound, hasActiveGroupRound, onGroupRoundEvent } from './task-group.ts'
import { hasEndlessAttempts, type TaskRecord } from './task-record.ts'
import { TaskRecorder } from './task-recorder.ts'
import { isGroupRankWork, readGroupRankInfo } from './work.ts'

/** After this many refusals by workers, the task falls back to its submitter. */
const PLACEMENTS_MAX = 3

/** The refusal reasons that are temporary: the worker is stopping, has just restarted, or is busy. */
const TRANSIENT_REFUSALS: ReadonlySet<string> = new Set<Reason>([
  'worker_full',
  'lease_expired',
  'attempt_running',
])

type EventOf<Type extends SubmitterEvent['type']> = Extract<SubmitterEvent, { type: Type }>
type PlaceOptions = {
  detail?: string
  reason?: Reason | undefined
  patient?: boolean
  short?: WorkerResourceShortage
}
type TaskFilesMessage = TaskMessageOf<'remote_task_files'>

const hasMembers = (record: TaskRecord): boolean => isArrayRunning(record) || hasActiveGroupRound(record)

export class SubmittedTask {
  private readonly recorder: TaskRecorder
  private readonly attempt: NewestAttempt
  private readonly fallback: FallbackStateHandler
  private readonly outcome: AttemptResultHandler
  private readonly bound: BoundAttempt
  private readonly home: SubmitterNodeInfo
  /** How many times the requested worker failed to respond before an offer. */
  private unanswered = 0

  constructor(home: SubmitterNodeInfo, record: TaskRecord) {
    this.home = home
    this.recorder = new TaskRecorder(record)
    this.attempt = new NewestAttempt(this.recorder, home)
    this.fallback = new FallbackStateHandler(this.recorder, this.attempt, home, () => this.place({}))
    const { recorder, attempt, fallback } = this
    this.bound = new BoundAttempt(recorder, attempt, fallback)
    this.outcome = new AttemptResultHandler({ recorder, attempt, fallback, place: (why) => this.place(why) })
  }

  get record(): TaskRecord {
    return this.recorder.record
  }

  get taskId(): TaskId {
    return this.record.taskId
  }

  /** Whether the attempt is bound, and its worker has not confirmed that. */
  get isBindingUntold(): boolean {
    return !this.recorder.isEnded && this.attempt.isBindingUntold
  }

  private get isPlacedAnew(): boolean {
    return needsNewPlacement(this.record, this.home)
  }

  handle(event: SubmitterEvent, now: TaskTime): readonly SubmitterEffect[] {
    this.recorder.begin(now)
    if (event.type === 'files-home' && event.attempt !== undefined)
      recordAttemptDownload(this.recorder, event.attempt, event.home)
    else if (event.type === 'folder-updated') updateTaskFolderState(this.recorder, event.change)
    else if (this.recorder.isEnded) this.afterEnd(event)
    else this.dispatch(event)
    if (this.recorder.isEnded && this.record.outcome === undefined) archiveAttempt(this.recorder)
    return this.recorder.takeEffects()
  }

  private dispatch(event: SubmitterEvent): void {
    switch (event.type) {
      case 'submitted':
        return this.onSubmitted()
      case 'placed':
        return this.onPlaced(event)
      case 'secret-missing':
        return this.onSecretMissing(event.detail)
      case 'unplaceable':
        return this.onUnplaceable(event.reason, event.detail)
      case 'must-wait':
        return this.onMustWait(event.reason, event.detail)
      case 'lease-granted':
        return this.onLease(event)
      case 'lease-unavailable':
        return this.onLeaseUnavailable(event)
      case 'holder-barred':
        return this.onHolderBarred(event.reason, event.detail)
      case 'lease-held':
        return this.onLeaseHeld(event.detail)
      case 'lease-expired':
        return this.onLeaseExpired(event.leaseId)
      case 'lease-revoked':
        return this.onLeaseRevoked(event)
      case 'reviewed':
        this.attempt.saveStart()
        return this.bound.review(event)
      case 'abandoned':
        return this.onAbandoned()
      case 'message':
        return this.onMessage(event.from, event.message)
      case 'peer-connected':
        return this.onPeerConnected(event.peer)
      case 'peer-lost':
        return this.onPeerLost(event.peer)
      case 'offer-unsent':
        return this.onUnsent(event)
      case 'span-over':
        return this.fallback.spanOver()
      case 'cancel-requested':
        return this.onCancel(event.replacedBy, event.by)
      case 'succeeded-by':
        this.recorder.update({ successor: event.successor })
        return this.onCancel(event.successor)
      case 'interrupt-requested':
        return this.onInterrupt(event.by)
      case 'steered':
        return applySteering(this.recorder, event)
      case 'limits-changed':
        return applyLimits(this.recorder, event)
      case 'hold-checked':
      case 'dependency-replaced':
      case 'dependency-delayed':
      case 'dependency-unusable':
      case 'dependency-ended':
        return applyHoldEvent(this.recorder, event) ? this.place({}) : undefined
      case 'member-made':
      case 'member-ended':
      case 'members-checked':
        return onArrayEvent(this.recorder, event)
      case 'round-agreed':
      case 'round-reported':
      case 'round-ended':
        return onGroupRoundEvent(this.recorder, event, (why) => this.place(why))
      case 'datasets-taken':
        this.recorder.update({ datasets: event.datasets })
        return this.recorder.mustWrite()
      case 'files-collected':
      case 'files-home':
      case 'folder-updated':
        return undefined
      case 'recovered':
        return hasMembers(this.record) ? undefined : this.onRecovered(event.outputEnd)
      default:
        return unreachable(event)
    }
  }

  /** Queues a new task and starts placement. A rank of a group skips placement, because its machine is already chosen. */
  private onSubmitted(): void {
    this.recorder.enter('queued', {})
    const group = readGroupRankInfo(this.record.work)
    const machine = group?.members[group.rank]
    if (machine === undefined) this.place({})
    else this.onPlaced({ type: 'placed', ...machine, reason: 'requested_node' })
  }

  private place({ detail, reason, patient = false, short }: PlaceOptions): void {
    if (isGroupRankWork(this.record.work)) return this.recorder.cancelled(detail)
    archiveAttempt(this.recorder)
    this.recorder.enter('placing', { detail, reason })
    this.recorder.do({ type: 'place', exclude: this.record.refusedBy, patient, ...(short && { short }) })
  }

  private onPlaced({ peer, nodeId, reason, detail, group, gpuPlan }: EventOf<'placed'>): void {
    const { state } = this.record
    if ((state !== 'placing' && state !== 'queued') || this.recorder.endsAtDeadline()) return
    if (group !== undefined) return beginGroupRound(this.recorder, group, reason)
    const { folder, attempt } = this.record
    if (hasEndlessAttempts(this.record) && folder !== undefined && peer !== (attempt?.peer ?? peer))
      return this.onServerDataLost(nodeId)
    if (gpuPlan ?? this.record.gpuPlan) this.recorder.update({ gpuPlan })
    this.attempt.begin(peer, nodeId)
    this.recorder.enter('leasing', { reason, detail })
    this.requestLease(false)
  }

  /** The successor of a server's machine would start from the submitted folder, and its results would replace newer downloads. */
  private onServerDataLost(nodeId: string): void {
    updateTaskFolderState(this.recorder, { home: buildDownloadState({ state: 'home' }) })
    const error = `${nodeId} was replaced, and the new machine lacks the server's data; \`populi retry ${this.record.taskId}\` starts it with the data that is in your folder`
    this.recorder.finish('failed', { reason: 'worker_lost', error })
  }

  private onUnplaceable(reason: Reason, detail: string): void {
    const { state, starts, history, error, attempt: { outcome } = {} } = this.record
    if (state !== 'placing') return
    const stop = history.at(-1)?.detail ?? error ?? 'it was interrupted'
    const why = starts === 0 ? detail : `${stop}; ${detail.replace('not placed', 'it cannot start again')}`
    if (outcome === undefined || !(isMemberWithoutProgram(this.record) || isContainerProblem(outcome)))
      return this.recorder.finish('failed', { reason, error: why })
    // No other machine can try, so the last machine's error becomes the task's result.
    this.recorder.update({ outcome })
    this.attempt.change({ outcome: undefined })
    this.recorder.finish('failed', { reason: 'cannot_start', error: outcome.error })
  }

  private onSecretMissing(error: string): void {
    const { state } = this.record
    if (state === 'placing' || state === 'queued')
      this.recorder.finish('failed', { reason: 'cannot_start', error })
  }

  /** Puts the task in the queue when no node can take it yet. Lack of capacity never fails a queued task, since capacity may free up later. */
  private onMustWait(reason: Reason, detail: string): void {
    const { state } = this.record
    const isNew = state === 'placing' || (state === 'queued' && this.isNewWait(reason, detail))
    if ((state !== 'placing' && state !== 'queued') || this.recorder.endsAtDeadline() || !isNew) return
    // Nodes that refused the task are asked again after the wait.
    this.recorder.update({ refusedBy: [] })
    this.recorder.enter('queued', { reason, detail })
  }

  /** A missing path and the remarks on preemption show only after the wait has begun. */
  private isNewWait(reason: Reason, detail: string | undefined): boolean {
    const { reason: before, history } = this.record
    const classify = (text = ''): string => `${namesCutOffNode(text)} ${text.includes('--preempt`')}`
    return reason !== before || classify(detail) !== classify(history.at(-1)?.detail)
  }

  // Responses from the lease authority

  private onLease(lease: EventOf<'lease-granted'>): void {
    if (this.fallback.isWaiting) return this.fallback.leaseGranted(lease, lease.binding)
    if (this.record.state !== 'leasing' || this.recorder.endsAtDeadline())
      return this.recorder.do({ type: 'take-back-lease', leaseId: lease.leaseId })
    this.attempt.leased(lease, lease.binding)
    this.attempt.offer(this.attempt.isAtHome ? {} : { reason: 'populi_remote_lease_hold' })
  }

  /**
   * Handles an unreachable authority while the task runs nowhere. A task that can be bound starts on its chosen worker anyway. Otherwise
   * an attached task runs on its submitter without a lease, and a detached task waits.
   */
  private onLeaseUnavailable({ detail, unleased }: EventOf<'lease-unavailable'>): void {
    if (this.fallback.isWaiting) return this.fallback.authorityAway(detail, unleased)
    const { state, attached, fallback } = this.record
    if (state !== 'leasing' || this.recorder.endsAtDeadline()) return
    const reason = 'lease_unavailable'
    if (unleased !== undefined) {
      this.attempt.unleased(unleased)
      return this.attempt.offer({ reason: attached && this.attempt.isAtHome ? reason : this.attempt.reason })
    }
    const staysAway = (this.isPlacedAnew || fallback === 'wait') && !this.attempt.isAtHome
    if (!attached || isGroupRankWork(this.record.work) || staysAway) {
      this.recorder.recordOnce('authority', { reason, detail: `waiting for the lease authority: ${detail}` })
      return this.requestLease(true)
    }
    if (fallback === 'none' && !this.attempt.isAtHome)
      return this.recorder.finish('failed', { reason, error: detail })
    this.attempt.begin(this.home.peer, this.home.nodeId)
    this.attempt.offer({ reason, detail })
  }

  /** Waits and retries when the task's lease is already held, such as after a grant whose response was lost. */
  private onLeaseHeld(why: string | undefined): void {
    if (this.fallback.isWaiting) return this.fallback.leaseHeld(why)
    if (this.record.state !== 'leasing' || this.recorder.endsAtDeadline()) return
    this.recorder.recordOnce('lease', { detail: why ?? 'waiting for an earlier lease of the task to end' })
    this.requestLease(true)
  }

  private onHolderBarred(reason: Reason, detail: string): void {
    if (this.fallback.isWaiting) return this.fallback.barred({ reason, detail })
    if (this.record.state !== 'leasing') return
    if (reason !== 'worker_lost')
      return this.tryWithout(reason, `gets no lease for the task: ${detail}`, this.waitsAfter(reason))
    // Place the task again instead of failing: the connection may just be switching network paths, which a new task would wait for too.
    const { on, mayBind } = this.record
    if (on !== undefined && mayBind === true && ++this.unanswered <= PLACEMENTS_MAX)
      return this.place({ detail: `${this.attempt.current.nodeId} does not answer` })
    this.tryWithout(reason, 'does not answer', waitsForRequestedNode(this.record))
  }

  private onLeaseExpired(leaseId: LeaseId): void {
    const { nodeId, leaseId: current } = this.attempt.value ?? {}
    if (current !== leaseId || !this.attempt.mayExecute || this.attempt.outlivesLease) return
    if (this.fallback.isWaiting) return this.fallback.leaseExpired()
    this.attempt.markTerminated()
    this.lost('lease_expired', `the lease of ${nodeId} has ended`)
  }

  /** Records that a bound attempt's lease was revoked. The worker may never learn that from the authority, so this node cancels the attempt too. */
  private onLeaseRevoked({ leaseId, isForced }: EventOf<'lease-revoked'>): void {
    if (this.attempt.value?.leaseId !== leaseId) return
    this.fallback.leaseRevoked(leaseId)
    if (!this.attempt.outlivesLease) return
    this.attempt.change({ isRevoked: true })
    this.recorder.mustWrite()
    if (!isForced) return
    this.attempt.markTerminated()
    this.lost('lease_revoked', `the lease of ${this.attempt.current.nodeId} was revoked by force`)
  }

  private requestLease(again: boolean): void {
    this.recorder.do({ type: 'request-lease', holder: this.attempt.current.peer, again })
  }

  // Messages from the worker

  private onMessage(from: PeerId, message: TaskMessage): void {
    if (!this.isOfThisAttempt(from, message)) return handleStaleAttemptMessage(this.recorder, from, message)
    this.bound.workerBack()
    switch (message.type) {
      case 'remote_task_ack':
        return message.accepted ? undefined : this.onRefused(message.detail ?? 'offer_refused')
      case 'remote_task_started':
        return this.onStarted(message)
      case 'remote_task_renew':
        return this.onRenew(message)
      case 'remote_task_output':
        return this.attempt.receive(message)
      case 'remote_task_input_read':
        return this.attempt.readInput(message.bytes)
      case 'remote_task_files':
        return this.onUploadProgress(message)
      case 'remote_task_result':
        return this.outcome.take(message)
          ? undefined
          : handleStaleAttemptMessage(this.recorder, from, message)
      case 'remote_task_bind':
      case 'remote_task_renewed':
      case 'remote_task_envelope':
      case 'remote_task_output_ack':
      case 'remote_task_input':
      case 'remote_task_keys':
      case 'remote_task_window':
      case 'remote_task_result_ack':
      case 'remote_task_cancel':
        return undefined
      default:
        return unreachable(message)
    }
  }

  private isOfThisAttempt(from: PeerId, message: TaskMessage): boolean {
    const { state, attempt } = this.record
    const wasOffered = state === 'offered' || state === 'running' || state === 'fallback'
    return wasOffered && attempt?.peer === from && isSameAttempt(attempt, readAttemptName(message))
  }

  /** Handles a refused offer. A worker refuses only attempts that it does not know, so the refusal proves that nothing runs there. */
  private onRefused(detail: string): void {
    const { state, attached } = this.record
    if (!this.attempt.mayExecute) return
    const { nodeId, started, bound } = this.attempt.current
    const isFirst = state === 'offered' && !this.attempt.isOfferedAnew
    // A detached attempt that was offered as bound is journalled before it starts. So if the worker does not know it, it never started.
    const isUnbegun = isFirst || (!started && !attached && bound === 'named_node')
    if (this.giveUpUnexecuted(isUnbegun)) return
    if (isUnbegun && (isReservationShortage(detail) || detail === 'reserved_for_earlier'))
      return this.waitInLine(detail)
    const isHome = this.attempt.isAtHome && !this.isPlacedAnew
    const mayTryAgain = isHome && !attached && mayStartNewAttempt(this.record)
    if (mayTryAgain) return this.place({ detail: `refused by this node: ${detail}` })
    // A busy machine or a lost authority leader is not the task's fault, so the task tries again.
    const isLate = detail === 'lease_unavailable' || detail === 'lease_expired'
    if (this.attempt.isAtHome && isLate && mayStartNewAttempt(this.record))
      return this.fallback.begin(detail, 'its lease was too old to begin it here')
    if (isFirst || (this.attempt.isAtHome && !isRestartForbidden(this.record)))
      return this.tryWithout('offer_refused', `refused: ${detail}`, this.waitsAfter(detail))
    this.fallback.begin('worker_lost', `${nodeId} knows nothing of it any more: ${detail}`)
  }

  private waitsAfter(refusal: string): boolean {
    const { on, demand } = this.record
    // Let a task for a named machine wait out a maintenance refusal. This node may see maintenance start or end at a different time than the others.
    if (refusal === 'maintenance') return on !== undefined && demand.noWait !== true
    return TRANSIENT_REFUSALS.has(refusal) && waitsForRequestedNode(this.record)
  }

  /** Places the task again after another task took the GPUs, cores or memory first. This refusal does not count against the attempt limit. */
  private waitInLine(reason: WorkerResourceShortage['reason']): void {
    const { peer, nodeId } = this.attempt.current
    this.attempt.exemptFromLimit()
    this.place({ detail: `another task came first on ${nodeId}`, short: { peer, reason } })
  }

  /** Gives up an attempt that is not running and never will, and releases its lease. @returns true if that ends the task because it was cancelled. */
  private giveUpUnexecuted(isUnbegun: boolean): boolean {
    const { leaseId } = this.attempt.current
    if (isUnbegun) this.attempt.change({ isUnbegun })
    this.attempt.markTerminated()
    if (leaseId !== undefined) this.recorder.do({ type: 'take-back-lease', leaseId })
    if (this.record.cancelRequested) this.recorder.cancelled()
    return this.record.cancelRequested
  }

  /**
   * Excludes the chosen node, then places the task again, falls back or fails.
   * @param what the message shown after the node's name.
   * @param waits requeue the task, because the node may accept it later.
   */
  private tryWithout(reason: Reason, what: string, waits = false): void {
    const { peer, nodeId } = this.attempt.current
    const refusedBy = [...this.record.refusedBy, peer]
    this.recorder.update({ refusedBy })
    const why = `${nodeId} ${what}`
    if ((waits || this.isPlacedAnew) && this.attempt.current.isUnbegun === true)
      this.attempt.exemptFromLimit()
    if (waits || this.isPlacedAnew) return this.place({ detail: why })
    if (this.attempt.isAtHome) return this.recorder.finish('failed', { reason, error: `this node ${what}` })
    if (refusedBy.length < PLACEMENTS_MAX && this.record.on === undefined) return this.place({ detail: why })
    this.fallback.begin(reason, why)
  }

  private onStarted(message: TaskMessageOf<'remote_task_started'>): void {
    this.attempt.started(message.started_ago_ms)
    if (message.advice ?? this.attempt.current.advice) this.attempt.change({ advice: message.advice })
    if (message.entered === true) stayWhereEntered(this.recorder)
    if (message.unrenewed === true) this.bound.notRenewed()
    if (message.bound === true) {
      // Adopt the binding that the worker reports, even if it is not in the journal: a clone of this node may have made it.
      this.bound.bind('submitter_restarted')
      this.attempt.bindingConfirmed()
    }
    if (this.record.state === 'offered') this.recorder.enter('running', {})
    if (!this.attempt.isWanted) return this.attempt.sendCancel()
    this.fallback.resume('running')
    this.attempt.giveInput()
  }

  private onUploadProgress(message: TaskFilesMessage): void {
    const { files, filesTotal, bytes, bytesTotal, pull, waits, missingPath: detail } = message
    if (!this.attempt.isWanted) return this.attempt.sendCancel()
    if (pull !== undefined) return this.recorder.do({ type: 'pulling', pull })
    if (isStepWait(waits) && this.record.state === 'offered' && this.isNewWait(waits, detail))
      this.recorder.enter('offered', { reason: waits, ...(detail && { detail }) })
    this.recorder.do({ type: 'files-going', progress: { files, filesTotal, bytes, bytesTotal } })
  }

  private onRenew(message: TaskMessageOf<'remote_task_renew'>): void {
    this.attempt.renewWhileSaving(message)
    if (!this.attempt.isWanted) return this.attempt.sendCancel()
    this.fallback.resume(this.attempt.current.started ? 'running' : 'offered')
    this.attempt.renew(message)
  }

  // Loss of the worker

  private onPeerConnected(peer: PeerId): void {
    if (this.attempt.value?.peer === peer && this.attempt.mayExecute) this.attempt.repeat()
  }

  private onPeerLost(peer: PeerId): void {
    const { attempt, state } = this.record
    if (attempt?.peer !== peer || (state !== 'offered' && state !== 'running')) return
    if (this.attempt.needsReport) return this.bound.workerAway()
    this.lost('worker_lost', `${attempt.nodeId} was lost`)
  }

  private lost(reason: Reason, detail: string): void {
    const loss = attributeLossToSleep({ reason, detail }, this.recorder.now)
    this.fallback.begin(loss.reason, loss.detail)
  }

  /** Handles an offer that could not be sent. If it was a repeat, an earlier copy may have arrived, so the worker is treated as lost. */
  private onUnsent(of: AttemptName): void {
    const { attempt } = this.record
    if (attempt?.mayExecute !== true || !isSameAttempt(attempt, of)) return
    if (this.attempt.isOfferedAnew) return this.onPeerLost(attempt.peer)
    if (!this.giveUpUnexecuted(true)) this.lost('worker_lost', `${attempt.nodeId} could not be reached`)
  }

  // Cancel, restart, end

  private onInterrupt(by: TaskRecord['cancelledBy']): void {
    if (this.record.cancelRequested) return
    this.recorder.update({ isInterrupted: true })
    this.onCancel(undefined, by)
  }

  private escalate(): void {
    if (this.record.isInterrupted !== true || this.record.isEscalated === true) return
    this.recorder.update({ isEscalated: true })
    this.attempt.beginSaving()
    this.recorder.mustWrite()
    this.recorder.addHistory({ detail: 'cancelled again, so the command gets SIGTERM now' })
    if (this.attempt.mayExecute) this.attempt.sendCancel()
  }

  private onCancel(replacedBy: TaskId | undefined, cancelledBy?: TaskRecord['cancelledBy']): void {
    if (this.record.cancelRequested) return this.escalate()
    this.recorder.update({
      cancelRequested: true,
      ...(replacedBy && { replacedBy }),
      ...(cancelledBy && { cancelledBy }),
    })
    this.recorder.addRunState('cancel_requested')
    this.attempt.beginSaving()
    this.recorder.do({ type: 'cancelling' })
    this.recorder.mustWrite()
    if (hasMembers(this.record)) return this.recorder.addHistory({ detail: 'waiting for its members to end' })
    if (!this.attempt.mayExecute) {
      this.recorder.update(adoptPreemptedOutcome(this.record))
      return this.recorder.cancelled()
    }
    const { nodeId } = this.attempt.current
    const orLease = this.attempt.needsReport ? '' : ', or for its lease to expire'
    this.recorder.addHistory({
      reason: this.recorder.cancelReason,
      detail: `waiting for ${nodeId} to end the task${orLease}`,
    })
    this.attempt.awaitSpan()
    this.attempt.sendCancel()
  }

  private onAbandoned(): void {
    if (!this.record.cancelRequested || !this.attempt.mayExecute) return
    const why = `it was given up by force while ${this.attempt.current.nodeId} did not answer`
    this.bound.abandon('cancelled', this.recorder.cancelReason, why)
  }

  private onRecovered(outputEnd: number): void {
    const { state } = this.record
    this.outcome.restarted()
    this.attempt.recover(outputEnd)
    const why = {
      reason: 'submitter_restarted',
      detail: 'the node where it was submitted was restarted',
    } as const
    const isOffered = state === 'offered' || state === 'running'
    if (isOffered || state === 'fallback') this.recorder.addHistory(why)
    // Bind the attempt to be safe: the journal may be an older, restored copy that lacks a binding already sent to the worker.
    if (this.attempt.mayExecute) this.bound.bind('submitter_restarted')
    if (state === 'fallback' && this.attempt.needsReport)
      this.fallback.resume(this.attempt.current.started ? 'running' : 'offered', why.detail)
    if (isOffered || this.attempt.needsReport) {
      this.attempt.reach()
    } else if (state === 'fallback') {
      this.fallback.goOn()
    } else {
      this.attempt.markTerminated()
      this.place({ detail: why.detail, patient: true })
    }
  }

  /** Handles events of an ended task: late messages are acknowledged, and late leases are given back. */
  private afterEnd(event: SubmitterEvent): void {
    if (event.type === 'lease-granted') this.recorder.do({ type: 'take-back-lease', leaseId: event.leaseId })
    if (event.type === 'message') handleStaleAttemptMessage(this.recorder, event.from, event.message)
    const { folder, outcome } = this.record
    if (event.type === 'files-collected' && outcome !== undefined)
      this.recorder.update({ outcome: { ...outcome, files: event.files } })
    if (event.type === 'files-home' && folder !== undefined) {
      this.recorder.update({ folder: { ...folder, home: event.home } })
      this.recorder.mustWrite()
      this.recorder.do({ type: 'files-recorded' })
    }
  }
}
