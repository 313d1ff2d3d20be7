/**
 * The life of a task at its submitter.
 *
 *     queued → placing → leasing → offered → running → completed | failed | cancelled
 *                 ↑         ↑         │         │  ↑
 *                 └─────────┼─ refused┘         ↓  │ the worker is back
 *                           └───────────────── fallback
 *
 * One *attempt* is one lease for one worker (`newest-attempt.ts`). In `fallback` the attempt is given up, and the next
 * step waits until no node can execute it any more (`fallback-wait.ts`). A worker that comes back before that continues
 * as if nothing had happened. A result counts only while its attempt is the newest (fencing). The first result that
 * counts is final (`attempt-outcome.ts`); later ones are acknowledged and counted, and change nothing else.
 *
 * docs/task-states.md lists all states and transitions.
 *
 * Pure: an event goes in, and effects come out in the order in which they must be carried out.
 */

import { type LeaseId, type PeerId, type Reason, type TaskId, unreachable } from '../base/index.ts'
import { lossSeen } from './after-sleep.ts'
import { AttemptOutcome } from './attempt-outcome.ts'
import { mayBeginAgain } from './beginning-again.ts'
import { FallbackWait } from './fallback-wait.ts'
import { endsHold } from './holds.ts'
import type { GrantedLease } from './lease-start.ts'
import type { TaskMessage } from './messages.ts'
import { type Home, isPlacedAnew, NewestAttempt } from './newest-attempt.ts'
import { RecordKeeper } from './record-keeper.ts'
import type { SubmitterEffect, SubmitterEvent, TaskTime } from './submitter-events.ts'
import { cancelMessage, resultAckMessage } from './submitter-messages.ts'
import { isArrayAtWork, memberEnded } from './task-array.ts'
import { beginRound, isInRound, onRoundEvent } from './task-group.ts'
import type { TaskRecord } from './task-record.ts'
import { isMember, membershipOf } from './work.ts'

/** After this many refusals by workers the task runs at home. */
const PLACEMENTS_MAX = 3

type PlacedEvent = Extract<SubmitterEvent, { type: 'placed' }>
type TaskFilesMessage = Extract<TaskMessage, { type: 'remote_task_files' }>

const hasMembers = (record: TaskRecord): boolean => isArrayAtWork(record) || isInRound(record)

export class SubmittedTask {
  private readonly book: RecordKeeper
  private readonly attempt: NewestAttempt
  private readonly fallback: FallbackWait
  private readonly outcome: AttemptOutcome
  private readonly home: Home

  constructor(home: Home, record: TaskRecord) {
    this.home = home
    this.book = new RecordKeeper(record)
    this.attempt = new NewestAttempt(this.book, home)
    this.fallback = new FallbackWait(this.book, this.attempt, home, () => this.place({}))
    const { book, attempt, fallback } = this
    this.outcome = new AttemptOutcome({ book, attempt, fallback, place: (why) => this.place(why) })
  }

  get record(): TaskRecord {
    return this.book.record
  }

  get taskId(): TaskId {
    return this.record.taskId
  }

  private get isPlacedAnew(): boolean {
    return isPlacedAnew(this.record, this.home)
  }

  handle(event: SubmitterEvent, now: TaskTime): readonly SubmitterEffect[] {
    this.book.begin(now)
    if (this.book.isEnded) this.afterEnd(event)
    else this.dispatch(event)
    return this.book.takeEffects()
  }

  private dispatch(event: SubmitterEvent): void {
    switch (event.type) {
      case 'submitted':
        return this.onSubmitted()
      case 'placed':
        return this.onPlaced(event)
      case 'unplaceable':
        return this.onUnplaceable(event.reason, event.detail)
      case 'must-wait':
        return this.onMustWait(event.reason, event.detail)
      case 'lease-granted':
        return this.onLease(event)
      case 'lease-unavailable':
        return this.onLeaseUnavailable(event.detail)
      case 'holder-barred':
        return this.onHolderBarred(event.reason, event.detail)
      case 'lease-held':
        return this.onLeaseHeld()
      case 'lease-expired':
        return this.onLeaseExpired(event.leaseId)
      case 'message':
        return this.onMessage(event.from, event.message)
      case 'peer-connected':
        return this.onPeerConnected(event.peer)
      case 'peer-lost':
        return this.onPeerLost(event.peer)
      case 'offer-unsent':
        return this.onUnsent(event.leaseId)
      case 'span-over':
        return this.fallback.spanOver()
      case 'cancel-requested':
        return this.onCancel(event.replacedBy)
      case 'hold-checked':
      case 'dependency-ended':
        return endsHold(this.book, event) ? this.place({}) : undefined
      case 'member-ended':
        return memberEnded(this.book, event)
      case 'round-agreed':
      case 'round-noted':
      case 'round-ended':
        return onRoundEvent(this.book, event, (why) => this.place(why))
      case 'files-home':
        return undefined
      case 'recovered':
        return hasMembers(this.record) ? undefined : this.onRecovered(event.outputEnd)
      default:
        return unreachable(event)
    }
  }

  /** A member of a group comes with its machine, and never gets another one. */
  private onSubmitted(): void {
    this.book.enter('queued', {})
    const group = membershipOf(this.record.work)
    const machine = group?.members[group.rank]
    if (machine === undefined) this.place({})
    else this.onPlaced({ type: 'placed', ...machine, reason: 'requested_node' })
  }

  private place({ detail, patient = false }: { detail?: string; patient?: boolean }): void {
    if (isMember(this.record.work)) return this.book.cancelled(detail)
    this.book.enter('placing', { detail })
    this.book.do({ type: 'place', exclude: this.record.refusedBy, patient })
  }

  private onPlaced({ peer, nodeId, reason, detail, group }: PlacedEvent): void {
    const { state } = this.record
    if ((state !== 'placing' && state !== 'queued') || this.book.endsAtDeadline()) return
    if (group !== undefined) return beginRound(this.book, group, reason)
    this.attempt.begin(peer, nodeId)
    this.book.enter('leasing', { reason, detail })
    this.requestLease(false)
  }

  private onUnplaceable(reason: Reason, detail: string): void {
    if (this.record.state === 'placing') this.book.finish('failed', { reason, error: detail })
  }

  /** The task returns to the queue. It never fails there for lack of room, because other nodes may have room later. */
  private onMustWait(reason: Reason, detail: string): void {
    const { state } = this.record
    const isNews = state === 'placing' || (state === 'queued' && reason !== this.record.reason)
    if ((state !== 'placing' && state !== 'queued') || this.book.endsAtDeadline() || !isNews) return
    // Nodes that refused the task are asked again after the wait.
    this.book.update({ refusedBy: [] })
    this.book.enter('queued', { reason, detail })
  }

  // Answers of the authority

  private onLease(lease: GrantedLease): void {
    if (this.fallback.isWaiting) return this.fallback.leaseGranted(lease)
    if (this.record.state !== 'leasing' || this.book.endsAtDeadline())
      return this.book.do({ type: 'take-back-lease', leaseId: lease.leaseId })
    this.attempt.leased(lease)
    this.attempt.offer(this.attempt.isAtHome ? {} : { reason: 'populi_remote_lease_hold' })
  }

  /**
   * No node executes the task: it was never offered, or every worker refused it. An attached task therefore runs at
   * home without a lease, and a detached one waits.
   */
  private onLeaseUnavailable(detail: string): void {
    if (this.fallback.isWaiting) return this.fallback.authorityAway(detail)
    const { state, attached, fallback } = this.record
    if (state !== 'leasing' || this.book.endsAtDeadline()) return
    const reason = 'lease_unavailable'
    if (!attached || isMember(this.record.work) || (this.isPlacedAnew && !this.attempt.isAtHome)) {
      this.book.noteOnce('authority', { reason, detail: `waiting for the lease authority: ${detail}` })
      return this.requestLease(true)
    }
    if (fallback === 'none' && !this.attempt.isAtHome)
      return this.book.finish('failed', { reason, error: detail })
    this.attempt.begin(this.home.peer, this.home.nodeId)
    this.attempt.offer({ reason, detail })
  }

  /** The key is leased to an earlier request of this task whose answer was lost. */
  private onLeaseHeld(): void {
    if (this.fallback.isWaiting) return this.fallback.leaseHeld()
    if (this.record.state !== 'leasing' || this.book.endsAtDeadline()) return
    this.book.noteOnce('lease', { detail: 'waiting for an earlier lease of the task to end' })
    this.requestLease(true)
  }

  private onHolderBarred(reason: Reason, detail: string): void {
    if (this.fallback.isWaiting) this.fallback.barred({ reason, detail })
    else if (this.record.state === 'leasing') this.tryWithout(reason, `the task gets no lease: ${detail}`)
  }

  private onLeaseExpired(leaseId: LeaseId): void {
    const { nodeId, leaseId: current } = this.attempt.value ?? {}
    if (current !== leaseId || !this.attempt.mayExecute) return
    if (this.fallback.isWaiting) return this.fallback.leaseExpired()
    this.attempt.markQuiet()
    this.lost('lease_expired', `the lease of ${nodeId} has ended`)
  }

  private requestLease(again: boolean): void {
    this.book.do({ type: 'request-lease', holder: this.attempt.current.peer, again })
  }

  // Messages of the worker

  private onMessage(from: PeerId, message: TaskMessage): void {
    if (!this.isOfThisAttempt(from, message)) return this.refuseStale(from, message)
    switch (message.type) {
      case 'remote_task_ack':
        return message.accepted ? undefined : this.onRefused(message.detail ?? 'offer_refused')
      case 'remote_task_started':
        return this.onStarted()
      case 'remote_task_renew':
        return this.onRenew(message)
      case 'remote_task_output':
        return this.attempt.receive(message)
      case 'remote_task_input_read':
        return this.attempt.readInput(message.bytes)
      case 'remote_task_files':
        return this.onFilesGoing(message)
      case 'remote_task_result':
        return this.outcome.take(message) ? undefined : this.refuseStale(from, message)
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

  private isOfThisAttempt(from: PeerId, { exec_lease_id }: TaskMessage): boolean {
    const { state, attempt } = this.record
    const wasOffered = state === 'offered' || state === 'running' || state === 'fallback'
    return wasOffered && attempt?.peer === from && attempt.leaseId === exec_lease_id
  }

  /** A worker refuses an offer only when it knows nothing of the attempt, so nothing of it runs there. */
  private onRefused(detail: string): void {
    const { state, attached } = this.record
    if (!this.attempt.mayExecute || this.endsUnbegun()) return
    const { nodeId } = this.attempt.current
    const isHome = this.attempt.isAtHome && !this.isPlacedAnew
    const mayTryAgain = isHome && !attached && mayBeginAgain(this.record)
    if (mayTryAgain) return this.place({ detail: `refused by this node: ${detail}` })
    // A busy machine, or an authority that has just lost its leader, says nothing about the task.
    const isLate = detail === 'lease_unavailable' || detail === 'lease_expired'
    if (this.attempt.isAtHome && isLate && mayBeginAgain(this.record))
      return this.fallback.begin(detail, 'its lease was too old to begin it here')
    const isFirst = state === 'offered' && !this.attempt.isOfferedAnew
    if (isFirst || this.attempt.isAtHome) return this.tryWithout('offer_refused', `refused: ${detail}`)
    this.fallback.begin('worker_lost', `${nodeId} knows nothing of it any more: ${detail}`)
  }

  /**
   * No node executes the attempt or will begin it under this lease, so the lease is given back.
   * @returns whether that ends the task.
   */
  private endsUnbegun(): boolean {
    const { leaseId } = this.attempt.current
    this.attempt.markQuiet()
    if (leaseId !== undefined) this.book.do({ type: 'take-back-lease', leaseId })
    if (this.record.cancelRequested) this.book.cancelled()
    return this.record.cancelRequested
  }

  /** @param what happened at the chosen node, as text for people that follows the name of the node. */
  private tryWithout(reason: Reason, what: string): void {
    const { peer, nodeId } = this.attempt.current
    const refusedBy = [...this.record.refusedBy, peer]
    this.book.update({ refusedBy })
    const why = `${nodeId} ${what}`
    if (this.isPlacedAnew) return this.place({ detail: why })
    if (this.attempt.isAtHome) return this.book.finish('failed', { reason, error: `this node ${what}` })
    if (refusedBy.length < PLACEMENTS_MAX && this.record.on === undefined) return this.place({ detail: why })
    this.fallback.begin(reason, why)
  }

  private onStarted(): void {
    this.attempt.started()
    if (this.record.state === 'offered') this.book.enter('running', {})
    if (!this.attempt.isWanted) return this.attempt.sendCancel()
    this.fallback.resume('running')
    this.attempt.giveInput()
  }

  private onFilesGoing({ files, filesTotal, bytes, bytesTotal }: TaskFilesMessage): void {
    if (!this.attempt.isWanted) return this.attempt.sendCancel()
    this.book.do({ type: 'files-going', progress: { files, filesTotal, bytes, bytesTotal } })
  }

  private onRenew(message: Extract<TaskMessage, { type: 'remote_task_renew' }>): void {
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
    this.lost('worker_lost', `${attempt.nodeId} was lost`)
  }

  private lost(reason: Reason, detail: string): void {
    const loss = lossSeen({ reason, detail }, this.book.now)
    this.fallback.begin(loss.reason, loss.detail)
  }

  /** If the offer was sent more than once, an earlier copy may have reached the worker. */
  private onUnsent(of: LeaseId | undefined): void {
    const { peer, nodeId, leaseId, mayExecute } = this.attempt.value ?? {}
    if (peer === undefined || leaseId !== of || !mayExecute) return
    if (this.attempt.isOfferedAnew) return this.onPeerLost(peer)
    if (!this.endsUnbegun()) this.lost('worker_lost', `${nodeId} could not be reached`)
  }

  // Cancel, restart, end

  private onCancel(replacedBy: TaskId | undefined): void {
    if (this.record.cancelRequested) return
    this.book.update({ cancelRequested: true, ...(replacedBy && { replacedBy }) })
    this.book.addRunState('cancel_requested')
    this.book.do({ type: 'cancelling' })
    this.book.mustWrite()
    if (hasMembers(this.record)) return this.book.note({ detail: 'waiting for its members to end' })
    if (!this.attempt.mayExecute) return this.book.cancelled()
    const { nodeId } = this.attempt.current
    this.book.note({
      reason: this.book.cancelReason,
      detail: `waiting for ${nodeId} to end the task, or for its lease to expire`,
    })
    this.attempt.awaitSpan()
    this.attempt.sendCancel()
  }

  private onRecovered(outputEnd: number): void {
    const { state } = this.record
    this.outcome.restarted()
    this.attempt.recover(outputEnd)
    const why = {
      reason: 'submitter_restarted',
      detail: 'the node where it was submitted was restarted',
    } as const
    if (state === 'offered' || state === 'running') {
      this.book.note(why)
      this.attempt.reach()
    } else if (state === 'fallback') {
      this.book.note(why)
      this.fallback.goOn()
    } else {
      this.attempt.markQuiet()
      this.place({ detail: why.detail, patient: true })
    }
  }

  /** Handles events of an ended task: late messages are acknowledged, and late leases are given back. */
  private afterEnd(event: SubmitterEvent): void {
    if (event.type === 'lease-granted') this.book.do({ type: 'take-back-lease', leaseId: event.leaseId })
    if (event.type === 'message') this.refuseStale(event.from, event.message)
    const { folder } = this.record
    if (event.type === 'files-home' && folder !== undefined) {
      this.book.update({ folder: { ...folder, home: event.home } })
      this.book.mustWrite()
      this.book.do({ type: 'files-recorded' })
    }
  }

  /** Fencing: a message of another attempt, or one that arrives after the end, changes nothing but a count. */
  private refuseStale(to: PeerId, message: TaskMessage): void {
    if (message.type === 'remote_task_result') {
      this.book.update({ refusedResults: this.record.refusedResults + 1 })
      this.book.mustWrite()
      this.book.do({ type: 'send', to, message: resultAckMessage(message) })
      const { exec_lease_id: leaseId, outcome } = message
      const { attempt } = this.record
      // The accepted result may come twice, and its files may still be on their way home.
      const isAccepted = attempt?.peer === to && attempt.leaseId === leaseId
      if (outcome.files !== undefined && !isAccepted)
        this.book.do({ type: 'files-recorded', refused: { worker: to, leaseId } })
    } else if (
      message.type === 'remote_task_started' ||
      message.type === 'remote_task_renew' ||
      message.type === 'remote_task_files' ||
      message.type === 'remote_task_output'
    ) {
      const cancel = cancelMessage(this.record, message.exec_lease_id, 'stale_lease')
      this.book.do({ type: 'send', to, message: cancel })
    }
  }
}
