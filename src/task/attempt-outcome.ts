/**
 * Decides what the end of an attempt means for its task. An outcome about the task itself (its exit code, a deadline
 * that its user set) is final, unless the task has a retry left or `--restart always`.
 * An outcome about a machine leads to another attempt, unless no attempt is left or the
 * program that reads the output is gone. An attempt that was given up before changes nothing.
 */

import type { Reason } from '../base/index.ts'
import { describeSleepCause } from './after-sleep.ts'
import {
  explainNoRestart,
  isContainerProblem,
  isExemptFromAttemptLimit,
  isMemberWithoutProgram,
  mayStartNewAttempt,
  recordMeshCausedStop,
  stayWhereEntered,
  waitsForDisk,
  withRestartRefusal,
} from './beginning-again.ts'
import type { FallbackStateHandler } from './fallback-wait.ts'
import { isRepeatedAlone } from './gpu-memory.ts'
import { beginRestartPause, planNextRetry } from './holds.ts'
import { type EndCause, isTaskEndingCause, type Outcome } from './messages.ts'
import type { NewestAttempt } from './newest-attempt.ts'
import type { TaskResultMessage } from './offer-events.ts'
import { LATE_REPORT_MS } from './run-states.ts'
import { hasEndlessAttempts } from './task-record.ts'
import type { TaskRecorder } from './task-recorder.ts'
import { isGroupRankWork, uploadedFolderOf } from './work.ts'

interface OutcomeParts {
  readonly recorder: TaskRecorder
  readonly attempt: NewestAttempt
  readonly fallback: FallbackStateHandler
  readonly place: (why: { readonly detail: string; reason?: Reason | undefined }) => void
}

export class AttemptResultHandler {
  private readonly parts: OutcomeParts
  /** True after a submitter restart, when attached tasks have lost their client. Such a task is not rerun after a `submitter-lost` stop. */
  private wasRestarted = false

  constructor(parts: OutcomeParts) {
    this.parts = parts
  }

  restarted(): void {
    this.wasRestarted = true
  }

  /** Applies a worker's result to the task. @returns false if the result was ignored because its attempt had already been given up. */
  take(result: TaskResultMessage): boolean {
    const { recorder, attempt } = this.parts
    const { outcome } = result
    // A rank of a group is also cancelled by its own worker when another rank is lost.
    const mayBeCancelled =
      recorder.record.cancelRequested ||
      isGroupRankWork(recorder.record.work) ||
      outcome.isCancelledHere === true
    // A cancel because of a stale lease ends only the attempt, not the task.
    const isFinal = isTaskEndingCause(outcome.cause) && (outcome.cause !== 'cancelled' || mayBeCancelled)
    if (!isFinal) attempt.change({ outcome })
    if (!isFinal && !attempt.mayExecute) return false
    // The message that said so earlier is lost if the connection was down.
    if (outcome.wasEntered) stayWhereEntered(recorder)
    const agoMs = this.ageOf(result)
    if (!isFinal && agoMs !== undefined) attempt.change({ isReportedLate: true })
    if (result.starts > 0) attempt.started(agoMs && agoMs + (outcome.ranMs ?? 0))
    if (result.starts > 0 && recorder.record.state === 'offered') recorder.enter('running', {})
    attempt.endOutput(outcome.outputBytes)
    if (outcome.inputBytes !== undefined) attempt.readInput(outcome.inputBytes)
    if (outcome.quiet) attempt.markTerminated()
    if (isFinal) this.complete(outcome, agoMs)
    else this.goOnAfter(outcome)
    attempt.acknowledge(result)
    return true
  }

  /** How long ago the attempt ended, or `undefined` if just now. Also checks start plus run time, as a sleep may have delayed the message itself. */
  private ageOf({ ended_ago_ms: toldMs = 0, outcome: { ranMs } }: TaskResultMessage): number | undefined {
    const { recorder, attempt } = this.parts
    const start = attempt.current.started
      ? recorder.record.runs.findLast(({ state }) => state === 'start')
      : undefined
    const agoMs = Math.max(
      toldMs,
      start && ranMs !== undefined ? recorder.now.wall - start.atUnixMs - ranMs : 0,
    )
    return agoMs < LATE_REPORT_MS ? undefined : agoMs
  }

  private complete(outcome: Outcome, agoMs: number | undefined): void {
    const { recorder, attempt, fallback } = this.parts
    // The worker was presumed lost, but the attempt ran uninterrupted, so restore its original reason.
    if (fallback.isWaiting) recorder.update({ reason: attempt.reason })
    if (this.repeatsAlone(outcome) || this.beginsRetry(outcome)) return
    const isOutdated =
      outcome.errorCode === 'files.changed' && recorder.record.folder?.followsChanges === true
    if (isOutdated && !recorder.record.cancelRequested && mayStartNewAttempt(recorder.record, outcome))
      return this.placeAgain(outcome, 'its folder has changed before it arrived')
    if (this.triesAnotherMachine(outcome)) return
    const { cancelledBy = outcome.cancelledBy } = recorder.record
    recorder.update({ outcome, ...(cancelledBy && { cancelledBy }) })
    const { cause, error, exitCode } = outcome
    const unproven = outcome.quiet ? undefined : error
    if (cause === 'cancelled') return recorder.cancelled(outcome.isCancelledHere ? error : unproven, agoMs)
    if (cause === 'timeout') return recorder.finish('failed', { reason: 'timed_out', error, agoMs })
    if (cause === 'spawn-failed') return recorder.finish('failed', { reason: 'cannot_start', error })
    if (outcome.errorCode === 'dataset.changed')
      return recorder.finish('failed', { reason: 'dataset_changed', error, agoMs })
    if (outcome.outOfMemory) return recorder.finish('failed', { reason: 'out_of_memory', error, agoMs })
    recorder.finish(exitCode === 0 ? 'completed' : 'failed', { error: unproven, agoMs })
  }

  private triesAnotherMachine(outcome: Outcome): boolean {
    const { recorder, attempt } = this.parts
    const { on, cancelRequested, refusedBy } = recorder.record
    if (
      on !== undefined ||
      cancelRequested ||
      !mayStartNewAttempt(recorder.record, outcome) ||
      !outcome.quiet
    )
      return false
    if (!isMemberWithoutProgram(recorder.record, outcome) && !isContainerProblem(outcome)) return false
    const { peer, nodeId } = attempt.current
    recorder.update({ refusedBy: [...refusedBy, peer] })
    this.placeAgain(outcome, `it could not start on ${nodeId}: ${outcome.error}`)
    return true
  }

  private repeatsAlone(outcome: Outcome): boolean {
    const { recorder, attempt } = this.parts
    const { record } = recorder
    const { gpuShortage, quiet } = outcome
    if (!isRepeatedAlone(record, gpuShortage) || !quiet || record.cancelRequested) return false
    if (!mayStartNewAttempt(record, outcome)) return false
    attempt.exemptFromLimit()
    recorder.update({ gpuShortage })
    const detail = `it ran out of GPU memory beside other tasks on ${attempt.current.nodeId}, and is repeated alone`
    this.placeAgain(outcome, detail)
    return true
  }

  private beginsRetry(outcome: Outcome): boolean {
    const { recorder, attempt } = this.parts
    const retries = planNextRetry(recorder.record, outcome, recorder.now.wall)
    if (this.restartsAfter(outcome)) beginRestartPause(recorder, outcome)
    else if (retries === undefined) return false
    const { nodeId } = attempt.current
    const { exitCode, signal, outOfMemory, gpuShortage } = outcome
    recorder.update({ retries, error: undefined, ...(gpuShortage && { gpuShortage }) })
    const lack = gpuShortage ? 'GPU memory' : outOfMemory && 'memory'
    const how = lack ? `for lack of ${lack}` : `with ${signal ?? `exit code ${exitCode}`}`
    const detail =
      outcome.cause === 'exited'
        ? `it ${exitCode === 0 ? 'ended' : 'failed'} on ${nodeId} ${how}`
        : `it could not start on ${nodeId}: ${outcome.error}`
    this.placeAgain(outcome, detail)
    return true
  }

  private restartsAfter({ cause, quiet }: Outcome): boolean {
    const { record } = this.parts.recorder
    const isOwnEnd = cause === 'exited' || cause === 'spawn-failed'
    return hasEndlessAttempts(record) && isOwnEnd && quiet && !record.cancelRequested
  }

  /** Places the task again and releases the old lease. The worker treats its outcome as final, and does not release a lease that it never renewed. */
  private placeAgain(outcome: Outcome, detail: string, reason?: Reason): void {
    const { recorder, attempt, place } = this.parts
    attempt.change({ outcome })
    const { leaseId } = attempt.current
    if (leaseId !== undefined) recorder.do({ type: 'take-back-lease', leaseId })
    place({ detail, reason })
  }

  private goOnAfter(outcome: Outcome): void {
    const { recorder, attempt, fallback } = this.parts
    if (recorder.record.cancelRequested && outcome.quiet) return recorder.cancelled()
    if (attempt.needsReport) return this.endsUnproven(outcome)
    this.recordHowItEnded(outcome)
    if (isExemptFromAttemptLimit(recorder.record, outcome)) attempt.exemptFromLimit()
    if (outcome.isPreempted && outcome.quiet && mayStartNewAttempt(recorder.record)) {
      const urgent = `an urgent task${outcome.cancelledBy ? ` of ${outcome.cancelledBy}` : ''}`
      const killed = outcome.signal === 'SIGKILL' ? ', and killed at the end of its --grace' : ''
      return this.placeAgain(
        outcome,
        `it was preempted on ${attempt.current.nodeId} by ${urgent}${killed}`,
        'preempted',
      )
    }
    const isAfterSleep = this.describeSleep(outcome) !== undefined
    if (attempt.current.isUnbegun && waitsForDisk(recorder.record, outcome)) {
      attempt.exemptFromLimit()
      recorder.update({ diskErrorsOn: [...(recorder.record.diskErrorsOn ?? []), attempt.current.peer] })
    } else recordMeshCausedStop(recorder, outcome, isAfterSleep)
    // If the attempt stopped while its files or image were still being transferred, the command never ran and can simply be placed again.
    const { work, demand } = recorder.record
    const isUnbegun =
      (uploadedFolderOf(work) ?? demand.resources?.image) !== undefined &&
      !attempt.current.started &&
      outcome.quiet
    if (isUnbegun && mayStartNewAttempt(recorder.record))
      return this.parts.place({ detail: this.describeStop(outcome) })
    if (attempt.isAtHome) return this.onLocalEnd(outcome)
    if (outcome.cause === 'submitter-lost' && outcome.quiet && this.wasRestarted)
      return recorder.finish('failed', { reason: 'submitter_restarted', error: this.describeStop(outcome) })
    fallback.begin(isAfterSleep ? 'machine_slept' : reasonOfEnd(outcome.cause), this.describeStop(outcome))
  }

  private recordHowItEnded({ cause, quiet }: Outcome): void {
    const { attempt } = this.parts
    const { started, bound } = attempt.current
    // Mark the attempt as never started, except after a worker or guardian crash, which may have kept the start out of the journal.
    if (!started && quiet && cause !== 'worker-restarted' && cause !== 'guardian-lost')
      attempt.change({ isUnbegun: true })
    // A `named_node` attempt is bound from the start and ignores lease expiry, so `lease-lost` must mean that the lease was revoked.
    if (started && cause === 'lease-lost' && bound === 'named_node') attempt.change({ isRevoked: true })
  }

  /** Ends a bound task whose processes may still be running. No lease expiry will stop them, so a new attempt could overlap with them. */
  private endsUnproven(outcome: Outcome): void {
    const { recorder, attempt } = this.parts
    recorder.update({ outcome })
    attempt.change({ outcome: undefined })
    const error = this.describeStop(outcome)
    if (recorder.record.cancelRequested) return recorder.cancelled(error)
    recorder.finish('failed', { reason: attempt.isAtHome ? 'local_execution_ended' : 'worker_lost', error })
  }

  /** Handles an attempt that was interrupted on the submitter itself, such as by a restart. A detached task is then placed again. */
  private onLocalEnd(outcome: Outcome): void {
    const { recorder, fallback, place } = this.parts
    const { attached } = recorder.record
    const mayGoOn = mayStartNewAttempt(recorder.record)
    const detail = this.describeStop(outcome)
    // Even a cancelled task waits here, because a task must not be reported as ended while its processes may still run.
    if (!outcome.quiet) return fallback.begin('local_execution_ended', detail)
    // A late lease renewal or a killed guardian is not the fault of the task or its client, so the task may run again.
    const isAccident = outcome.cause === 'lease-lost' || outcome.cause === 'guardian-lost'
    if (attached && isAccident && mayGoOn) return fallback.begin('local_execution_ended', detail)
    if ((!attached || outcome.isYielded === true) && mayGoOn) return place({ detail })
    const reason = outcome.cause === 'worker-restarted' ? 'submitter_restarted' : 'local_execution_ended'
    recorder.finish('failed', { reason, error: withRestartRefusal(recorder.record, detail) })
  }

  private describeStop(outcome: Outcome): string {
    const { attempt, recorder } = this.parts
    const { cause, error = cause } = outcome
    const slept = this.describeSleep(outcome)
    const stopped = `${attempt.current.nodeId} had to stop: ${error}${explainNoRestart(recorder.record, outcome)}`
    return slept === undefined ? stopped : `${slept}: ${stopped}`
  }

  private describeSleep(outcome: Outcome): string | undefined {
    const { attempt, recorder } = this.parts
    return describeSleepCause(
      outcome,
      attempt.isAtHome ? 'this machine' : attempt.current.nodeId,
      recorder.now,
    )
  }
}

/** Maps the end cause of a remote attempt to the reason that is recorded when the attempt is given up. */
function reasonOfEnd(cause: EndCause): Reason {
  if (cause === 'quarantined') return 'quarantined'
  if (cause === 'closed') return 'closed_by_worker'
  return cause === 'drain-deadline' ? 'drain_deadline' : 'worker_lost'
}
