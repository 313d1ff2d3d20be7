/** The results of a task with `--restart always` are its data. At home, the next server from that folder would find it. */

import { CodedError, type Conflict, type Notice } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { warnAboutRunning, warnAboutUnfetched } from './earlier-task-warnings.ts'

export interface EarlierServer {
  readonly task: TaskView
  /** The results that have got their names in its folder, and those that have not. */
  readonly downloaded: readonly string[]
  readonly conflicts: readonly Conflict[]
}

/**
 * @param name that of the new server.
 * @param earlier the servers of the same folder.
 * @returns warnings about data that the new server lacks.
 * @throws CodedError `files.server_conflict`, because a server that started beside its own data would make a second version of it.
 */
export function checkServerData(
  name: string | undefined,
  earlier: readonly EarlierServer[],
  exists: (path: string) => boolean,
): Notice[] {
  for (const { task, conflicts } of earlier.filter((one) => one.task.name === name)) {
    const open = conflicts.find(({ as }) => exists(as))
    if (open !== undefined)
      throw new CodedError('files.server_conflict', { taskId: task.taskId, path: open.path, as: open.as })
  }
  const here = earlier.map(({ task }) => task).sort((one, other) => one.createdUnixMs - other.createdUnixMs)
  const unfetched = here.findLast(({ folder }) => folder?.home?.state === 'kept')?.taskId
  return [...warnAboutUnfetched(unfetched), ...warnAboutRunning(here, 'this server')]
}
