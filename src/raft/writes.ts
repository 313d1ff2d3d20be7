/**
 * The write that is under way, and the messages that wait for it. There is one write at a time; changes that happen
 * meanwhile go into the next one. A message that depends on the state in memory waits for a write that began after the
 * message was created. If there is nothing to write by then, the message leaves at once.
 */

import { assert } from '../base/index.ts'
import { isSoleVoter } from './configuration.ts'
import type { HardState } from './entry.ts'
import type { RaftMessage } from './messages.ts'
import type { ReadyWrite } from './ready.ts'
import type { RaftState } from './state.ts'

interface UnderWay {
  readonly write: ReadyWrite
  readonly messages: readonly RaftMessage[]
}

export class RaftWriteTracker {
  private readonly state: RaftState
  /** The hard state of the last write that was started. */
  private written: HardState
  private underWay: UnderWay | undefined
  /** Ticks since the write under way began. */
  private ticks = 0

  constructor(state: RaftState, saved: HardState | undefined) {
    this.state = state
    this.written = saved ?? state.hardState
  }

  get isUnderWay(): boolean {
    return this.underWay !== undefined
  }

  tick(): void {
    this.ticks++
  }

  /** Whether the current write has taken a whole election timeout, and another voter could lead instead. */
  get isHanging(): boolean {
    return this.ticksUntilHanging <= 0
  }

  get ticksUntilHanging(): number {
    const { state } = this
    return this.isUnderWay && !isSoleVoter(state.configuration, state.self)
      ? state.stretched(state.options.electionTicks) - this.ticks
      : Number.POSITIVE_INFINITY
  }

  /** Whether `begin` has work to do: starting a write, or releasing messages that need none. */
  get hasUpdate(): boolean {
    return this.isFree && (this.isDue || this.state.messagesAfterPersist.length > 0)
  }

  /** Begins a write if one is due. Otherwise releases the waiting messages for sending. */
  begin(): ReadyWrite | undefined {
    if (!this.isFree) return undefined
    const { state } = this
    const messages = state.messagesAfterPersist
    state.messagesAfterPersist = []
    if (!this.isDue) {
      for (const message of messages) state.messages.push(message)
      return undefined
    }
    const write = this.makeWrite()
    this.underWay = { write, messages }
    this.ticks = 0
    return write
  }

  /** Completes the pending write once it is on disk, and releases the messages that waited for it. Returns that write. */
  done(): ReadyWrite {
    assert(this.underWay !== undefined, 'writeDone() comes after a Ready with a write')
    const { write, messages } = this.underWay
    this.underWay = undefined
    for (const message of messages) this.state.messages.push(message)
    if (write.snapshot === undefined) this.state.log.finishWrite()
    else this.state.snapshotInstalled()
    return write
  }

  /**
   * Whether a write may begin. A pending snapshot replaces the state machine's records, so it blocks all writes while entries are being
   * applied.
   */
  private get isFree(): boolean {
    const waitsForApply = this.state.pendingSnapshot !== undefined && this.state.log.isApplying
    return !this.isUnderWay && !waitsForApply
  }

  private get isDue(): boolean {
    const { state } = this
    return state.pendingSnapshot !== undefined || state.log.hasUnpersisted || this.isVoteUnwritten
  }

  private get isVoteUnwritten(): boolean {
    return this.state.term !== this.written.term || this.state.vote !== this.written.vote
  }

  private makeWrite(): ReadyWrite {
    const { state } = this
    const snapshot = state.pendingSnapshot
    const entries = state.log.beginWrite()
    const hasCommitMoved = state.log.commitIndex !== this.written.commitIndex
    const writesHardState =
      this.isVoteUnwritten || snapshot !== undefined || (hasCommitMoved && entries.length > 0)
    if (writesHardState) this.written = state.hardState
    return { hardState: writesHardState ? this.written : undefined, entries, snapshot }
  }
}
