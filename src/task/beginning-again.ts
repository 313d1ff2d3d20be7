/**
 * Decides whether a task may begin again after its attempt was lost. A worker that was lost, restarted or stopped by
 * its owner says little about the next attempt. But when the mesh has ended a task three times for the same reason, a
 * fourth attempt would most likely end in the same way.
 */
import { type ErrorCode, LIMITS, type Reason } from '../base/index.ts'
import type { EndCause, Outcome } from './messages.ts'
import type { TaskRecord } from './task-record.ts'
import { filesOf, isForNow, isMember } from './work.ts'

/** Causes that neither a person nor the task itself brought about. */
const BY_THE_MESH: ReadonlySet<EndCause> = new Set([
  'lease-lost',
  'submitter-lost',
  'output-failed',
  'guardian-lost',
  'files-missing',
])

/** They are about one machine's engine, images or network, and nothing of the command has run. */
const CONTAINER_PROBLEMS: ReadonlySet<string | undefined> = new Set([
  'container.no_engine',
  'container.engine_failed',
  'container.no_image',
  'container.pull_failed',
  'container.no_cdi_name',
  'container.no_gpu_driver',
  'container.no_limits',
] satisfies ErrorCode[])

export const isContainerProblem = (outcome: Outcome | undefined): outcome is Outcome =>
  outcome?.cause === 'spawn-failed' && CONTAINER_PROBLEMS.has(outcome.errorCode)

export function mayBeginAgain(record: TaskRecord): boolean {
  const { work, attempts, declined = 0, stops, retries, inputRead = 0 } = record
  if (isForNow(work) || isMember(work) || inputRead > 0) return false
  const losses = attempts - declined - (retries?.failedOn.length ?? 0)
  return losses < LIMITS.taskAttemptsMax && stops.every((cause) => !isTooOften(stops, cause))
}

/** Whether a task that has not begun goes back to the queue when its machine stops or cannot be reached. */
export const waitsForItsMachine = ({ mayBind, attached, on, work }: TaskRecord): boolean =>
  mayBind === true && !attached && on !== undefined && !isForNow(work)

/** The machine was lost or restarted, and no person has ended the work. */
const LOSSES: ReadonlySet<Reason | undefined> = new Set(['worker_lost', 'machine_slept', 'lease_expired'])

/** Whether the worker itself has reported that a restart or shutdown ended the attempt. */
export const wasRestarted = ({ attempt }: TaskRecord): boolean =>
  attempt?.outcome?.cause === 'worker-restarted' || attempt?.outcome?.cause === 'node-stopping'

/** Whether a task that names its machine begins there again. A command that has run is repeated only if its user is prepared for that. */
export function returnsToItsMachine(record: TaskRecord): boolean {
  const { attempt, reason, retries, work } = record
  if (!waitsForItsMachine(record) || !LOSSES.has(reason) || attempt?.isRevoked === true) return false
  return attempt?.isUnbegun === true || retries !== undefined || filesOf(work)?.checkpoint !== undefined
}

/**
 * Counts how an attempt ended.
 * @param isAfterSleep one of its machines slept.
 * @returns the changed fields of the record.
 */
export function countStop(
  { stops }: TaskRecord,
  { cause, quiet }: Outcome,
  isAfterSleep: boolean,
): Pick<TaskRecord, 'stops'> {
  // An end that is not proven terminated may be reported a second time, and a laptop may sleep every night during a long
  // task: neither counts.
  return { stops: quiet && !isAfterSleep && BY_THE_MESH.has(cause) ? [...stops, cause] : stops }
}

/** The text for people that follows the reason of the last end. It is empty while the task may begin again. */
export function whyNotAgain({ stops, inputRead = 0 }: TaskRecord, { cause }: Outcome): string {
  if (inputRead > 0) return '; it had read input, which cannot be repeated, and does not begin again'
  if (!isTooOften(stops, cause)) return ''
  return `; it has ended ${LIMITS.taskSameStopsMax} times for this reason and does not begin again`
}

function isTooOften(stops: readonly EndCause[], cause: EndCause): boolean {
  return stops.filter((one) => one === cause).length >= LIMITS.taskSameStopsMax
}
