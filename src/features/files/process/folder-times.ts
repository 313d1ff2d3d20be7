/** The modification times of folders, by which scripts pick the newest run or delete the oldest backup. A manifest has only those of files and links. */

import { LIMITS, tryOrUndefined } from '../../../base/index.ts'
import { orderChangeTimes } from './change-times.ts'
import { setOwnMtime, statIfExists } from './disk.ts'

export type FolderTimes = [path: string, mtimeMs: number][]

const placeInTree = (root: string, path: string): string => `${root}/${path}`
const depthOf = (path: string): number => path.split('/').length

/** Beyond the limit, the outer folders are the ones that keep their times. */
export function limitFolderTimes(times: FolderTimes): FolderTimes {
  if (times.length <= LIMITS.folderTimesMax) return times
  const byDepth = [...Map.groupBy(times, ([path]) => depthOf(path))].sort(([one], [other]) => one - other)
  return byDepth.flatMap(([, all]) => all).slice(0, LIMITS.folderTimesMax)
}

export function readFolderTimes(root: string, paths: Iterable<string>, placeOf = placeInTree): FolderTimes {
  const times: FolderTimes = []
  for (const path of paths) {
    const stats = tryOrUndefined(() => statIfExists(placeOf(root, path)))
    if (stats?.isDirectory() === true) times.push([path, Math.max(0, stats.mtimeMs)])
  }
  return limitFolderTimes(times)
}

/** @param isFolder vouches for a path that another machine has named. */
export function setFolderTimes(
  root: string,
  times: FolderTimes,
  isFolder: (path: string) => boolean,
  placeOf = placeInTree,
): void {
  const folders = times.filter(
    ([path]) => isFolder(path) && tryOrUndefined(() => statIfExists(placeOf(root, path)))?.isDirectory(),
  )
  for (const [path, mtimeMs] of folders) setOwnMtime(placeOf(root, path), mtimeMs)
  orderChangeTimes(folders, (path) => placeOf(root, path))
}

/** A command may set a folder's time back, unless somebody else has changed the folder since its submission. */
export const chooseFolderTime = (resultMs: number, currentMs: number, submittedMs: number): number =>
  currentMs > submittedMs ? Math.max(resultMs, currentMs) : resultMs
