/** The modification times of folders, by which scripts pick the newest run or delete the oldest backup. A manifest has only those of files. */

import { lutimesSync } from 'node:fs'
import { LIMITS, tryOrUndefined } from '../../../base/index.ts'
import { statIfExists } from './disk.ts'

export type FolderTimes = [path: string, mtimeMs: number][]

/** File systems round the times that they are given. */
const SAME_MS = 0.01

const depthOf = (path: string): number => path.split('/').length

/** Beyond the limit, the outer folders are the ones that keep their times. */
export function limitFolderTimes(times: FolderTimes): FolderTimes {
  if (times.length <= LIMITS.folderTimesMax) return times
  const byDepth = [...Map.groupBy(times, ([path]) => depthOf(path))].sort(([one], [other]) => one - other)
  return byDepth.flatMap(([, all]) => all).slice(0, LIMITS.folderTimesMax)
}

export function readFolderTimes(root: string, paths: Iterable<string>): FolderTimes {
  const times: FolderTimes = []
  for (const path of paths) {
    const stats = tryOrUndefined(() => statIfExists(`${root}/${path}`))
    if (stats?.isDirectory() === true) times.push([path, Math.max(0, stats.mtimeMs)])
  }
  return limitFolderTimes(times)
}

/** @param isFolder vouches for a path that another machine has named. */
export function setFolderTimes(root: string, times: FolderTimes, isFolder: (path: string) => boolean): void {
  // Only the owner of a folder may set its time, and its files matter more.
  for (const [path, mtimeMs] of times)
    tryOrUndefined(() => {
      const stats = statIfExists(`${root}/${path}`)
      if (stats?.isDirectory() === true && Math.abs(stats.mtimeMs - mtimeMs) > SAME_MS && isFolder(path))
        lutimesSync(`${root}/${path}`, stats.atimeMs / 1000, mtimeMs / 1000)
    })
}
