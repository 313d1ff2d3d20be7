/**
 * Avoids transfers by reusing local files: from the same owner's other folder copies, or *spare* files that were removed from a copy. A
 * file with the same path and size is only a candidate, which the transfer verifies block by block.
 */

import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  type Stats,
} from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { MiB, tryOrUndefined } from '../../../../base/index.ts'
import { isOpenFileInFolder, pathOfOpenFile } from '../../../../os/index.ts'
import { type FileEntry, isSameVersion, type WantedFile } from '../../core/index.ts'
import { copyWithHoles } from '../copy-with-holes.ts'
import { statIfExists } from '../disk.ts'
import { hashedName } from '../transfer/blocks.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import { sizeOf } from '../walk.ts'
import type { FolderCopy } from './folder-copies.ts'

const REPORT_MS = 1000
const keyOf = ({ path, size }: FileEntry): string => `${size} ${path}`
export const spareOf = ({ stateFile }: FolderCopy, entry: FileEntry): string =>
  `${stateFile('spare')}/${hashedName(keyOf(entry))}`

export const hasReusableFile = (copy: FolderCopy, entry: FileEntry): boolean =>
  existsSync(spareOf(copy, entry))

/** Moves a file from `folder` to the copy's `spare` folder, for reuse by later transfers. @returns false if the move failed. */
export function saveFileForReuse(copy: FolderCopy, folder: string, entry: FileEntry): boolean {
  const move = (): boolean => {
    mkdirSync(copy.stateFile('spare'), { recursive: true })
    renameSync(`${folder}/${entry.path}`, spareOf(copy, entry))
    return true
  }
  return tryOrUndefined(move) === true
}

export class LocalFilePreloader {
  /** The files that each copy is currently receiving. */
  private readonly arriving = new Map<
    string,
    { files: readonly WantedFile[]; done: PromiseWithResolvers<true> }
  >()

  /**
   * Seeds the copy with matching local files, after waiting for other copies that are receiving them. Call `end` afterwards.
   * @returns the files, with `present` updated.
   */
  async preload(
    copy: FolderCopy,
    others: readonly FolderCopy[],
    files: readonly WantedFile[],
    { signal, report }: FilesOperationContext,
  ): Promise<readonly WantedFile[]> {
    const earlier = others.flatMap(({ id }) => this.arriving.get(id) ?? [])
    this.arriving.set(copy.id, { files, done: Promise.withResolvers() })
    const keys = new Set(earlier.length === 0 ? [] : files.map(({ entry }) => keyOf(entry)))
    for (const { done } of earlier.filter((one) =>
      one.files.some(({ entry }) => entry.size > 0 && keys.has(keyOf(entry))),
    ))
      while (!(await Promise.race([done.promise, setTimeout(REPORT_MS, false, { signal })])))
        report({
          files: 0,
          filesTotal: files.length,
          bytes: 0,
          bytesTotal: sizeOf(files.map(({ entry }) => entry)).bytes,
        })
    const spares = [copy, ...others].filter(({ stateFile }) => existsSync(stateFile('spare')))
    const loaded: WantedFile[] = []
    for (const file of files) {
      const { entry, present } = file
      const to = `${copy.folder}/${entry.path}`
      const isWorthIt =
        present === undefined ? entry.size > 0 : entry.size >= MiB && !isSameVersion(present, entry)
      const fits = (stats: Stats | undefined): boolean =>
        stats?.isFile() === true &&
        (present === undefined ? stats.size === entry.size : isSameVersion(stats, entry))
      const spare =
        isWorthIt && spares.map((one) => spareOf(one, entry)).find((one) => fits(statIfExists(one)))
      const other =
        isWorthIt &&
        !spare &&
        others.find(({ folder }) => fits(tryOrUndefined(() => statIfExists(`${folder}/${entry.path}`))))
      signal.throwIfAborted()
      if (spare) renameSync(spare, to)
      const isLoaded = spare || (other && (await copyOut(other.folder, entry, copy.stateFile('part'), to)))
      if (isLoaded && lstatSync(to).nlink === 1) chmodSync(to, 0o644)
      // Give a replaced file the current mtime, so that build tools see it as newer than output built from the old version.
      loaded.push(
        isLoaded ? { ...file, present: { ...entry, ...(present && { mtimeMs: Date.now() }) } } : file,
      )
    }
    return loaded
  }

  end({ id }: FolderCopy): void {
    this.arriving.get(id)?.done.resolve(true)
    this.arriving.delete(id)
  }
}

/** Copies a file from another folder copy. Opens it before checking it, because a command running there could swap in a symbolic link. */
export async function copyOut(
  folder: string,
  { path, size }: FileEntry,
  part: string,
  to: string,
): Promise<boolean> {
  const file = tryOrUndefined(() =>
    openSync(`${folder}/${path}`, constants.O_NOFOLLOW | constants.O_NONBLOCK),
  )
  if (file === undefined) return false
  try {
    if (!isOpenFileInFolder(file, folder) || !fstatSync(file).isFile()) return false
    const from = pathOfOpenFile(file) ?? `${folder}/${path}`
    await copyWithHoles(from, part, size)
    renameSync(part, to)
    return true
  } catch {
    // The local copy failed, so fall back to a transfer, which reports the error if the disk is full.
    rmSync(part, { force: true })
    return false
  } finally {
    closeSync(file)
  }
}
