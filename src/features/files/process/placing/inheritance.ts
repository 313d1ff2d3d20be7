/** Passes the owner, group and extended attributes of a local file on to a result, because no transfer carries them. */

import { lchownSync, lstatSync, type Stats } from 'node:fs'
import { tryOrUndefined } from '../../../../base/index.ts'
import { loadAttributeCopier } from '../../../../os/native/index.ts'
import { type Entry, type FileEntry, isFile, modeOf } from '../../core/index.ts'

const copyAttributes = loadAttributeCopier()

/** Ignores errors: only root may give a file away, and only members may give it to a group. */
export function setOwner(location: string, { uid, gid }: Pick<Stats, 'uid' | 'gid'>): void {
  const own = lstatSync(location)
  if (own.gid !== gid) tryOrUndefined(() => lchownSync(location, -1, gid))
  if (uid !== -1 && own.uid !== uid) tryOrUndefined(() => lchownSync(location, uid, -1))
}

/** An access list among the attributes also sets the mode of `result`. */
export function inheritProperties(local: string, result: string): void {
  const here = lstatSync(local)
  if (!here.isFile() || !lstatSync(result).isFile()) return
  setOwner(result, here)
  copyAttributes(local, result)
}

const versionOf = (entry: FileEntry): string => `${entry.size} ${Math.round(entry.mtimeMs)} ${modeOf(entry)}`

/** Maps each result that has the size, time and mode of exactly one other uploaded file to that file's path. */
export function findRenames(results: readonly Entry[], sent: Iterable<Entry>): Map<string, string> {
  const byVersion = Map.groupBy([...sent].filter(isFile), versionOf)
  return new Map(
    results.filter(isFile).flatMap((entry) => {
      const [from, other] = byVersion.get(versionOf(entry)) ?? []
      return from && !other && from.path !== entry.path ? [[entry.path, from.path] as const] : []
    }),
  )
}
