/** Puts the files of an interrupted attempt back for the next attempt. */

import { chmodSync, lstatSync, mkdirSync } from 'node:fs'
import { isAtOrBelow, notice } from '../../../../base/index.ts'
import {
  filterEntries,
  INCOMPLETE_FOLDER_NAME,
  isFile,
  isSameVersion,
  parentOf,
  pathsOf,
} from '../../core/index.ts'
import { listFileTimes, orderChangeTimes, withFolderTimes } from '../change-times.ts'
import { copyAsIs } from '../copy-with-holes.ts'
import { removeTree, statIfExists, staysInsideFolder } from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { copyTree } from '../transfer/copy.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import type { ChangedFiles, StoredFileTree } from '../tree-manifests.ts'
import type { FolderCopy } from './folder-copies.ts'
import { findDamagedResults, readCheckpointVerdict } from './held-results.ts'

/** Downloads the files of an attempt on another machine into a folder beside the copy. */
export async function downloadOtherFiles(
  copy: FolderCopy,
  from: TransferSource,
  running: FilesOperationContext,
): Promise<ChangedFiles> {
  const to = copy.stateFile('others')
  removeTree(to)
  const { told } = await copyTree({ from, to, makesParents: true }, running)
  return { folder: to, entries: told.placed.entries, deleted: told.deleted, about: told.about }
}

/** Restores the files of an interrupted attempt, except its checkpoints, which follow those of the submitter. */
export const restoreOtherFiles = (
  folder: string,
  left: ChangedFiles,
  checkpoint: string | undefined,
): Promise<void> =>
  restoreFiles(
    folder,
    left,
    (path) =>
      !isAtOrBelow(path, INCOMPLETE_FOLDER_NAME) &&
      (checkpoint === undefined || !isAtOrBelow(path, checkpoint)),
  )

/**
 * Restores the complete checkpoints of an interrupted attempt, which may be newer than those of the submitter.
 * @returns warnings that name the others.
 */
export async function restoreRecentCheckpoints(
  folder: string,
  left: StoredFileTree,
  below: string,
): Promise<string[]> {
  if (!staysInsideFolder(folder, below)) return []
  const { incomplete, unproven } = readCheckpointVerdict(left, below)
  const unused = new Set([...incomplete, ...findDamagedResults(left)])
  const files = left.entries.filter(isFile).filter(({ path }) => isAtOrBelow(path, below))
  const arrived = files.filter((entry) => {
    const here = statIfExists(`${folder}/${entry.path}`)
    return here !== undefined && isSameVersion(here, entry)
  })
  const skipped = new Set([...unused, ...pathsOf(arrived)])
  await restoreFiles(folder, left, (path) => isAtOrBelow(path, below) && !skipped.has(path))
  return [
    ...notice('files.checkpoints_unused', {
      cause:
        'were written just before the interruption and may be incomplete or from different saves, but no earlier ones were fetched',
      paths: unproven,
    }),
    ...notice('files.checkpoints_unused', {
      cause: 'were not complete at the interruption, so the command gets an earlier save in their place',
      paths: pathsOf(files).filter((path) => unused.has(path)),
    }),
  ].map(({ text }) => text)
}

async function restoreFiles(
  folder: string,
  left: ChangedFiles,
  isTaken: (path: string) => boolean,
): Promise<void> {
  for (const path of left.deleted)
    if (isTaken(path) && staysInsideFolder(folder, parentOf(path))) removeTree(`${folder}/${path}`)
  const entries = filterEntries(left.entries, ({ path }) => isTaken(path))
  for (const entry of entries) {
    const to = `${folder}/${entry.path}`
    if (entry.kind !== 'folder' || statIfExists(to)?.isDirectory() === false) removeTree(to)
    if (entry.kind === 'folder') {
      mkdirSync(to, { recursive: true })
      chmodSync(to, lstatSync(`${left.folder}/${entry.path}`).mode)
    } else await copyAsIs(`${left.folder}/${entry.path}`, to)
  }
  orderChangeTimes(withFolderTimes(listFileTimes(entries)), (path) => `${folder}/${path}`)
}
