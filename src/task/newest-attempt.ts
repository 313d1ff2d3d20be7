/**
 * The newest attempt of a submitted task: which worker has it, whether it may still execute, and until when at the
 * latest.
 *
 * An attached attempt at another node holds a second lease besides the authority's, granted by this node (ADR 0013). It
 * comes with the offer, and the worker renews it after each third of its TTL. This file holds the submitter's half of
 * the timing argument. The worker counts `T·(1−ρ)` from a reading of its clock that is older than the offer, or from
 * when it *sent* the renewal that was answered. This node counts `T·(1+ρ)` from the offer or from its answer, which are
 * later. So once this node has stopped answering, nothing executes after `spanEndsAt`, whatever the authority knows.
 */
import { type BootMs, bootMs, type NodeId, type PeerId, present } from '../base/index.ts'
import type { GrantedLease } from './lease-start.ts'
import type { TaskMessage } from './messages.ts'
import { noteOfBeginning } from './new-beginning.ts'
import { missingBefore, receiveOutput, recoverOutput } from './received-output.ts'
import type { RecordKeeper, Why } from './record-keeper.ts'
import {
  cancelMessage,
  envelopeMessage,
  outputAckMessage,
  renewedMessage,
  resultAckMessage,
} from './submitter-messages.ts'
import { type Attempt, asksForResources, newAttempt, outputEndOf, type TaskRecord } from './task-record.ts'
import { commandOf, isMember } from './work.ts'

/** The node that a task was given to. */
export interface Home {
  readonly peer: PeerId
  readonly nodeId: NodeId
  /** How long after this node's last answer the worker may still execute, by this node's clock: `T·(1+ρ)`. */
  readonly spanMs: (ttlMs: number) => number
  /** This node only gives tasks to others, because of its role. */
  readonly runsNothing: boolean
}

/** Whether the node is only one candidate among others for its task, and none if it cannot run it. */
export const isPlacedAnew = (record: TaskRecord, { runsNothing }: Home): boolean =>
  runsNothing || asksForResources(record) || isMember(record.work)

export class NewestAttempt {
  private readonly book: RecordKeeper
  private readonly home: Home
  /**
   * Counts from the last answer to the worker, or from the last moment at which there can have been one: the offer, or
   * the start of this node. It is not in the journal because a reading of the boot clock means nothing after a restart.
   */
  private spanEndsAt: BootMs | undefined
  /** The attempt comes from the journal, and this life of the node has not reached its worker yet. */
  private isReaching = false
  private wasRepeated = false

  constructor(book: RecordKeeper, home: Home) {
    this.book = book
    this.home = home
  }

  get value(): Attempt | undefined {
    return this.book.record.attempt
  }

  get current(): Attempt {
    return present(this.value, 'the attempt of a task that was placed')
  }

  /** The offer was repeated, so a worker that refuses it now may have accepted it before. */
  get isOfferedAnew(): boolean {
    return this.wasRepeated
  }

  get isAtHome(): boolean {
    return this.value?.peer === this.home.peer
  }

  get mayExecute(): boolean {
    return this.value?.mayExecute === true
  }

  /** Whether the worker may begin the attempt or continue it. */
  get isWanted(): boolean {
    return this.mayExecute && !this.book.record.cancelRequested
  }

  /**
   * Whether nothing of the attempt executes at this moment: the worker or the authority reported that it is over, or
   * the span that this node gave its worker has ended.
   */
  get isQuiet(): boolean {
    if (!this.mayExecute) return true
    return this.spanEndsAt !== undefined && this.book.now.boot >= this.spanEndsAt
  }

  /** Names the worker. The attempt is not offered to it yet. */
  begin(peer: PeerId, nodeId: NodeId): void {
    this.wasRepeated = false
    this.set(newAttempt(peer, nodeId, outputEndOf(this.book.record)))
  }

  leased({ leaseId, ttlMs, start: leaseStart }: GrantedLease): void {
    this.set({ ...this.current, leaseId, ttlMs, leaseStart })
  }

  offer(why: Why): void {
    this.set({ ...this.current, mayExecute: true })
    this.book.update({ attempts: this.book.record.attempts + 1, error: undefined })
    this.book.enter('offered', why)
    this.beginSpan()
    this.sendEnvelope()
  }

  /** Records that the attempt is quiet and stays so. */
  markQuiet(): void {
    if (this.mayExecute) this.set({ ...this.current, mayExecute: false })
  }

  started(): void {
    if (this.current.started) return
    const note = noteOfBeginning(this.book.record, this.current.nodeId)
    this.set({ ...this.current, started: true })
    if (note !== undefined) this.note(note)
    this.book.update({ starts: this.book.record.starts + 1 })
    this.book.addRunState('start')
  }

  giveInput(): void {
    if (commandOf(this.book.record.work)?.input === true)
      this.book.do({ type: 'give-input', to: this.current })
  }

  readInput(bytes: number): void {
    if (bytes <= (this.book.record.inputRead ?? 0)) return
    this.book.update({ inputRead: bytes })
    this.book.do({ type: 'input-read', bytes })
  }

  /** Only this core decides whether a renewal is answered, so the new span begins here. */
  renew(message: Extract<TaskMessage, { type: 'remote_task_renew' }>): void {
    this.beginSpan()
    this.send(renewedMessage(message))
  }

  /** Asks the driver to wake this task at the end of the span. */
  awaitSpan(): void {
    if (this.spanEndsAt !== undefined && this.mayExecute)
      this.book.do({ type: 'wake-at', at: this.spanEndsAt })
  }

  receive(message: Extract<TaskMessage, { type: 'remote_task_output' }>): void {
    const { attempt, missing, chunk } = receiveOutput(this.current, message)
    this.set(attempt)
    if (missing > 0) this.book.do({ type: 'output-missing', bytes: missing })
    const acknowledgement = { to: attempt.peer, message: outputAckMessage(message, attempt.outputBytes) }
    this.book.do({ type: 'output', stream: message.stream, chunk, acknowledgement })
  }

  /** The worker printed this many bytes and sends no more. The bytes that did not arrive are lost. */
  endOutput(outputBytes: number): void {
    const missing = missingBefore(this.current, outputBytes)
    if (missing === 0) return
    this.set({ ...this.current, outputBytes })
    this.book.do({ type: 'output-missing', bytes: missing })
  }

  /**
   * Called after a restart of this node.
   * @param outputEnd where the log of the task ends on disk.
   */
  recover(outputEnd: number): void {
    if (this.value === undefined) return
    this.set(recoverOutput(this.value, outputEnd))
    // The start of this life is later than any answer of the previous one.
    this.beginSpan()
  }

  reach(): void {
    this.isReaching = true
    this.book.do({ type: 'reach', peer: this.current.peer })
  }

  giveUp(): void {
    this.isReaching = false
  }

  /**
   * Repeats the message that the worker may have missed. A worker that knows the offer answers with the current state
   * of the attempt.
   */
  repeat(): void {
    if (this.book.record.cancelRequested) this.sendCancel()
    else if (this.isReaching) {
      this.wasRepeated = true
      this.sendEnvelope()
    }
    this.isReaching = false
  }

  /** Sent as an answer to the worker, or repeated because it may have missed the first one. */
  sendCancel(): void {
    const reason = this.book.record.cancelRequested ? 'cancelled_by_user' : 'stale_lease'
    this.send(cancelMessage(this.book.record, this.current.leaseId, reason))
  }

  acknowledge(result: TaskMessage): void {
    this.send(resultAckMessage(result))
  }

  /**
   * Writes a note of this node before the first output of an attempt. The attempt's output then begins later in the log
   * than the journal says, so the journal has to be written.
   */
  private note(chunk: Uint8Array): void {
    this.set({ ...this.current, outputBase: this.current.outputBase + chunk.length })
    this.book.mustWrite()
    this.book.do({ type: 'output', stream: 'stderr', chunk, acknowledgement: undefined })
  }

  private sendEnvelope(): void {
    const { record, now } = this.book
    this.send(envelopeMessage(record, this.current, !this.isAtHome, now.wall))
  }

  private beginSpan(): void {
    const { attached } = this.book.record
    const { ttlMs = 0 } = this.current
    const isShared = attached && !this.isAtHome
    this.spanEndsAt = isShared ? bootMs(this.book.now.boot + this.home.spanMs(ttlMs)) : undefined
  }

  private send(message: TaskMessage): void {
    this.book.do({ type: 'send', to: this.current.peer, message })
  }

  private set(attempt: Attempt): void {
    this.book.update({ attempt })
  }
}
