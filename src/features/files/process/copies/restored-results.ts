import { appendFileSync, lstatSync, mkdirSync, renameSync, unlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { z } from 'zod'
import { tryOrUndefined } from '../../../../base/index.ts'
import {
  type FileEntry,
  stampsFromNumbers,
  stampsToNumbers,
  type TransferredFileStamps,
} from '../../core/index.ts'
import { listFileTimes, orderChangeTimes } from '../change-times.ts'
import { readNonEmptyText, statIfExists, staysInsideFolder, systemErrorCode } from '../disk.ts'
import { copyAtomically } from './changes.ts'
import type { FolderCopy } from './folder-copies.ts'

const lineSchema = z.tuple([z.string(), z.array(z.number()).length(8)])

/** The record of results that were moved back into the folder copy after their download. The next upload skips them by their original `stat` values. */
export function readRestoredResults({ stateFile }: FolderCopy): Map<string, TransferredFileStamps> {
  const files = new Map<string, TransferredFileStamps>()
  for (const line of readNonEmptyText(stateFile('returned'))?.split('\n') ?? []) {
    // Skip a line that does not parse: a full disk may have truncated it.
    const [path, numbers] = tryOrUndefined(() => lineSchema.parse(JSON.parse(line))) ?? []
    if (path === undefined || numbers === undefined) continue
    const all = Float64Array.from(numbers)
    files.set(path, { source: stampsFromNumbers(all, 0), local: stampsFromNumbers(all, 4), isSettled: true })
  }
  return files
}

/** Moves results from the `held` folder back into the folder copy, skipping paths that exist there. */
export function restoreResultsToCopy(
  { folder, stateFile }: Pick<FolderCopy, 'folder' | 'stateFile'>,
  held: string,
  files: readonly FileEntry[],
): void {
  const moved: FileEntry[] = []
  for (const entry of files) {
    const from = `${held}/${entry.path}`
    const to = `${folder}/${entry.path}`
    try {
      if (!staysInsideFolder(folder, entry.path) || statIfExists(to) !== undefined) continue
      mkdirSync(dirname(to), { recursive: true })
      // The user has separate files. With a hard link, a write or a rename under one name would change the stamps under the other.
      if (lstatSync(from).nlink > 1) {
        copyAtomically(from, to, `${held}.part`)
        unlinkSync(from)
      } else renameSync(from, to)
      moved.push(entry)
    } catch (thrown) {
      // A file that cannot be moved is uploaded again when it is needed.
      if (systemErrorCode(thrown) === '') throw thrown
    }
  }
  orderChangeTimes(listFileTimes(moved), (path) => `${folder}/${path}`)
  try {
    const lines = moved.map((entry) => {
      const local = lstatSync(`${folder}/${entry.path}`)
      return JSON.stringify([entry.path, [...stampsToNumbers(entry), ...stampsToNumbers(local)]])
    })
    if (lines.length > 0) appendFileSync(stateFile('returned'), `\n${lines.join('\n')}`)
  } catch (thrown) {
    // If the disk is too full for this record, the next transfer compares the files by content.
    if (systemErrorCode(thrown) === '') throw thrown
  }
}
