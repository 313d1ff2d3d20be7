/** Puts the files of an interrupted attempt back for the next attempt on the same machine. */

import { chmodSync, lstatSync, mkdirSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { type Notice, notice } from '../../../../base/index.ts'
import { filterEntries, isAtOrBelow, isFile, isSameVersion, parentOf } from '../../core/index.ts'
import { removeTree, statIfExists, staysInsideFolder } from '../disk.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { walk } from '../walk.ts'

/** Log files in a checkpoint folder, which are useful even if they were still being written. */
export const LOG_FILE_PATTERN = /\.(csv|tsv|log|jsonl)$|\.tfevents\./

/** Restores the files of an interrupted attempt, except its checkpoints: the submitter sends the complete ones. */
export async function restoreOtherFiles(
  folder: string,
  left: Pick<StoredFileTree, 'folder' | 'entries' | 'deleted'>,
  checkpoint: string | undefined,
): Promise<void> {
  const isTaken = (path: string): boolean =>
    checkpoint === undefined || !isAtOrBelow(path, checkpoint) || LOG_FILE_PATTERN.test(path)
  for (const path of left.deleted)
    if (isTaken(path) && staysInsideFolder(folder, parentOf(path))) removeTree(`${folder}/${path}`)
  for (const entry of filterEntries(left.entries, ({ path }) => isTaken(path))) {
    const to = `${folder}/${entry.path}`
    if (entry.kind !== 'folder' || statIfExists(to)?.isDirectory() === false) removeTree(to)
    if (entry.kind === 'folder') {
      mkdirSync(to, { recursive: true })
      chmodSync(to, lstatSync(`${left.folder}/${entry.path}`).mode)
    } else await cp(`${left.folder}/${entry.path}`, to, { preserveTimestamps: true, verbatimSymlinks: true })
  }
}

/** The path without its numbers, which successive checkpoints such as `epoch-3.pt` and `epoch-4.pt` share. */
const seriesOf = (path: string): string => path.replace(/\d+/g, '0')

/**
 * Handles the checkpoint files that were written so shortly before the interruption that they may be incomplete. An earlier, complete
 * checkpoint is safer. Without one they are used unless they have lost their content, because the command would otherwise start from zero.
 * @param folder the copy, which already has the complete checkpoints.
 * @returns warnings that name these files.
 */
export async function restoreRecentCheckpoints(
  folder: string,
  left: Pick<StoredFileTree, 'folder' | 'entries' | 'deleted'>,
  below: string,
  damaged: ReadonlySet<string> = new Set(),
): Promise<string[]> {
  if (!staysInsideFolder(folder, below)) return []
  const root = join(folder, below)
  const restored = statIfExists(root)?.isDirectory() ? walk(root).filter(isFile) : []
  const byPath = new Map(restored.map((entry) => [`${below}/${entry.path}`, entry]))
  // Only paths that this task has written count: `seed1.pt` of another run does not precede `seed2.pt`.
  const series = new Set(left.entries.flatMap(({ path }) => (byPath.has(path) ? seriesOf(path) : [])))
  const recent = left.entries
    .filter(isFile)
    .filter((entry) => {
      const known = byPath.get(entry.path)
      return (
        isAtOrBelow(entry.path, below) &&
        !LOG_FILE_PATTERN.test(entry.path) &&
        !(known && isSameVersion(known, entry))
      )
    })
    .map(({ path }) => path)
  // The files of a subfolder form one checkpoint, so none of them is used if one has an earlier version.
  const unitOf = (path: string): string => (parentOf(path) === below ? path : parentOf(path))
  const replaced = new Set(
    recent.filter((path) => series.has(seriesOf(path)) || damaged.has(path)).map(unitOf),
  )
  // An empty file may be a marker, but not a whole checkpoint.
  const filled = new Set(left.entries.flatMap((one) => (isFile(one) && one.size > 0 ? unitOf(one.path) : [])))
  const isUsed = (path: string): boolean =>
    !replaced.has(unitOf(path)) && filled.has(unitOf(path)) && staysInsideFolder(folder, path)
  const used = recent.filter(isUsed)
  for (const path of used) await cp(join(left.folder, path), join(folder, path), { preserveTimestamps: true })
  const warn = (paths: readonly string[], effect: string): Notice[] =>
    notice('files.checkpoints_unused', {
      cause: `were written just before the interruption and may be incomplete, ${effect}`,
      paths,
    })
  const unused = recent.filter((path) => !isUsed(path))
  return [
    ...warn(used, 'but the task has made no earlier one'),
    ...warn(unused, 'so the command gets the earlier ones'),
  ].map(({ text }) => text)
}
