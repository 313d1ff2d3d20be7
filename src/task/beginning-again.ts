/**
 * Decides whether a task may begin again after its attempt was lost. A worker that was lost, restarted or stopped by
 * its owner says little about the next attempt. But when the mesh has ended a task three times for the same reason, a
 * fourth attempt would most likely end in the same way.
 */
import { LIMITS } from '../base/index.ts'
import type { EndCause, Outcome } from './messages.ts'
import type { TaskRecord } from './task-record.ts'
import { isForNow, isMember } from './work.ts'

/** Causes that neither a person nor the task itself brought about. */
const BY_THE_MESH: ReadonlySet<EndCause> = new Set([
  'lease-lost',
  'submitter-lost',
  'output-failed',
  'guardian-lost',
  'files-missing',
])

export function mayBeginAgain({ work, attempts, stops, retries, inputRead = 0 }: TaskRecord): boolean {
  if (isForNow(work) || isMember(work) || inputRead > 0) return false
  const losses = attempts - (retries?.failedOn.length ?? 0)
  return losses < LIMITS.taskAttemptsMax && stops.every((cause) => !isTooOften(stops, cause))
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
  // An end that is not proven quiet may be reported a second time, and a laptop may sleep every night during a long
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
