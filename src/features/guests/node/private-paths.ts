/** Finds the files that other accounts cannot read. A guest runs as the node's account, so file modes alone do not stop it. */

import { accessSync, constants, lstatSync, readdirSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../../base/index.ts'
import type { MaskedPath } from '../core/mounts.ts'

/**
 * The paths in `folder` that this account can use but others cannot, such as a file with tokens.
 * @param includes returns false for a path that the search leaves out, with everything below it.
 */
export function findPrivatePaths(
  folder: string,
  includes: (path: string) => boolean = () => true,
): readonly string[] {
  return readIfAccessible(() => readdirSync(folder)).flatMap((name) =>
    readIfAccessible(() => {
      const path = join(folder, name)
      if (!includes(path)) return []
      const stats = lstatSync(path)
      if (isPublic(stats)) return stats.isDirectory() ? findPrivatePaths(path, includes) : []
      accessSync(path, stats.isDirectory() ? constants.X_OK : constants.R_OK)
      return [path]
    }),
  )
}

/** A socket or FIFO must be writable for others too, because a read-only mount does not stop writes to it. */
function isPublic(stats: Stats): boolean {
  const { S_IROTH, S_IWOTH, S_IXOTH } = constants
  const needed =
    S_IROTH | (stats.isDirectory() ? S_IXOTH : 0) | (stats.isSocket() || stats.isFIFO() ? S_IWOTH : 0)
  return (stats.mode & needed) === needed
}

/** The private paths that a sandbox must cover in addition to `hidden`. */
export function findPrivateMasks(
  folder: string,
  hidden: readonly MaskedPath[],
  depthMax = Number.POSITIVE_INFINITY,
): readonly MaskedPath[] {
  const covered = new Set(hidden.map(({ real }) => real))
  if (covered.has(folder)) return []
  const includes = (path: string): boolean =>
    !covered.has(path) && path.slice(folder.length + 1).split('/').length <= depthMax
  return findPrivatePaths(folder, includes).flatMap((real) =>
    readIfAccessible(() => [{ real, isFolder: statSync(real).isDirectory() }]),
  )
}

/** True also if the folder has too many files to check. */
export function mayContainPrivatePaths(folder: string): boolean {
  let left: number = LIMITS.guestContainerFilesMax
  return findPrivatePaths(folder, () => --left >= 0).length > 0 || left < 0
}

/** Returns `[]` if a path is missing or unreadable: the guest shares the node's account, so it needs no masking. Other errors throw, to fail safe. */
export function readIfAccessible<Item>(read: () => readonly Item[]): readonly Item[] {
  try {
    return read()
  } catch (thrown) {
    const { code = '' } = thrown as NodeJS.ErrnoException
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP', 'ERR_SYSTEM_ERROR'].includes(code)) return []
    throw thrown
  }
}
