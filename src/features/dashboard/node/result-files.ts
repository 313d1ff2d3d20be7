/**
 * Reads the results of a task for a browser. The folder comes from this node's own records, never from the answer of
 * another machine, and only regular files that the task lists are read.
 */
import { constants } from 'node:fs'
import { lstat, open, realpath } from 'node:fs/promises'
import { CodedError, formatSize, includesTask, LIMITS, rangesOfTask } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import type { DashboardApi, ResultFile } from '../spec.ts'

export interface ResultSources {
  /** The tasks of this machine. */
  readonly tasks: readonly TaskView[]
  readonly dataDir: string
  /** The task whose download has made a file, unless the file has changed since. */
  readonly findMaker: (path: string) => Promise<string | undefined>
}

function resultNamesOf({ folder, array }: TaskView): readonly string[] {
  if (folder?.home?.state !== 'home' || folder.isCopy) return []
  const { names, beside, refused = [] } = folder.home
  // After a conflict, the original name is another file. Only in an array as a whole can it be an own result too.
  const placed = names.map(
    (name) => beside.find(({ path, isCollision }) => path === name && !(isCollision && array))?.as ?? name,
  )
  return [...new Set(placed)].filter((name) => !refused.includes(name))
}

async function findRegularFile(root: string, name: string) {
  try {
    // The path is not normalized, so `..` and a symbolic link both make it differ from the real one.
    const path = `${await realpath(root)}/${name}`
    const stats = await lstat(path)
    return stats.isFile() && (await realpath(path)) === path ? { path, stats } : undefined
  } catch {
    return undefined
  }
}

/** If concurrent commands have written one path, the other versions lie in the data folder, each with the id of its task in its name. */
function findCollidedVersion({ tasks, dataDir }: ResultSources, { taskId }: TaskView, name: string) {
  const root = `${dataDir}/files/displaced`
  const label = new RegExp(String.raw`\.from-[^/]+-${taskId}(?=(\.[^/]*)?$)`)
  const saved = tasks
    .flatMap(({ folder }) => folder?.home?.collided ?? [])
    .flatMap((path) => (path.startsWith(`${root}/`) ? path.slice(root.length + 1) : []))
    .find((path) => label.test(path) && path.replace(/^\d+\//, '').replace(label, '') === name)
  return saved === undefined ? undefined : findRegularFile(root, saved)
}

/** The other task whose result has the name now. If the file was edited since, that is the one whose download was later. */
async function findReplacer({ tasks, findMaker }: ResultSources, task: TaskView, name: string, path: string) {
  const isOther = (id: string): boolean => id !== task.partOf && !includesTask(rangesOfTask(task), id)
  const maker = await findMaker(path)
  if (maker !== undefined) return isOther(maker) ? maker : undefined
  return tasks.find(
    (other) =>
      isOther(other.taskId) &&
      other.folder?.path === task.folder?.path &&
      (other.folder?.home?.atUnixMs ?? 0) > (task.folder?.home?.atUnixMs ?? 0) &&
      resultNamesOf(other).includes(name),
  )?.taskId
}

async function inspect(sources: ResultSources, task: TaskView, name: string) {
  const saved = await findCollidedVersion(sources, task, name)
  const found = saved ?? (task.folder && (await findRegularFile(task.folder.path, name)))
  if (found === undefined) return undefined
  const { path, stats } = found
  const replacer = saved ? undefined : await findReplacer(sources, task, name, path)
  const tooLarge =
    stats.size > LIMITS.pageResultBytesMax
      ? `it is larger than ${formatSize(LIMITS.pageResultBytesMax)}`
      : undefined
  const refusal = replacer ? `task ${replacer} has replaced it` : tooLarge
  return { path, stats, file: { name, bytes: stats.size, modifiedUnixMs: stats.mtimeMs, refusal } }
}

const NO_FILE = 'the folder on this machine has no such result'

export async function listResultFiles(
  sources: ResultSources,
  taskId: string,
): Promise<readonly ResultFile[]> {
  const task = sources.tasks.find((one) => one.taskId === taskId)
  if (task === undefined) return []
  return Promise.all(
    resultNamesOf(task).map(
      async (name) =>
        (await inspect(sources, task, name))?.file ?? { name, bytes: 0, modifiedUnixMs: 0, refusal: NO_FILE },
    ),
  )
}

/** @throws CodedError `page.no_result` */
export async function readResultPiece(
  sources: ResultSources,
  { taskId, name, modifiedUnixMs, from }: DashboardApi['result']['asks'],
): Promise<DashboardApi['result']['gets']> {
  const refused = (why: string): CodedError => new CodedError('page.no_result', { taskId, name, why })
  const task = sources.tasks.find((one) => one.taskId === taskId && resultNamesOf(one).includes(name))
  const found = task && (await inspect(sources, task, name))
  if (found === undefined) throw refused(NO_FILE)
  if (found.file.refusal !== undefined) throw refused(found.file.refusal)
  const handle = await open(
    found.path,
    constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
  ).catch(() => {
    throw refused('the node cannot read it')
  })
  try {
    const { buffer, bytesRead } = await handle.read({
      buffer: Buffer.alloc(LIMITS.pageDownloadPieceBytesMax),
      position: from,
    })
    const { ino, dev, mtimeMs, size } = await handle.stat()
    if (ino !== found.stats.ino || dev !== found.stats.dev || mtimeMs !== modifiedUnixMs)
      throw refused('it has just changed')
    return {
      base64: buffer.toString('base64', 0, bytesRead),
      next: from + bytesRead < size ? from + bytesRead : undefined,
    }
  } finally {
    await handle.close()
  }
}
