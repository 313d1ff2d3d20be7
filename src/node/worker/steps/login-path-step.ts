/** Reads the `PATH` of the owner's login shell again, if it may be out of date. */

import { commandOf } from '../../../task/index.ts'
import type { WorkerStepInit } from '../worker-context.ts'
import { type AttemptStep, untilAborted } from './step.ts'

/** A shell's exit code for "command not found". */
const EXIT_NOT_FOUND = 127

export function createLoginPathStep({
  context: { loginPath, isGuest },
  record: { work, resources, submitter },
  signal,
}: WorkerStepInit): AttemptStep | undefined {
  const command = work && commandOf(work)
  // A guest has its own `PATH`, and must not trigger the owner's login profile.
  const hasOwn = (command?.env['PATH'] ?? resources?.image) !== undefined || isGuest?.(submitter)
  if (command === undefined || loginPath === undefined || hasOwn) return undefined
  return {
    start: () => {
      const refreshed = loginPath.refresh(command.argv[0])
      return refreshed === undefined ? {} : untilAborted(refreshed, signal).then(() => ({}))
    },
    cleanUp: ({ exitCode }) => {
      if (exitCode === EXIT_NOT_FOUND) loginPath.markStale()
      return undefined
    },
  }
}
