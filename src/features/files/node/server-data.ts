/** The results of a task with `--restart always` are its data. At home, the next server from that folder would find it. */

import { CodedError, type Conflict } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { formatPathsByCause } from '../core/index.ts'

export type ServerTask = Pick<
  TaskView,
  'taskId' | 'name' | 'node' | 'argv' | 'createdUnixMs' | 'endedUnixMs' | 'folder'
>

export interface EarlierServer {
  readonly task: ServerTask
  /** The results that have got their names in its folder, and those that have not. */
  readonly downloaded: readonly string[]
  readonly conflicts: readonly Conflict[]
}

interface NewServer {
  readonly name?: string | undefined
  readonly retryOf?: string | undefined
  readonly argv: readonly string[]
}

export const warnAboutRunningServer = (servers: readonly ServerTask[]): string[] =>
  servers
    .filter((task) => task.endedUnixMs === undefined)
    .slice(-1)
    .map(
      ({ taskId }) =>
        `task ${taskId} runs a server from this folder in another copy, so this command cannot change its data, and sees only what \`populi files ${taskId} --get\` has fetched`,
    )

const withoutNumbers = (argv: readonly string[]): string => argv.join(' ').replaceAll(/\d+/g, '0')

/** Whether two servers have the same name, or the same command apart from numbers such as the port. */
const areAlike = (one: ServerTask, other: NewServer): boolean =>
  (one.name !== undefined && one.name === other.name) ||
  withoutNumbers(one.argv) === withoutNumbers(other.argv)

/**
 * @param earlier the servers of the same folder.
 * @returns warnings about data that the new server lacks.
 * @throws CodedError `files.server_conflict`, because a server that started beside its own data would make a second version of it.
 */
export function checkServerData(
  server: NewServer,
  earlier: readonly EarlierServer[],
  exists: (path: string) => boolean,
): string[] {
  for (const { task, conflicts } of earlier.filter((one) => areAlike(one.task, server))) {
    const open = conflicts.find(({ as }) => exists(as))
    if (open !== undefined)
      throw new CodedError('files.server_conflict', { taskId: task.taskId, path: open.path, as: open.as })
  }
  const here = earlier.map(({ task }) => task).sort((one, other) => one.createdUnixMs - other.createdUnixMs)
  const unfetched = here.findLast(({ folder }) => folder?.home?.state === 'kept')?.taskId
  const running = here.findLast(({ endedUnixMs }) => endedUnixMs === undefined)?.taskId
  return [
    unfetched &&
      `this server starts without the data that task ${unfetched} has left on its worker; to keep that data, cancel this one, type \`populi files ${unfetched} --get\`, and submit it again; \`--delete\` instead discards the data`,
    running &&
      `task ${running} runs a server from this folder in another copy, so the two share no data; to replace it, cancel both and submit this one again`,
    // `populi retry` names the caches itself.
    server.retryOf === undefined ? warnAboutCaches(here.at(-1)) : undefined,
  ].flatMap((warning) => warning ?? [])
}

/** Caches stay on their worker, but a server may keep its state in one. */
function warnAboutCaches(last: ServerTask | undefined): string | undefined {
  if (last?.node === undefined) return undefined
  const paths = (last.folder?.stays ?? [])
    .filter(({ because }) => because === 'machine' || because === 'kept')
    .map(({ path }) => path)
  const cause = `this server may start without what task ${last.taskId} has left in its copy on ${last.node}; \`populi cp ${last.taskId}:PATH .\` fetches it, and \`--with PATH\` uploads it`
  return formatPathsByCause({ [cause]: paths })[0]
}
