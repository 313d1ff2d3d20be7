/** At home, a command that resumes from its checkpoints also finds the logs and other files that it wrote with them. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { TaskView } from '../control/index.ts'

/**
 * Whether a retry of this task must first download the files that a cancel has left on its worker. That does not hold if the user has
 * deleted a checkpoint to start afresh, or if the newest one may be incomplete. An array does not report the latter for its members.
 */
export async function resumesWithLeftFiles(
  task: TaskView,
  listCheckpoints: (folder: string, taskId: string) => Promise<readonly string[]>,
): Promise<boolean> {
  const { taskId, state, array, folder } = task
  if (state !== 'cancelled' || array !== undefined || folder?.home?.state !== 'kept') return false
  if (folder.isCopy || folder.stays?.some(({ because }) => because === 'recent')) return false
  const paths = await listCheckpoints(folder.path, taskId)
  return paths.length > 0 && paths.every((path) => existsSync(join(folder.path, path)))
}
