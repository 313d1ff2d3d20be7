/** Translates the end of a task into an exit code for the shell. */
import { constants } from 'node:os'
import { CodedError, EXIT_SIGNAL_BASE, isErrorCode } from '../base/index.ts'
import type { TaskView } from '../node/control/index.ts'

export const EXIT_FAILED = 1
/** The exit code of timeout(1) after a timeout. */
const EXIT_TIMED_OUT = 124

/** The exit code that a shell reports for a program that this signal ended. */
export function exitCodeOfSignal(signal: string): number {
  return EXIT_SIGNAL_BASE + (constants.signals[signal as NodeJS.Signals] ?? 0)
}

export const exitCodeOfDamage = (folder: TaskView['folder']): number | undefined =>
  folder?.home?.beside.some(({ because }) => because === 'damaged')
    ? new CodedError('files.damaged').exitCode
    : undefined

type End = Pick<TaskView, 'state' | 'reason' | 'exitCode' | 'signal' | 'errorCode' | 'folder' | 'members'> & {
  readonly error?: string | undefined
}

/** The error of a completed group names the ranks whose files are still on their workers. */
export const hasResultsElsewhere = ({ state, folder, members, error }: End): boolean =>
  state === 'completed' &&
  folder !== undefined &&
  ((folder.home?.state ?? 'home') !== 'home' ||
    folder.unfetched !== undefined ||
    (folder.isArriving === true && folder.home === undefined) ||
    (members !== undefined && error !== undefined))

/**
 * The exit code for a task that has ended. It is 0 only for a completed task, because a cancelled command may exit with 0 although its work
 * is not done.
 */
export function exitCodeOfTask(task: End): number {
  const { state, reason, exitCode, signal, errorCode, folder } = task
  // A completed task whose results were not downloaded exits non-zero, so that a script that needs them stops.
  const cause = folder?.home?.error?.code ?? 'net.peer_unreachable'
  if (hasResultsElsewhere(task)) return isErrorCode(cause) ? new CodedError(cause).exitCode : EXIT_FAILED
  if (state === 'completed') return exitCodeOfDamage(folder) ?? exitCode ?? 0
  // Like a shell: 127 for a program that does not exist, and 126 for one that cannot be started.
  if (reason === 'cannot_start' && errorCode !== undefined && isErrorCode(errorCode))
    return new CodedError(errorCode).exitCode
  if (reason === 'mount_missing') return new CodedError('files.no_same_path').exitCode
  if (reason === 'timed_out') return EXIT_TIMED_OUT
  if (signal !== undefined) return exitCodeOfSignal(signal)
  if (exitCode !== undefined && exitCode !== 0) return exitCode
  return state === 'cancelled' && exitCode === 0 ? exitCodeOfSignal('SIGTERM') : EXIT_FAILED
}
