/**
 * Holds the record of one submitted task while an event is handled, and collects the changes and effects.
 *
 * An event causes at most one `journal` effect, and that comes first: everything that follows from the event depends on
 * the whole change, so one write is enough. A change on which nothing outside depends (a request for a lease, the
 * worker's report that it has started) causes no write of its own, because a restarted submitter finds it out again.
 */

import { LIMITS, present, type Reason, type UnixMs, unixMs } from '../base/index.ts'
import type { RunState } from './run-states.ts'
import type { SubmitterEffect, TaskTime } from './submitter-events.ts'
import { isFinal, type TaskHistoryEntry, type TaskRecord, type TaskState } from './task-record.ts'
import { isGroupRankWork } from './work.ts'

export interface TaskChangeReason {
  readonly reason?: Reason | undefined
  /** A human-readable explanation, in one sentence. */
  readonly detail?: string | undefined
}

interface Ending {
  readonly reason?: Reason | undefined
  readonly error?: string | undefined
  /** How long ago the command ended, if the worker reported it late. */
  readonly agoMs?: number | undefined
}

/** The final states of a task, and the matching run states. */
const RUN_ENDS = { completed: 'complete', failed: 'error', cancelled: 'cancelled' } as const
type FinalState = keyof typeof RUN_ENDS

/** A full list keeps its first entry and the newest ones. */
const withSpaceForOne = <Entry>(entries: readonly Entry[]): readonly Entry[] =>
  entries.length >= LIMITS.taskHistoryMax ? entries.toSpliced(1, 1) : entries

export class TaskRecorder {
  private current: TaskRecord
  private effects: SubmitterEffect[] = []
  private mustBeWritten = false
  private time: TaskTime | undefined
  private readonly said = new Set<'authority' | 'lease' | 'order'>()

  constructor(record: TaskRecord) {
    this.current = record
  }

  get record(): TaskRecord {
    return this.current
  }

  /** Starts the handling of an event. */
  begin(now: TaskTime): void {
    this.time = now
    this.effects = []
    this.mustBeWritten = false
  }

  takeEffects(): readonly SubmitterEffect[] {
    const { effects, current: record } = this
    return this.mustBeWritten ? [{ type: 'journal', record }, ...effects] : effects
  }

  do(effect: SubmitterEffect): void {
    this.effects.push(effect)
  }

  /** Changes the record without asking for a write. */
  update(change: Partial<TaskRecord>): void {
    this.current = { ...this.current, ...change }
  }

  /** Requires that the record is on disk before the effects of this event are carried out. */
  mustWrite(): void {
    this.mustBeWritten = true
  }

  enter(state: TaskState, why: TaskChangeReason): void {
    const change = this.inHistory(state, why)
    this.said.clear()
    this.update({ state, reason: why.reason ?? this.current.reason })
    if (state !== 'leasing' && state !== 'running') this.mustBeWritten = true
    this.effects.push({ type: 'changed', change })
  }

  /** Adds to the history without a change of state or reason. */
  addHistory(why: TaskChangeReason): void {
    this.effects.push({ type: 'history-added', change: this.inHistory(this.current.state, why) })
  }

  /** Adds a history entry about what the task is waiting for, only once per state so that retries do not repeat it. */
  recordOnce(what: 'authority' | 'lease' | 'order', why: TaskChangeReason): void {
    if (this.said.has(what)) return
    this.said.add(what)
    this.addHistory(why)
  }

  /** Appends a timestamped run state. @param agoMs backdates the entry, for a change that the worker reported late. */
  addRunState(state: RunState, agoMs = 0): void {
    const { runs } = this.current
    this.update({ runs: [...withSpaceForOne(runs), { state, atUnixMs: this.timeAgo(agoMs) }] })
  }

  private timeAgo(agoMs: number): UnixMs {
    const { wall } = this.now
    return agoMs === 0 ? wall : unixMs(Math.max(wall - agoMs, this.current.createdUnixMs))
  }

  /** Ends the task by moving it to a final state. Happens once per task. */
  finish(state: FinalState, why: Ending): void {
    const { finalResults } = this.current
    this.addRunState(RUN_ENDS[state], why.agoMs)
    this.update({ endedUnixMs: this.now.wall, finalResults: finalResults + 1, error: why.error })
    this.enter(state, { reason: why.reason, detail: why.error })
    this.effects.push({ type: 'ended' })
  }

  /** Ends the task as cancelled. Omitting `error` means that no process of the task is left. */
  cancelled(error?: string, agoMs?: number): void {
    this.finish('cancelled', { reason: this.cancelReason, error, agoMs })
  }

  get cancelReason(): Reason {
    if (isGroupRankWork(this.current.work)) return 'ended_with_group'
    return this.current.replacedBy === undefined ? 'cancelled_by_user' : 'replaced'
  }

  /** Fails the task if its deadline has passed, and returns whether it did. Call only while no node is running the task. */
  endsAtDeadline(): boolean {
    const { deadlineUnixMs } = this.current
    if (deadlineUnixMs === undefined || this.now.wall < deadlineUnixMs) return false
    this.finish('failed', {
      reason: 'timed_out',
      error: 'the deadline passed while no node was running the task',
    })
    return true
  }

  get isEnded(): boolean {
    return isFinal(this.current.state)
  }

  get now(): TaskTime {
    return present(this.time, 'the time of the event')
  }

  private inHistory(state: TaskState, { reason, detail }: TaskChangeReason): TaskHistoryEntry {
    const { attempt, history } = this.current
    const hasNode = state !== 'queued' && state !== 'placing'
    const change: TaskHistoryEntry = {
      atUnixMs: this.now.wall,
      state,
      node: hasNode ? attempt?.nodeId : undefined,
      leaseId: hasNode ? attempt?.leaseId : undefined,
      reason: reason ?? this.current.reason,
      detail,
    }
    this.update({ history: [...withSpaceForOne(history), change] })
    return change
  }
}
