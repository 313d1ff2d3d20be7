/** Atomic file system operations for moving files. */

import { linkSync, lstatSync, mkdirSync, readlinkSync, renameSync, unlinkSync } from 'node:fs'
import { loadNativeRename, type NativeRename } from '../../../../os/native/index.ts'
import { makeLink, statIfExists, systemErrorCode } from '../disk.ts'

/** The error codes with which a file system says that it cannot hard-link a file. */
const UNSUPPORTED = ['EPERM', 'EINVAL', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EMLINK']

/** Tests put faults between these operations. */
export type AtomicFileMover = Pick<DiskFileMover, keyof DiskFileMover>

export class DiskFileMover implements AtomicFileMover {
  private readonly renameWith: NativeRename

  constructor(renameWith: NativeRename = loadNativeRename()) {
    this.renameWith = renameWith
  }

  /** Hard-links `from` to `to` (`linked`), or renames it on a disk without hard links (`moved`). Does nothing if `to` exists (`taken`). */
  name(from: string, to: string): 'taken' | 'linked' | 'moved' {
    try {
      // On macOS, hard-linking a symbolic link would link its target instead.
      const stats = lstatSync(from)
      if (stats.isSymbolicLink()) makeLink(readlinkSync(from), to, stats.mtimeMs)
      else linkSync(from, to)
      return 'linked'
    } catch (thrown) {
      if (systemErrorCode(thrown) === 'EEXIST') return 'taken'
      if (!UNSUPPORTED.includes(systemErrorCode(thrown))) throw thrown
    }
    const error = this.renameWith(from, to, 'new')
    if (error === undefined) return 'moved'
    if (error === 'EEXIST' || statIfExists(to) !== undefined) return 'taken'
    renameSync(from, to)
    return 'moved'
  }

  /** Atomically swaps two paths. Returns false, changing nothing, if one is missing or the file system cannot swap. */
  exchange(a: string, b: string): boolean {
    return this.renameWith(a, b, 'exchange') === undefined
  }

  move(from: string, to: string): void {
    renameSync(from, to)
  }

  remove(path: string): void {
    unlinkSync(path)
  }

  makeFolder(path: string, mode?: number): void {
    mkdirSync(path, { recursive: true, mode })
  }
}
