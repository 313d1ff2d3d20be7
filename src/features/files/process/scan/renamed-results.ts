/** Finds results that the user has renamed, as in `mv last.pt best.pt`. If git ignores the new name, the next command lacks them. */

import { lstatSync, readdirSync } from 'node:fs'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { type Entry, isMachineSpecificName } from '../../core/index.ts'
import { isUneditedResult, localStampsOf, type PlacedResultsByPath } from '../store/placed-results.ts'

/** Searches breadth first, up to a limit. @returns the old and new path of each one that is not among the `uploaded`. */
export function findLeftOutRenames(
  folder: string,
  placed: PlacedResultsByPath,
  uploaded: readonly Entry[],
): Map<string, string> {
  const renames = new Map<string, string>()
  if (placed.size === 0) return renames
  const stat = (path: string) => tryOrUndefined(() => lstatSync(`${folder}/${path}`))
  const known = new Map(uploaded.map(({ path, kind }) => [path, kind]))
  const vanished = new Map(
    [...placed]
      .filter(([path, result]) => localStampsOf(result) && !known.has(path) && stat(path) === undefined)
      .map((result) => [localStampsOf(result[1])?.ino, result]),
  )
  const paths = vanished.size === 0 ? [] : ['']
  for (const path of paths) {
    const stats = stat(path)
    const [old, result] = (stats?.isFile() && vanished.get(stats.ino)) || []
    if (old !== undefined && result && !known.has(path) && isUneditedResult(result, stats))
      renames.set(old, path)
    if (stats?.isDirectory() !== true || paths.length >= LIMITS.leftOutScansTotalMax) continue
    for (const name of tryOrUndefined(() => readdirSync(`${folder}/${path}`)) ?? []) {
      const inside = path === '' ? name : `${path}/${name}`
      if (!isMachineSpecificName(name) && known.get(inside) !== 'file') paths.push(inside)
    }
  }
  return renames
}
