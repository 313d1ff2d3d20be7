import { createHash } from 'node:crypto'
import {
  chmodSync,
  copyFileSync,
  existsSync,
  lstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmdirSync,
  rmSync,
  type Stats,
  statSync,
  utimesSync,
} from 'node:fs'
import { posix } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { syncPathSync } from '../../../../os/index.ts'
import {
  conflictName,
  decideHowToSaveResult,
  type Entry,
  isReadOnly,
  modeOf,
  WAL_SUFFIX,
} from '../../core/index.ts'
import { makeLink, statIfExists } from '../disk.ts'
import { OpenFiles } from '../open-files.ts'
import { chooseFileMode } from '../transfer/file-writer.ts'
import { isPrivate } from '../walk.ts'
import type { AtomicFileMover } from './file-mover.ts'
import { inheritProperties, setOwner } from './inheritance.ts'
import { compareFileContents, isUnchangedSinceUpload, isUntouched, type SentEntry } from './versions.ts'

interface Init {
  readonly folder: string
  readonly staging: string
  readonly sent: ReadonlyMap<string, SentEntry>
  readonly label: string
  /** Whether a result must be saved under a conflict name, unless the local file is identical. */
  readonly isHeldBack: (result: string, path: string) => boolean
  /** Whether the command saw the modes in `sent`. */
  readonly hasModes: boolean
  /** The results that have already inherited from the file that they were renamed from. */
  readonly renamed: ReadonlyMap<string, string>
  /** May move a deleted file elsewhere. */
  readonly onDeleted?: ((location: string, path: string) => void) | undefined
  readonly isByRoot?: boolean | undefined
  /** Whether the command has changed the mode of a file. Otherwise a result gets the mode of the file that it replaces. */
  readonly hasChangedMode: (path: string) => boolean
}

/** The name suffix of an incomplete copy. */
const PART = 'part'

/**
 * Places single files. A file that replaces another one first moves to a *shelf*, a folder on the same disk, and is
 * then atomically exchanged with it. A name on the shelf consists of the hash of the path and the inode of the result,
 * which allows recovery after an interruption.
 */
export class ResultPlacer {
  /** The replaced files that a local program has open for reading. */
  readonly stale: string[] = []
  /** The local files that stand in for an equal result. Their writer may not have synced them. */
  readonly equal: string[] = []
  private readonly init: Init
  private readonly moves: AtomicFileMover
  private readonly roots: readonly string[]
  private readonly device: number
  /** Files that an interrupted run left in the swap folders (shelves): shelf → path hash → inode of the result. */
  private readonly shelves = new Map<string, Map<string, string>>()
  readonly open: OpenFiles
  /** Caches the last result of `shelfOf`. */
  private newest: { readonly folder: string; readonly shelf: string } | undefined

  constructor(init: Init, moves: AtomicFileMover) {
    this.init = init
    this.moves = moves
    this.open = new OpenFiles(init.folder)
    this.roots = [init.folder, realpathSync(init.folder)]
    this.device = statSync(init.staging).dev
  }

  /** Moves the staged file `result` to `path`, or to a conflict name next to it. Returns the path that was used. */
  place(result: string, path: string): string {
    const as = this.finishInterrupted(path)
    if (statIfExists(result) !== undefined) return this.settle(this.bringNear(result, path), path)
    // The staged file is gone, so an earlier, interrupted run has already moved it into place.
    const beside = this.besideName(path, 1)
    return as ?? (this.stat(beside) === undefined ? path : beside)
  }

  /** Deletes a file if it is unchanged since the upload. Returns false if the file is kept. */
  delete(path: string): boolean {
    this.finishInterrupted(path)
    const here = this.stat(path)
    if (here === undefined || here.isDirectory()) return true
    if (this.isProtected(path, here) || !this.isAsSent(path) || this.isOpen(path)) return false
    const moved = this.archivePathFor(path, 0)
    this.moves.makeFolder(posix.dirname(moved))
    this.moves.move(this.at(path), moved)
    const isUseless = this.mayGo(moved, path)
    if (isUseless) this.init.onDeleted?.(moved, path)
    if (!isUseless) this.settle(moved, path)
    else if (statIfExists(moved) !== undefined) this.moves.remove(moved)
    return isUseless
  }

  /** Removes the empty swap folders (shelves) that were created in the user's folder. */
  end(): void {
    for (const shelf of this.shelves.keys())
      if (!shelf.startsWith(this.init.staging) && namesIn(shelf)?.length === 0) rmdirSync(shelf)
  }

  readonly at = (path: string): string => `${this.init.folder}/${path}`
  readonly stat = (path: string): Stats | undefined => statIfExists(this.at(path))

  /** Whether a file is read-only here, but was writable for the command. */
  isProtected(path: string, here = this.stat(path)): boolean {
    const { hasModes, isByRoot, sent } = this.init
    const hadSameRights = hasModes && (!isByRoot || process.getuid?.() === 0)
    const seen = hadSameRights ? sent.get(path) : undefined
    if (seen?.kind === 'file' && isReadOnly(modeOf(seen))) return false
    return here?.isFile() === true && isReadOnly(here.mode)
  }

  /** Whether the file is open for writing or bind-mounted. Replacing it would send later writes to an unlinked inode. */
  isOpen(path: string): boolean {
    return this.stat(path)?.isFile() === true && this.open.useOf(this.at(path)) === 'writes'
  }

  besideName(path: string, count: number): string {
    const { dir, base } = posix.parse(path)
    return posix.join(dir, conflictName(base, this.init.label, count))
  }

  /** Finishes an interrupted replacement or deletion of `path`. If a result was left in the swap folder, returns where it was saved. */
  private finishInterrupted(path: string): string | undefined {
    const shelf = this.shelfOf(posix.dirname(path))
    const left = this.shelves.get(shelf)
    if (left === undefined || left.size === 0) return undefined
    const key = keyOf(path)
    const inode = left.get(key)
    if (inode === undefined) return undefined
    left.delete(key)
    const moved = `${shelf}/${key}-${inode}`
    if (lstatSync(moved).ino === Number(inode)) return this.settle(moved, path)
    if (this.mayGo(moved, path)) this.moves.remove(moved)
    else {
      // The shelved file is the user's edited version, so swap it back.
      if (this.stat(path) !== undefined) this.moves.exchange(moved, this.at(path))
      return this.settle(moved, path)
    }
    return undefined
  }

  private settle(result: string, path: string): string {
    for (let attempts = 0; attempts < LIMITS.placeAttemptsMax; attempts++) {
      const statAtMs = Date.now()
      const here = this.stat(path)
      if (here && this.hasUnseenJournal(path)) break
      const placing = decideHowToSaveResult(
        here && {
          isAsSent: () => this.isAsSent(path) && !this.isOpen(path),
          relation: () => compareFileContents(this.at(path), result),
          mayHaveGrown: this.mayHaveGrown(path, here) && !this.isOpen(path),
        },
      )
      if (placing === 'beside') break
      if (placing !== 'drop' && (this.isProtected(path, here) || this.init.isHeldBack(result, path))) break
      if (placing === 'drop') {
        this.equal.push(path)
        this.moves.remove(result)
        return path
      }
      const isRead = here?.isFile() === true && this.open.useOf(this.at(path)) === 'reads'
      if (!(here ? this.replace(result, path, here, statAtMs) : this.name(result, path))) continue
      if (isRead) this.stale.push(path)
      return path
    }
    return this.placeBeside(result, path)
  }

  /** Rows in the write-ahead log are changes of an SQLite database, although its own file is unchanged. */
  private hasUnseenJournal(path: string): boolean {
    const journal = path + WAL_SUFFIX
    const stats = existsSync(this.at(journal)) ? this.stat(journal) : undefined
    return stats?.isFile() === true && stats.size > 0 && !this.isAsSent(journal)
  }

  private mayHaveGrown(path: string, { size }: Stats): boolean {
    const sent = this.init.sent.get(path)
    return sent?.kind === 'file' && size >= sent.size
  }

  private placeBeside(result: string, path: string): string {
    for (let count = 1; ; count++) {
      const as = this.besideName(path, count)
      // An equal database with a journal is another version.
      if (existsSync(this.at(as + WAL_SUFFIX))) continue
      if (this.name(result, as)) return as
      if (compareFileContents(this.at(as), result) !== 'same') continue
      this.moves.remove(result)
      return as
    }
  }

  private name(from: string, path: string): boolean {
    // A new file gets the group of a folder with setgid.
    const parent = statIfExists(this.at(posix.dirname(path)), statSync)
    if (parent !== undefined && (parent.mode & 0o2000) !== 0) setOwner(from, { uid: -1, gid: parent.gid })
    const done = this.moves.name(from, this.at(path))
    if (done === 'linked') this.moves.remove(from)
    return done !== 'taken'
  }

  /** Replaces the local file with the result. Rolls back and returns false if the local file changed concurrently. */
  private replace(result: string, path: string, here: Stats, statAtMs: number): boolean {
    const own = lstatSync(result)
    if (here.isFile() && own.isFile()) {
      if (!this.init.renamed.has(path)) tryOrUndefined(() => inheritProperties(this.at(path), result))
      setFileMode(
        result,
        this.init.hasChangedMode(path)
          ? own.mode
          : chooseKeptMode(own.mode, here.mode, this.init.hasModes && this.init.sent.has(path)),
      )
    }
    const moved = this.archivePathFor(path, own.ino)
    this.moves.makeFolder(posix.dirname(moved))
    this.moves.move(result, moved)
    if (!this.moves.exchange(moved, this.at(path))) {
      const now = this.stat(path)
      const isSame =
        now !== undefined && now.ctimeMs === here.ctimeMs && now.ino === here.ino && now.size === here.size
      this.moves.move(moved, isSame ? this.at(path) : result)
      return isSame
    }
    const isUseless = isUntouched(here, statAtMs, lstatSync(moved)) || this.mayGo(moved, path)
    if (isUseless) this.moves.remove(moved)
    else {
      this.moves.exchange(moved, this.at(path))
      this.moves.move(moved, result)
    }
    return isUseless
  }

  /** Whether a swapped-out local file is safe to delete: it is unchanged since the upload, or a prefix of its replacement. */
  private mayGo(moved: string, path: string): boolean {
    if (this.isAsSent(path, moved)) return true
    const relation = this.stat(path) && compareFileContents(moved, this.at(path))
    return (
      relation === 'same' || (relation === 'beginning_of_result' && this.mayHaveGrown(path, lstatSync(moved)))
    )
  }

  private isAsSent(path: string, moved?: string): boolean {
    const options = { roots: this.roots, isMoved: moved !== undefined }
    return isUnchangedSinceUpload(moved ?? this.at(path), path, this.init.sent.get(path), options)
  }

  /** Copies a result to the destination's disk if that differs from the staging disk, as it can behind a symbolic link. */
  private bringNear(result: string, path: string): string {
    const shelf = this.shelfOf(posix.dirname(path))
    if (shelf.startsWith(this.init.staging) || result.startsWith(`${shelf}/`)) return result
    const copy = `${shelf}/${keyOf(path)}-${PART}`
    this.moves.makeFolder(shelf)
    rmSync(copy, { force: true })
    const { mtime } = lstatSync(result)
    if (lstatSync(result).isSymbolicLink()) makeLink(readlinkSync(result), copy, mtime.getTime())
    else {
      copyFileSync(result, copy)
      utimesSync(copy, mtime, mtime)
      syncPathSync(copy)
    }
    const near = this.archivePathFor(path, lstatSync(copy).ino)
    this.moves.move(copy, near)
    syncPathSync(shelf)
    this.moves.remove(result)
    return near
  }

  private archivePathFor(path: string, inode: number): string {
    return `${this.shelfOf(posix.dirname(path))}/${keyOf(path)}-${inode}`
  }

  private shelfOf(folder: string): string {
    if (this.newest?.folder === folder) return this.newest.shelf
    const isHere = statIfExists(this.at(folder), statSync)?.dev === this.device
    const shelf = `${isHere ? this.init.staging : this.at(folder)}/.populi`
    this.newest = { folder, shelf }
    if (!this.shelves.has(shelf)) {
      const names = (namesIn(shelf) ?? []).map((name) => name.split('-'))
      const whole = names.filter(([, inode]) => inode !== PART)
      this.shelves.set(shelf, new Map(whole.map(([key = '', inode = '']) => [key, inode])))
    }
    return shelf
  }
}

/** Moves the results back into `staging` that an interrupted run has shelved there and not yet exchanged. */
export function unshelveResults(staging: string, entries: readonly Entry[]): void {
  const shelf = `${staging}/.populi`
  const shelved = (namesIn(shelf) ?? []).filter((name) =>
    name.endsWith(`-${lstatSync(`${shelf}/${name}`).ino}`),
  )
  for (const name of shelved) {
    const entry = entries.find(({ path }) => name.startsWith(`${keyOf(path)}-`))
    if (entry !== undefined) renameSync(`${shelf}/${name}`, `${staging}/${entry.path}`)
  }
}

/** @param hasModes otherwise the result can only tell whether it is executable and private. */
function chooseKeptMode(own: number, here: number, hasModes: boolean): number {
  const flags = { isExecutable: (own & 0o100) !== 0, ...(isPrivate(own) && { isPrivate: true as const }) }
  return hasModes ? here : chooseFileMode(flags, here)
}

function setFileMode(path: string, mode: number): void {
  if (((lstatSync(path).mode ^ mode) & 0o777) !== 0) chmodSync(path, mode & 0o777)
}

const namesIn = (folder: string): string[] | undefined => statIfExists(folder) && readdirSync(folder)

const keyOf = (path: string): string => createHash('sha256').update(path).digest('hex')
