/**
 * Decides whether a task may begin again after its attempt was lost. A worker that was lost, restarted or stopped by
 * its owner says little about the next attempt. But when the mesh has ended a task three times for the same reason, a
 * fourth attempt would most likely end in the same way.
 */
import { type ErrorCode, isEndless, LIMITS, neverRestarts, type Reason } from '../base/index.ts'
import { beginRestartPause } from './holds.ts'
import type { EndCause, Outcome } from './messages.ts'
import { hasEndlessAttempts, type TaskRecord } from './task-record.ts'
import type { TaskRecorder } from './task-recorder.ts'
import { isGroupRankWork, isInteractiveOrNested, uploadedFolderOf } from './work.ts'

/** End causes that come from the mesh, not from a user or the task itself. */
const BY_THE_MESH: ReadonlySet<EndCause> = new Set([
  'lease-lost',
  'submitter-lost',
  'guardian-lost',
  'files-missing',
])

/** Errors specific to one machine's container engine, images, network or mounts. The command has not started. */
const CONTAINER_PROBLEMS: ReadonlySet<string | undefined> = new Set([
  'container.no_engine',
  'container.engine_failed',
  'container.no_image',
  'container.pull_failed',
  'container.no_cdi_name',
  'container.no_gpu_driver',
  'container.no_limits',
  'container.cdi_too_new',
  'container.docker_confined',
  'container.no_path',
  'files.no_outside_mount',
  'files.no_same_path',
] satisfies ErrorCode[])

const DISK_ERRORS: ReadonlySet<string | undefined> = new Set([
  'files.disk_full',
  'files.no_room',
  'files.uncollected',
  'files.unreadable',
  'files.unwritable',
] satisfies ErrorCode[])

/** Whether the error may pass, as when another program frees a disk. */
export const isDiskError = (code: string | undefined): boolean => DISK_ERRORS.has(code)

/** Whether a disk has kept the command from starting, and the task goes on trying, preferably elsewhere. */
export const waitsForDisk = ({ diskErrorsOn = [] }: TaskRecord, { cause, errorCode }: Outcome): boolean =>
  cause === 'files-missing' && isDiskError(errorCode) && diskErrorsOn.length < LIMITS.taskDiskErrorsMax

export const isContainerProblem = (outcome: Outcome | undefined): boolean =>
  outcome?.cause === 'spawn-failed' && CONTAINER_PROBLEMS.has(outcome.errorCode)

/** Whether an array member has not started because its machine lacks the program. A single task then fails at once, as it does in a shell. */
export const isMemberWithoutProgram = (
  { partOf, attempt }: TaskRecord,
  outcome = attempt?.outcome,
): boolean =>
  partOf !== undefined && outcome?.cause === 'spawn-failed' && outcome.errorCode === 'exec.not_found'

/** Whether the container would fail again on the same machine, until somebody changes something there. */
export const isLastingContainerProblem = (outcome: Outcome | undefined): boolean =>
  isContainerProblem(outcome) &&
  outcome?.errorCode !== 'container.pull_failed' &&
  outcome?.errorCode !== 'container.engine_failed'

/**
 * Whether `--restart never` forbids another attempt. An attempt counts as begun until the opposite is proved, because a crash can keep
 * its start out of the journal.
 */
export const isRestartForbidden = ({ demand, attempt }: TaskRecord, outcome = attempt?.outcome): boolean =>
  neverRestarts(demand.resources) &&
  attempt?.number !== undefined &&
  attempt.isUnbegun !== true &&
  outcome?.cause !== 'spawn-failed'

export const RESTART_FORBIDDEN =
  'it may have done a part of its work, and --restart never does not let it begin again'

/** @param outcome that of the newest attempt, if it is not in the record yet. */
export function mayStartNewAttempt(record: TaskRecord, outcome?: Outcome): boolean {
  if (isRestartForbidden(record, outcome)) return false
  const { work, attempts, declined = 0, stops, retries, inputRead = 0 } = record
  if (isInteractiveOrNested(work) || isGroupRankWork(work) || inputRead > 0) return false
  if (hasEndlessAttempts(record)) return true
  const losses = attempts - declined - (retries?.failedOn.length ?? 0)
  return losses < LIMITS.taskAttemptsMax && stops.every((cause) => !isTooOften(stops, cause))
}

/** Whether the task waits in the queue for its requested machine if that machine stops or becomes unreachable before the task starts. */
export const waitsForRequestedNode = ({ mayBind, attached, on, work }: TaskRecord): boolean =>
  mayBind === true && !attached && on !== undefined && !isInteractiveOrNested(work)

/** Keeps a task on the machine that has the edits of its user, unless it was asked to move, with `--fallback local` or `--checkpoint`. */
export function stayWhereEntered(recorder: TaskRecorder): void {
  const { mayBind, attached, attempt, work, enteredOn } = recorder.record
  const folder = uploadedFolderOf(work)
  if (enteredOn !== undefined || attempt === undefined || mayBind !== true || attached) return
  if (folder === undefined || folder.checkpoint !== undefined || isGroupRankWork(work)) return
  recorder.update({ enteredOn: attempt.nodeId })
  recorder.mustWrite()
  recorder.addHistory({ detail: `it was entered, so it stays on ${attempt.nodeId}, where its edits are` })
}

/** Reasons that mean the machine or its lease was lost, as opposed to a user stopping the task. */
const LOSSES: ReadonlySet<Reason | undefined> = new Set([
  'worker_lost',
  'machine_slept',
  'lease_expired',
  'lease_revoked',
])

/** Whether the worker itself has reported that a restart or shutdown ended the attempt. */
export const wasEndedByWorkerRestart = ({ attempt }: TaskRecord): boolean =>
  attempt?.outcome?.cause === 'worker-restarted' || attempt?.outcome?.cause === 'node-stopping'

/**
 * Whether a task that waits for its machine may try it again at once, because only a slow grant has used up the lease. A repeated stop
 * waits, so that one slow minute does not reach the limit of stops.
 */
export function wasOfferedTooLate(record: TaskRecord): boolean {
  const { attempt, stops } = record
  const isLate = attempt?.isUnbegun === true && attempt.outcome?.cause === 'lease-lost'
  return isLate && stops.length <= 1 && waitsForRequestedNode(record)
}

/** Whether a task pinned to a machine restarts there after a loss. A command that has started is rerun only with retries or a checkpoint. */
export function restartsOnRequestedNode(record: TaskRecord): boolean {
  const { attempt, reason } = record
  if (hasEndlessAttempts(record)) return true
  if (!waitsForRequestedNode(record) || attempt?.isRevoked === true) return false
  if (attempt?.outcome?.isYielded === true) return true
  return LOSSES.has(reason) && (attempt?.isUnbegun === true || isRepeatable(record))
}

const isRepeatable = ({ retries, work, demand }: TaskRecord): boolean =>
  retries !== undefined || isEndless(demand.resources) || uploadedFolderOf(work)?.checkpoint !== undefined

/**
 * Whether an ended attempt is left out of the attempt limit. A shutdown still counts for a task without retries or a checkpoint, so that
 * a command that reboots its machine does not do so for ever.
 */
export const isExemptFromAttemptLimit = (record: TaskRecord, { cause, quiet, isYielded }: Outcome): boolean =>
  quiet && (isYielded === true || (cause === 'node-stopping' && isRepeatable(record)))

/** Counts an end that the mesh caused. A task with endless attempts pauses instead. @param isAfterSleep the worker or the submitter slept. */
export function recordMeshCausedStop(recorder: TaskRecorder, outcome: Outcome, isAfterSleep: boolean): void {
  const { record } = recorder
  // Do not count an end without proof of termination, which may be reported twice, or one caused by sleep, which may happen every night.
  const counts = outcome.quiet && !isAfterSleep && BY_THE_MESH.has(outcome.cause)
  if (!hasEndlessAttempts(record)) {
    if (counts) recorder.update({ stops: [...record.stops, outcome.cause] })
  } else if (counts) beginRestartPause(recorder, outcome)
  else recorder.update({ restartPause: undefined })
}

export const withRestartRefusal = (record: TaskRecord, error: string | undefined): string | undefined =>
  isRestartForbidden(record) ? `${error}; ${RESTART_FORBIDDEN}` : error

/** A suffix for the error text that says why the task is not restarted. Empty while it may still restart. */
export function explainNoRestart({ stops, inputRead = 0 }: TaskRecord, { cause }: Outcome): string {
  if (inputRead > 0) return '; it had read input, which cannot be repeated, and does not begin again'
  if (!isTooOften(stops, cause)) return ''
  return `; it has ended ${LIMITS.taskSameStopsMax} times for this reason and does not begin again`
}

function isTooOften(stops: readonly EndCause[], cause: EndCause): boolean {
  return stops.filter((one) => one === cause).length >= LIMITS.taskSameStopsMax
}
