/** Finds subfolders that the user has tidied away, as in `mv out old; mkdir out`, before an earlier task could write into them. */

import { lstatSync } from 'node:fs'
import { tryOrUndefined } from '../../../../base/index.ts'
import { ancestorFoldersOf, type Entry } from '../../core/index.ts'

/** The outermost folders of `before` that are gone, or were made after `sinceUnixMs`. */
export function findReplacedFolders(folder: string, before: readonly Entry[], sinceUnixMs: number): string[] {
  const isReplaced = (path: string): boolean => {
    const stats = tryOrUndefined(() => lstatSync(`${folder}/${path}`))
    return stats === undefined || Math.floor(stats.birthtimeMs) > sinceUnixMs
  }
  const paths = new Set(
    before.flatMap(({ kind, path }) => (kind === 'folder' && isReplaced(path) ? path : [])),
  )
  return [...paths].filter((path) => ![...ancestorFoldersOf([path])].some((outer) => paths.has(outer)))
}
