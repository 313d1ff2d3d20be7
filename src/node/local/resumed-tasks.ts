/** At home, a command that resumes from its checkpoints also finds the logs and other files that it wrote with them. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { TaskView } from '../control/index.ts'

/**
 * Whether a retry of this task must first download the files that a cancel has left on its worker. That does not hold if the user has
 * deleted a checkpoint to start afresh, or if the newest one may be incomplete. An array does not report the latter for its members.
 */
export function resumesWithLeftFiles({ state, array, folder }: TaskView): boolean {
  if (state !== 'cancelled' || array !== undefined || folder?.home?.state !== 'kept') return false
  if (folder.isCopy || folder.stays?.some(({ because }) => because === 'recent')) return false
  const names = folder.checkpoint?.home?.names ?? []
  return names.length > 0 && names.every((name) => existsSync(join(folder.path, name)))
}
