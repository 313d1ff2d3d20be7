/** The steps by which files change their places. Each of them happens as a whole or not at all. */
import {
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  type Stats,
  symlinkSync,
  unlinkSync,
} from 'node:fs'
import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'

/** As in fcntl.h and stdio.h. */
const AT_FDCWD = -100
const [RENAME_NOREPLACE, RENAME_EXCHANGE] = [1, 2]
const [RENAME_SWAP, RENAME_EXCL] = [2, 4]

/** What a disk says that does not know a call, or knows it for some files only. */
const UNSUPPORTED = ['EPERM', 'EINVAL', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EMLINK']

type RenameWith = (from: string, to: string, how: 'new' | 'exchange') => string | undefined

export interface Moves {
  /**
   * Gives a file one more name, or another one on a disk without hard links. `taken`: something has that name already, and nothing was done. `linked`:
   * the old name is still there.
   */
  name(from: string, to: string): 'taken' | 'linked' | 'moved'
  /** Exchanges two names. Returns false, and does nothing, if one of them is missing or the disk cannot do so. */
  exchange(a: string, b: string): boolean
  /** Replaces whatever has the new name. */
  move(from: string, to: string): void
  remove(path: string): void
  makeFolder(path: string, mode?: number): void
}

export class DiskMoves implements Moves {
  private readonly renameWith: RenameWith

  constructor(renameWith: RenameWith = bindRename()) {
    this.renameWith = renameWith
  }

  name(from: string, to: string): 'taken' | 'linked' | 'moved' {
    try {
      // A link to a symbolic link would follow it on macOS.
      if (lstatSync(from).isSymbolicLink()) symlinkSync(readlinkSync(from), to)
      else linkSync(from, to)
      return 'linked'
    } catch (thrown) {
      if (codeOf(thrown) === 'EEXIST') return 'taken'
      if (!UNSUPPORTED.includes(codeOf(thrown))) throw thrown
    }
    const error = this.renameWith(from, to, 'new')
    if (error === undefined) return 'moved'
    if (error === 'EEXIST' || look(to) !== undefined) return 'taken'
    renameSync(from, to)
    return 'moved'
  }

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

/** What has a name, if anything has it. A symbolic link is followed only with `statSync`. */
export function look(path: string, stat: (path: string) => Stats = lstatSync): Stats | undefined {
  try {
    return stat(path)
  } catch (thrown) {
    // `ENOTDIR`: a part of the path is a file.
    if (!['ENOENT', 'ENOTDIR'].includes(codeOf(thrown))) throw thrown
    return undefined
  }
}

export const codeOf = (thrown: unknown): string =>
  thrown instanceof Error && 'code' in thrown ? String(thrown.code) : ''

/** Returns the name of the error, if there is one. */
function bindRename(): RenameWith {
  try {
    const library = koffi.load(null)
    const call =
      process.platform === 'darwin'
        ? library.func('renamex_np', 'int', ['str', 'str', 'uint'])
        : library.func('renameat2', 'int', ['int', 'str', 'int', 'str', 'uint'])
    return (from, to, how) => {
      const status =
        process.platform === 'darwin'
          ? call(from, to, how === 'new' ? RENAME_EXCL : RENAME_SWAP)
          : call(AT_FDCWD, from, AT_FDCWD, to, how === 'new' ? RENAME_NOREPLACE : RENAME_EXCHANGE)
      return status === 0 ? undefined : getSystemErrorName(-koffi.errno())
    }
  } catch {
    // This system has no such call, or koffi does not support it.
    return () => 'ENOSYS'
  }
}

/** None if the folder does not exist. */
export const namesIn = (folder: string): string[] => (look(folder) === undefined ? [] : readdirSync(folder))

/** A full disk leaves an empty file, which says nothing. */
export function textOf(path: string): string | undefined {
  return (look(path) && readFileSync(path, 'utf8')) || undefined
}
