/** The results of a task with `--restart always` are its data. At home, the next server from that folder or from a copy would find it. */

import { CodedError } from '../../../base/index.ts'
import type { RunRequest, TaskView } from '../../../node/control/index.ts'
import { formatPathsByCause } from '../core/index.ts'

export interface EarlierServer {
  readonly task: Pick<
    TaskView,
    'taskId' | 'name' | 'node' | 'argv' | 'createdUnixMs' | 'endedUnixMs' | 'folder'
  >
  /** Results that this machine has put into its folder. */
  readonly downloaded: readonly string[]
}

interface NewServer {
  readonly name?: string | undefined
  readonly folderSeen?: RunRequest['folderSeen']
  readonly argv: readonly string[]
  readonly path: string
}

/** `undefined` if the file or folder does not exist. */
type StatLookup = (path: string) => { readonly size: number; readonly ctimeMs: number } | undefined

/** Data that git ignores would be left out once the user has opened it. */
export const listServerData = (servers: readonly EarlierServer[], path: string): string[] =>
  servers.flatMap(({ task, downloaded }) => (task.folder?.path === path ? downloaded : []))

export const warnAboutRunningServer = (servers: readonly EarlierServer[], path: string): string[] =>
  servers
    .filter(({ task }) => task.folder?.path === path && task.endedUnixMs === undefined)
    .slice(-1)
    .map(
      ({ task: { taskId } }) =>
        `task ${taskId} runs a server from this folder in another copy, so this command cannot change its data, and sees only what \`populi files ${taskId} --get\` has fetched`,
    )

const withoutNumbers = (argv: readonly string[]): string => argv.join(' ').replaceAll(/\d+/g, '0')

const haveSameName = (one: EarlierServer['task'], other: NewServer): boolean =>
  one.name !== undefined && one.name === other.name

/** Whether two servers have the same name, or the same command apart from numbers such as the port. */
const areAlike = (one: EarlierServer['task'], other: NewServer): boolean =>
  haveSameName(one, other) || withoutNumbers(one.argv) === withoutNumbers(other.argv)

/**
 * @returns warnings about data that the new server lacks.
 * @throws CodedError `files.server_conflict`, because a server that started beside its own data would make a second version of it.
 */
export function checkServerData(
  server: NewServer,
  earlier: readonly EarlierServer[],
  statAt: StatLookup,
): string[] {
  const { path } = server
  const servers = earlier.toSorted((one, other) => one.task.createdUnixMs - other.task.createdUnixMs)
  const here = servers.map(({ task }) => task).filter(({ folder }) => folder?.path === path)
  for (const { taskId, folder } of here.filter((task) => areAlike(task, server))) {
    const open = folder?.home?.beside.find(({ as }) => statAt(`${path}/${as}`) !== undefined)
    if (open !== undefined)
      throw new CodedError('files.server_conflict', { taskId, path: open.path, as: open.as })
  }
  const unfetched = here.findLast(({ folder }) => folder?.home?.state === 'kept')?.taskId
  const running = here.findLast(({ endedUnixMs }) => endedUnixMs === undefined)?.taskId
  const isMoved = (task: EarlierServer['task']): boolean =>
    (task.name === undefined || server.name === undefined || areAlike(task, server)) &&
    statAt(task.folder?.path ?? '') === undefined
  const last =
    servers.findLast(({ task }) => task.folder?.path === path || haveSameName(task, server)) ??
    servers.findLast(({ task }) => isMoved(task)) ??
    servers.findLast(({ task }) => areAlike(task, server))
  return [
    unfetched &&
      `this server starts without the data that task ${unfetched} has left on its worker; to keep that data, cancel this one, type \`populi files ${unfetched} --get\`, and submit it again; \`--delete\` instead discards the data`,
    running &&
      `task ${running} runs a server from this folder in another copy, so the two share no data; to replace it, cancel both and submit this one again`,
    last && warnAboutOtherFolder(last, path, statAt),
    // `populi retry` names the caches itself.
    server.folderSeen?.retried === undefined ? warnAboutCaches(here.at(-1)) : undefined,
  ].flatMap((warning) => warning ?? [])
}

/** Caches stay on their worker, but a server may keep its state in one. */
function warnAboutCaches(last: EarlierServer['task'] | undefined): string | undefined {
  if (last?.node === undefined) return undefined
  const paths = (last.folder?.stays ?? [])
    .filter(({ because }) => because === 'machine' || because === 'kept')
    .map(({ path }) => path)
  const cause = `this server may start without what task ${last.taskId} has left in its copy on ${last.node}; \`populi cp ${last.taskId}:PATH .\` fetches it, and \`--with PATH\` uploads it`
  return formatPathsByCause({ [cause]: paths })[0]
}

function warnAboutOtherFolder(
  { task: { taskId, folder, endedUnixMs }, downloaded }: EarlierServer,
  path: string,
  statAt: StatLookup,
): string | undefined {
  if (folder === undefined || folder.path === path) return undefined
  const isGone = statAt(folder.path) === undefined
  const lacks = `if this folder was ${isGone ? 'moved' : 'copied'} from ${folder.path}, the server starts without the data of task ${taskId}`
  if (folder.home?.state !== 'home') {
    const fetch = `type \`populi files ${taskId} --get\``
    const steps = isGone
      ? `move the folder back to ${folder.path}, ${fetch}, and submit it again`
      : `${fetch}, and copy the folder again`
    return `${lacks}; to keep that data, cancel ${endedUnixMs === undefined ? 'both' : 'this one'}, ${steps}`
  }
  const differing = downloaded.filter((name) => {
    const [original, copy] = [statAt(`${folder.path}/${name}`), statAt(`${path}/${name}`)]
    // A database often keeps its size when it gets new rows.
    return original !== undefined && (original.size !== copy?.size || original.ctimeMs > copy.ctimeMs)
  })
  return formatPathsByCause({ [`${lacks}, which is in that folder`]: differing })[0]
}
