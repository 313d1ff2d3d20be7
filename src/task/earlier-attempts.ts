/**
 * Attempts that were given up, and whose output or files are still of use. They never change the result of their task
 * (promise P2). A worker that returns delivers the rest of the output, and keeps the files until somebody fetches them.
 */
import { LIMITS, type PeerId } from '../base/index.ts'
import { isSameAttempt, readAttemptName } from './attempt-name.ts'
import type { Outcome, TaskMessage } from './messages.ts'
import { buildTaskCancelMessage, resultAckMessage } from './submitter-messages.ts'
import type { DownloadState, EarlierAttempt, TaskRecord } from './task-record.ts'
import type { TaskRecorder } from './task-recorder.ts'

/** Moves the newest attempt to `earlier`, unless it can deliver no more output or files. */
export function archiveAttempt(recorder: TaskRecorder): void {
  const { attempt, earlier = [] } = recorder.record
  if (attempt?.number === undefined || (attempt.isUnbegun === true && !attempt.outcome?.files)) return
  const { number, peer, nodeId, leaseId, serial, outputBase, outputBytes, outcome } = attempt
  if (outcome !== undefined && (outcome.files?.files ?? 0) === 0) return
  if (earlier.some((one) => one.number === number)) return
  const kept = { number, peer, nodeId, leaseId, serial, outputBase, outputBytes, outcome }
  recorder.update({ earlier: [...earlier, kept].slice(-LIMITS.earlierAttemptsMax) })
}

/** Handles a message from a superseded attempt, or one that arrives after the task has ended. It never changes the task's state (fencing). */
export function handleStaleAttemptMessage(recorder: TaskRecorder, from: PeerId, message: TaskMessage): void {
  const name = readAttemptName(message)
  const earlier = recorder.record.earlier?.find((one) => one.peer === from && isSameAttempt(one, name))
  if (message.type === 'remote_task_result') {
    if (earlier !== undefined && earlier.outcome === undefined)
      takeOutcome(recorder, earlier, message.outcome)
    const { attempt, outcome, refusedResults } = recorder.record
    const isRepetition = outcome !== undefined && attempt?.peer === from && isSameAttempt(attempt, name)
    if (!isRepetition) {
      recorder.update({ refusedResults: refusedResults + 1 })
      recorder.mustWrite()
    }
    recorder.do({ type: 'send', to: from, message: resultAckMessage(message) })
  } else if (message.type === 'remote_task_output' && earlier !== undefined) {
    recorder.do({ type: 'late-output', of: earlier, message })
  } else if (
    message.type === 'remote_task_started' ||
    message.type === 'remote_task_renew' ||
    message.type === 'remote_task_files' ||
    message.type === 'remote_task_output'
  ) {
    const reason = earlier === undefined ? 'stale_lease' : 'superseded'
    recorder.do({ type: 'send', to: from, message: buildTaskCancelMessage(recorder.record, name, reason) })
  }
}

function takeOutcome(recorder: TaskRecorder, { number, nodeId }: EarlierAttempt, outcome: Outcome): void {
  change(recorder, number, { outcome })
  const { isAbandoned, attempt, error = '' } = recorder.record
  if (isAbandoned !== true || attempt?.number !== number || !outcome.quiet) return
  const how = outcome.cause === 'exited' ? ` with ${outcome.signal ?? `exit code ${outcome.exitCode}`}` : ''
  recorder.update({
    error: error.replace(formatMayStillRunWarning(nodeId), `${nodeId} has since reported its end${how}`),
  })
}

export const formatMayStillRunWarning = (node: string): string =>
  `the command may run on ${node} until that machine is back`

export function recordAttemptDownload(recorder: TaskRecorder, number: number, home: DownloadState): void {
  change(recorder, number, { home })
  recorder.mustWrite()
  recorder.do({ type: 'files-recorded', attempt: number })
}

/** Whether a task has ended without proof that all its processes have terminated. */
export function mayBeRunning({ outcome, isAbandoned, attempt, earlier = [] }: TaskRecord): boolean {
  if (isAbandoned !== true) return outcome?.quiet === false
  return earlier.find(({ number }) => number === attempt?.number)?.outcome?.quiet !== true
}

function change(recorder: TaskRecorder, number: number, changed: Partial<EarlierAttempt>): void {
  recorder.update({
    earlier: recorder.record.earlier?.map((one) => (one.number === number ? { ...one, ...changed } : one)),
  })
}
