/**
 * Up to version 0.4, a result could replace a user's file before it was on disk. After a power cut the file is then empty or has NULs,
 * and still has the result's modification time. The name of its copy in the store has that time too, also if the result log is lost.
 */
import { chmodSync, copyFileSync, existsSync, lstatSync, renameSync } from 'node:fs'
import { dirname } from 'node:path'
import { CodedError, LIMITS } from '../../../../base/index.ts'
import { syncPathSync } from '../../../../os/index.ts'
import { type Entry, isFile } from '../../core/index.ts'
import { endsInZeros } from '../damage.ts'
import { setOwnMtime } from '../disk.ts'
import type { FolderSnapshotStore } from '../store/store.ts'
import { hashedName } from '../transfer/blocks.ts'

/**
 * Restores such files from the store. Only the first scan after an upgrade or an unclean stop looks for them.
 * @returns the restored paths.
 * @throws CodedError `files.damaged_here` without a good copy, because the next upload would overwrite the worker's.
 */
export function repairUnsyncedResults(
  store: FolderSnapshotStore,
  folder: string,
  scan: () => readonly Entry[],
): string[] {
  if (store.isNewestTrusted(folder) || !existsSync(store.newest.folderOf(hashedName(folder)))) return []
  const restored: string[] = []
  const lost: string[] = []
  for (const { path } of scan().filter(isFile)) {
    const here = `${folder}/${path}`
    const now = lstatSync(here)
    if (now.size > 0 && !endsInZeros(here)) continue
    const result = store.content
      .listUntrusted(path)
      .find(
        ({ mtimeMs, ctimeMs, size }) =>
          Math.abs(mtimeMs - now.mtimeMs) < 1 && ctimeMs !== now.ctimeMs && size > 0 && size >= now.size,
      )
    if (result === undefined) continue
    const stored = lstatSync(result.place)
    if (stored.size === result.size && !endsInZeros(result.place)) {
      restore(result.place, here)
      restored.push(path)
      const known = store.placed.of(folder, [path]).get(path)
      if (known) store.placed.track(folder, new Map([[path, known.origin]]), known)
    } else if (Math.min(now.size, stored.size) < result.size || stored.blocks === 0) lost.push(path)
  }
  if (lost.length > 0)
    throw new CodedError('files.damaged_here', { paths: lost.slice(0, LIMITS.placedNamesMax).join(', ') })
  return restored
}

function restore(from: string, to: string): void {
  const [{ mode, mtimeMs }, draft] = [lstatSync(to), `${dirname(to)}/.populi-restored`]
  copyFileSync(from, draft)
  chmodSync(draft, mode)
  setOwnMtime(draft, mtimeMs)
  syncPathSync(draft)
  renameSync(draft, to)
  syncPathSync(dirname(to))
}
