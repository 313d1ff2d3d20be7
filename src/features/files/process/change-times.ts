/**
 * Scripts pick their newest checkpoint with `max(paths, key=os.path.getctime)`. A change time cannot be set, and files are placed in the
 * order of their names, in which `step_800` follows `step_1600`. So the newest files of each numbered series are touched again, in the
 * order of their modification times. The source's own change times are of no use, because collecting a result renews them.
 */
import { chmodSync, lstatSync } from 'node:fs'
import { tryOrUndefined } from '../../../base/index.ts'
import { ancestorFoldersOf, type Entry, isFile, seriesOf } from '../core/index.ts'

type PathTimes = readonly (readonly [path: string, mtimeMs: number])[]

/** The kernel's clock ticks at least every 10 ms. A file system that shows no change after longer has no usable change times. */
const TICK_MS_MAX = 20
/** Each file of a series may have to wait for a tick. The older ones only come before these. */
const ORDERED_MAX = 10
const PAUSE = new Int32Array(new SharedArrayBuffer(4))

export const listFileTimes = (entries: readonly Entry[]): PathTimes =>
  entries.filter(isFile).map(({ path, mtimeMs }) => [path, mtimeMs])

/** For a tree without the times of its folders. A folder counts as new as its newest file. */
export function withFolderTimes(files: PathTimes): PathTimes {
  const folders = new Map<string, number>()
  for (const [path, mtimeMs] of files)
    for (const folder of ancestorFoldersOf([path]))
      folders.set(folder, Math.max(mtimeMs, folders.get(folder) ?? 0))
  return [...files, ...folders]
}

/** Never throws. @returns the paths that it has touched. Record the stamps of files afterwards. */
export function orderChangeTimes(times: PathTimes, placeOf: (path: string) => string): Set<string> {
  const numbered = times.filter(([path]) => /\d/.test(path))
  const inOneFolder = Map.groupBy(numbered, ([path]) => path.replace(/[^/]*$/, seriesOf))
  // Such as `step_400/model` and `step_800/model`. Their order implies the one within each folder, so they come last.
  const acrossFolders = Map.groupBy(
    numbered.filter(([path]) => /\d.*\//.test(path)),
    ([path]) => seriesOf(path),
  )
  return orderSeries(inOneFolder.values(), placeOf).union(orderSeries(acrossFolders.values(), placeOf))
}

function orderSeries(groups: Iterable<PathTimes>, placeOf: (path: string) => string): Set<string> {
  const touched = new Set<string>()
  const readChangeMs = (path: string): number => tryOrUndefined(() => lstatSync(placeOf(path)).ctimeMs) ?? 0
  const series = [...groups]
    .filter(({ length }) => length > 1)
    .map((all) => {
      const older = all.toSorted((one, other) => one[1] - other[1])
      const newest = older.splice(-ORDERED_MAX)
      const changeMs = older.reduce((latest, [path]) => Math.max(latest, readChangeMs(path)), 0)
      return { newest, changeMs, floorMs: changeMs, mtimeMs: older.at(-1)?.[1] }
    })
  // All series advance together, so that they share the ticks for which they wait.
  for (let rank = 0; rank < ORDERED_MAX; rank++)
    for (const one of series) {
      const [path, mtimeMs] = one.newest[rank] ?? []
      if (path === undefined) continue
      if (mtimeMs !== one.mtimeMs) one.floorMs = one.changeMs
      one.mtimeMs = mtimeMs
      if (readChangeMs(path) <= one.floorMs) {
        touched.add(path)
        if (tryOrUndefined(() => touchAfter(placeOf(path), one.floorMs)) === false) return touched
      }
      one.changeMs = Math.max(one.changeMs, readChangeMs(path))
    }
  return touched
}

/** @returns false if the change time does not pass `floorMs`. */
function touchAfter(location: string, floorMs: number): boolean {
  for (let waitedMs = 0; waitedMs <= TICK_MS_MAX; waitedMs++) {
    const stats = lstatSync(location)
    // Another name of a hard link would look changed.
    if (stats.isSymbolicLink() || (stats.isFile() && stats.nlink > 1)) return true
    chmodSync(location, stats.mode & 0o7777)
    if (lstatSync(location).ctimeMs > floorMs) return true
    Atomics.wait(PAUSE, 0, 0, 1)
  }
  return false
}
