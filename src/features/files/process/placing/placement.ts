import { chmodSync, lstatSync, readdirSync, rmdirSync, utimesSync } from 'node:fs'
import { posix } from 'node:path'
import { CodedError, describeFileError, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { listWorkingFolders } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  type Entry,
  findDatabaseOfJournal,
  hasChangedMode,
  indexByPath,
  isAtOrBelow,
  isConfigOrGitFileName,
  isFile,
  isJournalOfResult,
  isRepositoryName,
  listOnlyTouchedFolders,
  nameOf,
  parentOf,
  toCopiedMode,
  toPortableFileName,
} from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { systemErrorCode } from '../disk.ts'
import { chooseFolderTime, type FolderTimes, readFolderTimes, setFolderTimes } from '../folder-times.ts'
import type { DownloadSummary } from '../operations.ts'
import { hasModes } from '../transfer/wire.ts'
import { walk } from '../walk.ts'
import { DestinationGuard } from './destination-guard.ts'
import { type AtomicFileMover, DiskFileMover } from './file-mover.ts'
import { findRenames, inheritProperties } from './inheritance.ts'
import { ResultPlacer } from './result-mover.ts'
import type { SentEntry } from './versions.ts'

export interface PlaceResultsRequest {
  readonly folder: string
  /** A folder on the same disk that holds the downloaded files. After an error, the unplaced files remain there. */
  readonly staging: string
  readonly entries: readonly Entry[]
  /** The version of each path that the command started with. */
  readonly sent: ReadonlyMap<string, SentEntry>
  /** Whether the symbolic link at `path` is an earlier command's result, rather than the user's own. */
  readonly isResult?: (path: string) => boolean
  /** The uploaded files that the command deleted. */
  readonly deleted: readonly string[]
  /** Whether the files in `deleted` are also deleted locally. */
  readonly deletes: boolean
  /** The origin label used in the names of conflict files, such as `attic-98`. */
  readonly label: string
  readonly folderTimes?: FolderTimes | undefined
  readonly topMode?: number | undefined
  readonly isByRoot?: boolean | undefined
  /** The Unix time of the submission, in ms. */
  readonly submittedMs?: number | undefined
  /** Gets the folders whose entries have changed. The staged files must be on disk already. */
  readonly barrier?: WriteBarrier
  /** Called for each deleted file, which it may move from `location`. */
  readonly onDeleted?: (location: string, path: string) => void
  /** Called for each result that was saved under its original path. */
  readonly onPlaced?: (entry: Entry) => void
}

/** A file system returns these errors for a name that it rejects. */
const REFUSED_NAME = ['EINVAL', 'EILSEQ', 'ENAMETOOLONG']
const BACKDATED_MS = 1000

/**
 * Moves downloaded results into the user's folder without losing any local file. The call is idempotent, so it can be
 * repeated after an interruption.
 * @throws CodedError `files.not_placed`. The files that could not be placed stay in `staging`.
 */
export function placeDownloadedResults(
  request: PlaceResultsRequest,
  moves: AtomicFileMover = new DiskFileMover(),
): DownloadSummary {
  return new Placement(request, moves).run()
}

/** Ignores errors: some file systems have no modes, and an interrupted run may have moved the file already. */
function setMode(location: string, mode: number): void {
  tryOrUndefined(() => lstatSync(location).isSymbolicLink() || chmodSync(location, mode & 0o7777))
}

class Placement {
  private readonly home: DownloadSummary = { files: 0, bytes: 0, names: [], beside: [], stayed: [] }
  private readonly request: PlaceResultsRequest
  private readonly moves: AtomicFileMover
  private readonly placer: ResultPlacer
  private readonly landing: DestinationGuard
  /** Maps each result folder to its local path. The two differ if a local file already has the folder's name. */
  private readonly folders = new Map([['', '']])
  /** The local path of each result that is not a folder. */
  private readonly savedAs = new Map<string, string>()
  private readonly placed: { readonly name: string; readonly bytes: number }[] = []
  private readonly results: ReadonlyMap<string, Entry>
  private readonly onlyTouched: ReadonlySet<string>
  private readonly renamed: ReadonlyMap<string, string>
  private failure: { readonly path: string; readonly cause: unknown } | undefined

  constructor(request: PlaceResultsRequest, moves: AtomicFileMover) {
    this.request = request
    this.moves = moves
    this.results = indexByPath(request.entries)
    this.onlyTouched = listOnlyTouchedFolders(request.entries, request.sent)
    this.renamed = findRenames(request.entries, request.sent.values())
    this.landing = new DestinationGuard(request)
    this.placer = new ResultPlacer(
      {
        ...request,
        isHeldBack: (result, path) => this.landing.steers(result, path),
        hasModes: hasModes(request),
        renamed: this.renamed,
        hasChangedMode: (path) => this.hasChangedMode(path),
      },
      moves,
    )
  }

  run(): DownloadSummary {
    const { deleted, entries, folder, folderTimes = [], submittedMs = 0, topMode } = this.request
    const timesBefore = new Map(
      readFolderTimes(
        folder,
        folderTimes.map(([path]) => path),
      ),
    )
    for (const [path, from] of this.renamed)
      tryOrUndefined(() => inheritProperties(this.placer.at(from), `${this.request.staging}/${path}`))
    const { journals = [], others = [] } = Object.groupBy(
      deleted.filter((path) => this.mayBeDeleted(path)),
      (path) => (isJournalOfResult(path, this.results) ? 'journals' : 'others'),
    )
    for (const path of others) this.attempt(path, () => this.delete(path, this.request.deletes))
    if (this.request.deletes)
      for (const path of others) this.attempt(path, () => this.recordIfFolderStayed(path))
    for (const entry of entries) this.attempt(entry.path, () => this.place(entry))
    for (const path of journals) {
      const database = findDatabaseOfJournal(path) ?? ''
      this.attempt(path, () => this.delete(path, this.savedAs.get(database) === database))
    }
    this.placer.end()
    if (topMode !== undefined) setMode(`${folder}/.`, toCopiedMode('folder', topMode))
    const times = folderTimes.flatMap(([path, ms]): FolderTimes => {
      const as = path === '' ? undefined : this.folders.get(path)
      return as === undefined ? [] : [[as, chooseFolderTime(ms, timesBefore.get(as) ?? 0, submittedMs)]]
    })
    setFolderTimes(folder, times, () => true)
    this.request.barrier?.add(folder, [
      ...this.folders.values(),
      ...ancestorFoldersOf(others),
      ...this.placer.equal,
    ])
    const stale = [...this.placer.stale, ...this.listLeftWorkingFolders()].slice(0, LIMITS.placedNamesMax)
    if (this.failure === undefined)
      return { ...this.home, names: this.largest(), ...(stale.length > 0 && { stale }) }
    const { path, cause } = this.failure
    const details = { path: posix.join(folder, path), reason: describeFileError(cause) }
    throw new CodedError('files.not_placed', details, { cause })
  }

  /** The folders that the command seems to have renamed, and in which a local program works or which it has mounted. At home it would have moved along. */
  private listLeftWorkingFolders(): string[] {
    const gone = new Set(this.request.deletes ? this.request.deleted : [])
    const left = [...this.renamed].flatMap(([to, from]) =>
      gone.has(from) && parentOf(from) !== parentOf(to) ? parentOf(from) : [],
    )
    const emptied = [...new Set(left)].filter((path) => path !== '')
    const used = emptied.length === 0 ? [] : listWorkingFolders(this.request.folder)
    const around = ancestorFoldersOf(left)
    const bound = emptied.length === 0 ? [] : [...this.placer.open.bound]
    return [
      ...emptied.filter((path) => used.some((one) => isAtOrBelow(one, path))),
      ...bound.filter((path) => emptied.includes(path) || around.has(path)),
    ]
  }

  /** The names of the largest results, largest first: users look for the model, not for the logs next to it. */
  private largest(): string[] {
    const sorted = this.placed.sort((one, other) => other.bytes - one.bytes)
    return sorted.slice(0, LIMITS.placedNamesMax).map(({ name }) => name)
  }

  /** Runs `work` and saves its file system error for later, so that one failure does not block the other files. */
  private attempt(path: string, work: () => void): void {
    try {
      work()
    } catch (cause) {
      if (systemErrorCode(cause) === '') throw cause
      this.failure ??= { path, cause }
    }
  }

  /** Allows deleting only uploaded paths outside `.git` and the like, because the deletion list comes from an untrusted machine. */
  private mayBeDeleted(path: string): boolean {
    return this.request.sent.has(path) && !path.split('/').some(isRepositoryName)
  }

  private place(entry: Entry): void {
    const dir = this.folders.get(parentOf(entry.path))
    // The entry's parent folder was refused, or could not be created.
    if (dir === undefined) return
    const path = posix.join(dir, nameOf(entry.path))
    if (!this.landing.accepts(entry, path)) return this.refuse(path)
    const isNew = entry.kind === 'folder' && this.placer.stat(path)?.isDirectory() !== true
    if (isNew && this.onlyTouched.has(entry.path) && this.placer.stat(path) === undefined) return
    if (entry.kind === 'file' && entry.mode !== undefined)
      setMode(`${this.request.staging}/${entry.path}`, entry.mode)
    if (entry.kind !== 'folder' && this.request.deletes) this.removeIfOnlyFolders(path)
    const as = this.withAcceptedName(this.findJournalPath(entry) ?? path, (accepted) =>
      entry.kind === 'folder'
        ? this.placeFolder(accepted, entry.isPrivate ? 0o700 : 0o777)
        : this.placer.place(`${this.request.staging}/${entry.path}`, accepted),
    )
    if (as === entry.path) this.request.onPlaced?.(entry)
    if (as !== path) this.recordBeside(entry, path, as)
    if (entry.kind === 'folder') {
      this.folders.set(entry.path, as)
      const staged = `${this.request.staging}/${entry.path}`
      // Without a mode of its own, the staged folder has the one that the umask gives.
      if (isNew ? entry.mode !== undefined : this.hasChangedMode(entry.path))
        tryOrUndefined(() => setMode(this.placer.at(as), entry.mode ?? lstatSync(staged).mode))
    } else {
      const bytes = entry.kind === 'file' ? entry.size : 0
      this.savedAs.set(entry.path, as)
      this.home.files++
      this.home.bytes += bytes
      this.placed.push({ name: as, bytes })
    }
  }

  private hasChangedMode(path: string, result = this.results.get(path)): boolean {
    return (
      hasModes(this.request) && result !== undefined && hasChangedMode(result, this.request.sent.get(path))
    )
  }

  /** A journal must lie next to its own version of the database, which may have got another name. */
  private findJournalPath({ kind, path }: Entry): string | undefined {
    const database = findDatabaseOfJournal(path)
    if (kind !== 'file' || database === undefined) return undefined
    return this.savedAs.get(database)?.concat(path.slice(database.length))
  }

  private refuse(path: string): void {
    this.home.refused = [...(this.home.refused ?? []), path].slice(0, LIMITS.namedPathsMax)
  }

  /** Adds a conflict to the summary. Config and git files go first, so that truncating the list cannot hide them. */
  private recordBeside({ kind }: Entry, path: string, as: string): void {
    const { home } = this
    const steers = isConfigOrGitFileName(nameOf(path))
    const isUnseen = !this.request.sent.has(path) && this.placer.stat(path) !== undefined
    const seen = this.request.sent.get(path)
    const isOtherKind = seen !== undefined && (seen.kind === 'folder') !== (kind === 'folder')
    const ifProtected = this.placer.isProtected(path)
      ? 'protected'
      : this.placer.isOpen(path)
        ? 'open'
        : undefined
    const because = steers ? 'steers' : isUnseen ? 'unseen' : isOtherKind ? 'kind' : ifProtected
    if (steers) home.beside.unshift({ path, as, because })
    else home.beside.push({ path, as, ...(because && { because }) })
    if (home.beside.length <= LIMITS.namedPathsMax) return
    home.beside.pop()
    home.moreBeside = (home.moreBeside ?? 0) + 1
  }

  private withAcceptedName(path: string, place: (path: string) => string): string {
    try {
      return place(path)
    } catch (thrown) {
      const { dir, base } = posix.parse(path)
      if (!REFUSED_NAME.includes(systemErrorCode(thrown)) || toPortableFileName(base) === base) throw thrown
      return place(posix.join(dir, toPortableFileName(base)))
    }
  }

  private placeFolder(path: string, mode: number): string {
    const isTaken = isConfigOrGitFileName(nameOf(path)) || this.wasRenewedAfterResults(path)
    for (let count = isTaken ? 1 : 0; ; count++) {
      const as = count === 0 ? path : this.placer.besideName(path, count)
      if (this.placer.stat(as) === undefined) this.makeFolder(as, mode)
      if (this.landing.enters(as)) return as
    }
  }

  /**
   * Whether the user has replaced a folder with an empty one after the results in it were made, as `mv out old; mkdir out` does.
   * Had the command run here, they would not be in the new folder, where the next command uses or overwrites them.
   */
  private wasRenewedAfterResults(path: string): boolean {
    const here = this.placer.stat(path)
    if (here?.isDirectory() !== true || here.mtimeMs !== here.birthtimeMs) return false
    if (readdirSync(this.placer.at(path)).length > 0) return false
    const inside = this.request.entries.filter(isFile).filter((one) => one.path.startsWith(`${path}/`))
    return inside.length > 0 && inside.every(({ ctimeMs }) => ctimeMs > 0 && ctimeMs < here.birthtimeMs)
  }

  private makeFolder(path: string, mode: number): void {
    try {
      this.moves.makeFolder(this.placer.at(path), mode)
      // The earlier time tells this folder from one that the user has just made.
      const earlier = new Date(Date.now() - BACKDATED_MS)
      tryOrUndefined(() => utimesSync(this.placer.at(path), earlier, earlier))
    } catch (thrown) {
      // A file with this name was created concurrently.
      if (systemErrorCode(thrown) !== 'EEXIST') throw thrown
    }
  }

  private delete(path: string, isWanted: boolean): void {
    if (!isWanted || isConfigOrGitFileName(nameOf(path)) || !this.placer.delete(path)) {
      if (this.placer.stat(path)?.isDirectory() === false) this.home.stayed.push(path)
    } else this.removeEmpty(this.request.sent.get(path)?.kind === 'folder' ? path : posix.dirname(path))
  }

  /** A deleted folder stays if it has files that were not uploaded, such as a repository. Deeper ones come first. */
  private recordIfFolderStayed(path: string): void {
    const { stayed } = this.home
    if (stayed.length >= LIMITS.namedPathsMax || this.results.has(path)) return
    if (this.placer.stat(path)?.isDirectory() === true && !stayed.some((one) => isAtOrBelow(one, path)))
      stayed.push(path)
  }

  /** Removes an emptied folder that the command has replaced with a file. */
  private removeIfOnlyFolders(path: string): void {
    if (this.request.sent.get(path)?.kind !== 'folder' || this.placer.stat(path)?.isDirectory() !== true)
      return
    const inside = walk(this.placer.at(path))
    if (inside.some(({ kind }) => kind !== 'folder')) return
    for (const one of inside.reverse()) rmdirSync(this.placer.at(`${path}/${one.path}`))
    rmdirSync(this.placer.at(path))
  }

  private removeEmpty(path: string): void {
    const folder = this.placer.at(path)
    if (this.results.get(path)?.kind === 'folder') return
    if (path === '.' || this.placer.stat(path)?.isDirectory() !== true || readdirSync(folder).length > 0)
      return
    if (this.placer.open.bound.has(path)) return
    rmdirSync(folder)
    this.removeEmpty(posix.dirname(path))
  }
}
