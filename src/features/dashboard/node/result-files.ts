/**
 * Reads the results of a task for a browser. The folder comes from this node's own records, never from the answer of
 * another machine, and only regular files that the task lists are read.
 */
import { constants } from 'node:fs'
import { lstat, open, realpath } from 'node:fs/promises'
import { CodedError, formatSize, LIMITS } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import type { DashboardApi, ResultFile } from '../spec.ts'

function resultNamesOf({ folder }: TaskView): readonly string[] {
  if (folder?.home?.state !== 'home' || folder.isCopy) return []
  const { names, beside, refused = [] } = folder.home
  // After a conflict, the original name is a file of the user, unless another array member wrote it.
  const placed = names.map(
    (name) => beside.find(({ path, isCollision }) => path === name && !isCollision)?.as ?? name,
  )
  return [...new Set(placed)].filter((name) => !refused.includes(name))
}

async function inspect(tasks: readonly TaskView[], task: TaskView, name: string) {
  const { taskId, folder } = task
  if (folder === undefined) return undefined
  try {
    // The path is not normalized, so `..` and a symbolic link both make it differ from the real one.
    const path = `${await realpath(folder.path)}/${name}`
    const stats = await lstat(path)
    if (!stats.isFile() || (await realpath(path)) !== path) return undefined
    const later = tasks.find(
      (other) =>
        other.folder?.path === folder.path &&
        other.partOf === undefined &&
        other.taskId !== (task.partOf ?? taskId) &&
        (other.folder.home?.atUnixMs ?? 0) > (folder.home?.atUnixMs ?? 0) &&
        resultNamesOf(other).includes(name),
    )
    const tooLarge =
      stats.size > LIMITS.pageResultBytesMax
        ? `it is larger than ${formatSize(LIMITS.pageResultBytesMax)}`
        : undefined
    const refusal = later ? `task ${later.taskId} has replaced it` : tooLarge
    return { path, stats, file: { name, bytes: stats.size, modifiedUnixMs: stats.mtimeMs, refusal } }
  } catch {
    return undefined
  }
}

const NO_FILE = 'the folder on this machine has no such result'

/** @param tasks the tasks of this machine. */
export async function listResultFiles(
  tasks: readonly TaskView[],
  taskId: string,
): Promise<readonly ResultFile[]> {
  const task = tasks.find((one) => one.taskId === taskId)
  if (task === undefined) return []
  return Promise.all(
    resultNamesOf(task).map(
      async (name) =>
        (await inspect(tasks, task, name))?.file ?? { name, bytes: 0, modifiedUnixMs: 0, refusal: NO_FILE },
    ),
  )
}

/** @throws CodedError `page.no_result` */
export async function readResultPiece(
  tasks: readonly TaskView[],
  { taskId, name, modifiedUnixMs, from }: DashboardApi['result']['asks'],
): Promise<DashboardApi['result']['gets']> {
  const refused = (why: string): CodedError => new CodedError('page.no_result', { taskId, name, why })
  const task = tasks.find((one) => one.taskId === taskId && resultNamesOf(one).includes(name))
  const found = task && (await inspect(tasks, task, name))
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
