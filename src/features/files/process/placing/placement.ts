/** Takes the paths of one result through `reconcile` in their order, and writes its receipt. */

import { chmodSync, lstatSync, readdirSync, rmdirSync, utimesSync } from 'node:fs'
import { isAbsolute, posix } from 'node:path'
import {
  CodedError,
  type Conflict,
  describeFileError,
  isOutsideEntry,
  isSavedOutcome,
  LIMITS,
  listOutcomes,
  type Receipt,
  tryOrUndefined,
} from '../../../../base/index.ts'
import {
  ancestorFoldersOf,
  conflictName,
  type Entry,
  findDatabaseOfJournal,
  isFile,
  isJournalOfResult,
  nameOf,
  OutsideList,
  type PathNotice,
  parentOf,
  placeAtHome,
  toCopiedMode,
  toPortableFileName,
  type Versions,
} from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { listFileTimes, orderChangeTimes } from '../change-times.ts'
import { systemErrorCode } from '../disk.ts'
import { chooseFolderTime, type FolderTimes, readFolderTimes, setFolderTimes } from '../folder-times.ts'
import { walk } from '../walk.ts'
import { type AtomicFileMover, DiskFileMover } from './file-mover.ts'
import { HomeFacts, type ResultAtHome } from './home-facts.ts'
import { findRenames, inheritProperties } from './inheritance.ts'
import { type Applied, ResultMover } from './result-mover.ts'

export interface PlaceResultsRequest extends ResultAtHome {
  /** A folder on the same disk that holds the downloaded files. After an error, the unplaced files remain there. */
  readonly staging: string
  /** The paths that the command deleted. */
  readonly deleted: readonly string[]
  /** The origin label used in the names of conflict files, such as `attic-98`. */
  readonly label: string
  readonly topMode?: number | undefined
  /** Gets the folders whose entries have changed. The staged files must be on disk already. */
  readonly barrier?: WriteBarrier
  readonly saveOutside?: ((path: string, from: string) => string | undefined) | undefined
  /** Called for each deleted file, which it may move from `location`. */
  readonly onDeleted?: (location: string, path: string) => void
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
): Receipt {
  try {
    return new Placement(request, moves).run()
  } finally {
    request.history?.save()
  }
}

/** The names of the largest results, largest first: users look for the model, not for the logs next to it. */
export function countResults(entries: readonly Entry[]): Pick<Receipt, 'files' | 'bytes' | 'names'> {
  const files = entries
    .flatMap((one) => (one.kind === 'folder' ? [] : { path: one.path, size: isFile(one) ? one.size : 0 }))
    .sort((one, other) => other.size - one.size)
  const names = files.slice(0, LIMITS.placedNamesMax).map(({ path }) => path)
  return { files: files.length, bytes: files.reduce((sum, { size }) => sum + size, 0), names }
}

/** Ignores errors: some file systems have no modes, and an interrupted run may have moved the file already. */
function setMode(location: string, mode: number): void {
  tryOrUndefined(() => lstatSync(location).isSymbolicLink() || chmodSync(location, mode & 0o7777))
}

class Placement {
  private readonly request: PlaceResultsRequest
  private readonly moves: AtomicFileMover
  private readonly facts: HomeFacts
  private readonly mover: ResultMover
  /** Where each result lies, by its own path. */
  private readonly placed = new Map<string, Entry>([['', { kind: 'folder', path: '' }]])
  /** The results that have got their own names. */
  private readonly taken: Entry[] = []
  private readonly renamed: ReadonlyMap<string, string>
  private readonly notices = new Map<PathNotice, Set<string>>()
  private readonly beside = new Map<string, Conflict>()
  /** Files that this run has not synced: displaced ones, and those that stand in for an equal result. */
  private readonly unsynced: string[] = []
  /** The folders that were not uploaded, and in which a result has displaced a file. */
  private readonly trialFolders = new Set<string>()
  private readonly outside: OutsideList
  /** The folders that get results without being results themselves. */
  private readonly parents = new Set<string>()
  /** For the folders of results that lie beyond the listed paths: where they are in the user's folder. */
  private readonly substitutes = new Map<string, string | undefined>()
  private failure: { readonly path: string; readonly cause: unknown } | undefined

  constructor(request: PlaceResultsRequest, moves: AtomicFileMover) {
    this.request = request
    this.moves = moves
    this.facts = new HomeFacts(request)
    this.outside = request.outside ?? new OutsideList()
    this.renamed = findRenames(request.entries, request.sent.values())
    const { task = '0', node } = request.history?.source ?? {}
    this.mover = new ResultMover({ ...request, task, node, renamed: this.renamed }, this.facts, moves)
  }

  run(): Receipt {
    const { entries, folder, folderTimes = [], submittedMs = 0, topMode, staging } = this.request
    const deleted = this.request.deleted.filter((path) => this.outside.covers(path))
    const timesBefore = new Map(
      readFolderTimes(
        folder,
        folderTimes.map(([path]) => path),
        placeAtHome,
      ),
    )
    for (const [path, from] of this.renamed)
      tryOrUndefined(() => inheritProperties(this.facts.at(from), `${staging}/${path}`))
    const { journals = [], others = [] } = Object.groupBy(deleted, (path) =>
      isJournalOfResult(path, this.facts.results) ? 'journals' : 'others',
    )
    for (const path of others) this.attempt(path, () => this.delete(path))
    if (this.request.deletes) this.noteFoldersThatStayed(others)
    for (const entry of entries) this.attempt(entry.path, () => this.place(entry))
    for (const path of journals) this.attempt(path, () => this.delete(path))
    this.mover.end()
    orderChangeTimes(listFileTimes(this.taken), this.facts.at)
    for (const root of this.trialFolders) tryOrUndefined(() => this.noteLeftOver(root))
    if (topMode !== undefined) setMode(`${folder}/.`, toCopiedMode('folder', topMode))
    const times = folderTimes.flatMap(([path, ms]): FolderTimes => {
      const as = path === '' ? undefined : this.folderAt(path)
      return as === undefined ? [] : [[as, chooseFolderTime(ms, timesBefore.get(as) ?? 0, submittedMs)]]
    })
    setFolderTimes(folder, times, () => true, placeAtHome)
    const folders = [...this.placed.keys()].flatMap((path) => this.folderAt(path) ?? [])
    const changed = [...folders, ...this.parents, ...ancestorFoldersOf(others), ...this.unsynced]
    const { inside = [], outside = [] } = Object.groupBy(changed, (path) =>
      isOutsideEntry(path) ? 'outside' : 'inside',
    )
    this.request.barrier?.add(folder, inside)
    if (outside.length > 0)
      this.request.barrier?.add(
        '/',
        outside.map((path) => this.facts.at(path).slice(1)),
      )
    if (this.failure === undefined) return this.buildReceipt()
    const { path, cause } = this.failure
    const details = { path: posix.normalize(this.facts.at(path)), reason: describeFileError(cause) }
    throw new CodedError('files.not_placed', details, { cause })
  }

  private buildReceipt(): Receipt {
    // A folder that is back is named only if nothing else in it or around it is.
    const back = this.notices.get('recreated') ?? new Set<string>()
    const around = ancestorFoldersOf([...back].filter((path) => this.folderAt(path) === undefined))
    const isImplied = (path: string): boolean =>
      around.has(path) || (this.folderAt(path) !== undefined && back.has(parentOf(path)))
    this.notices.set('recreated', new Set([...back].filter((path) => !isImplied(path))))
    return {
      ...countResults([...this.placed.values()]),
      beside: [...this.beside.values()],
      ...listOutcomes((outcome) => this.notices.get(outcome) ?? []),
    }
  }

  private note(notice: PathNotice, path: string): void {
    this.notices.set(notice, (this.notices.get(notice) ?? new Set<string>()).add(path))
  }

  private record(path: string, { action, notices, saved }: Applied): void {
    for (const notice of notices)
      if (!isSavedOutcome(notice)) this.note(notice, path)
      else if (saved !== undefined) this.note(notice, saved)
    const root = notices.includes('displaced') && this.findUnsentFolder(path)
    if (root) this.trialFolders.add(root)
    if (saved === undefined ? action === 'equal' : !isAbsolute(saved)) this.unsynced.push(saved ?? path)
  }

  /** The outermost folder above `path` that the command did not get. */
  private findUnsentFolder(path: string): string | undefined {
    const folder = parentOf(path)
    if (folder === '' || this.request.sent.has(folder) || !this.outside.covers(folder)) return undefined
    return this.findUnsentFolder(folder) ?? folder
  }

  /** Nothing shows whether the command would have deleted the rest of a trial, so that stays. */
  private noteLeftOver(root: string): void {
    const saved = this.notices.get('displaced') ?? new Set<string>()
    const known = new Set([...Array.from(this.placed.values(), ({ path }) => path), ...saved])
    let count = 0
    const omits = (path: string): boolean => !known.has(`${root}/${path}`) && ++count > LIMITS.namedPathsMax
    for (const { kind, path } of walk(this.facts.at(root), omits))
      if (kind !== 'folder' && !known.has(`${root}/${path}`)) this.note('leftOver', `${root}/${path}`)
  }

  private folderAt(path: string): string | undefined {
    const placed = this.placed.get(path)
    return placed?.kind === 'folder' ? placed.path : undefined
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

  private place(entry: Entry): void {
    const { history, staging, deletes, displaces } = this.request
    const isUnlisted = !this.outside.accepts(entry)
    // Such a folder only holds other results, and keeps its mode and time.
    if (isUnlisted && entry.kind === 'folder') return
    const dir = isUnlisted ? this.makeSubstitute(parentOf(entry.path)) : this.makeParent(entry.path)
    // The entry's parent folder was refused, or could not be created.
    if (dir === undefined) return
    const [path, staged] = [posix.join(dir, nameOf(entry.path)), `${staging}/${entry.path}`]
    if (entry.kind === 'file' && entry.mode !== undefined) setMode(staged, entry.mode)
    if (entry.kind !== 'folder' && (deletes || displaces)) this.removeIfOnlyFolders(path)
    // A journal must lie next to its own version of the database, which may have got another name.
    const of =
      isFile(entry) && isJournalOfResult(entry.path, this.facts.results)
        ? findDatabaseOfJournal(entry.path)
        : undefined
    const wanted = (of && this.placed.get(of)?.path.concat(entry.path.slice(of.length))) || path
    const applied = this.withAcceptedName(wanted, (accepted) =>
      entry.kind === 'folder'
        ? this.placeFolder(entry, accepted)
        : this.mover.place({ path: accepted, entry, database: this.databaseOf(entry.path) }, staged),
    )
    this.record(path, applied)
    const { action, as, because = this.beside.get(of ?? '')?.because, notices } = applied
    if (action === 'skip') return
    this.placed.set(entry.path, { ...entry, path: as })
    if (action === 'save') return
    if (as === entry.path) history?.onPlaced(entry)
    if (as === entry.path) this.taken.push(entry)
    if (action === 'defer' && isFile(entry)) history?.onDeferred(entry, as)
    if (isUnlisted) return void this.beside.set(entry.path, { path: entry.path, as, because: 'unlisted' })
    // The user was told when the first result was deferred.
    if (as === path || (action === 'defer' && history?.deferred.has(path))) return
    this.beside.set(entry.path, {
      path,
      as,
      ...(because && { because }),
      ...(notices.includes('collision') && { isCollision: true }),
      ...(action === 'defer' && { isDeferred: true }),
    })
  }

  /** The folders above a listed path are no results, and are only made if they are missing. */
  private makeParent(path: string): string | undefined {
    const parent = parentOf(path)
    if (!isOutsideEntry(parent) || this.outside.findRoot(parent) !== undefined) return this.folderAt(parent)
    this.moves.makeFolder(this.facts.at(parent))
    this.parents.add(parent)
    return parent
  }

  /** Makes `outside.from-task-ID/a/b` in the user's folder for `/a/b`. Like any conflict copy, it is not uploaded. */
  private makeSubstitute(folder: string): string | undefined {
    if (this.substitutes.has(folder)) return this.substitutes.get(folder)
    const isTop = !folder.includes('/')
    const dir = isTop ? '' : this.makeSubstitute(parentOf(folder))
    if (dir === undefined) return undefined
    const task = this.request.history?.source.task
    const name = isTop
      ? conflictName('outside', task ? `task-${Number(task) || 0}` : this.request.label, 1)
      : nameOf(folder)
    const path = posix.join(dir, name)
    const applied = this.placeFolder({ kind: 'folder', path }, path)
    this.record(path, applied)
    const as = applied.action === 'skip' ? undefined : applied.as
    if (as !== undefined) this.parents.add(as)
    this.substitutes.set(folder, as)
    return as
  }

  private databaseOf(path: string): Versions['database'] {
    if (!isJournalOfResult(path, this.facts.results)) return undefined
    const database = findDatabaseOfJournal(path) ?? ''
    return this.placed.get(database)?.path === database ? 'replaced' : 'kept'
  }

  private withAcceptedName(path: string, place: (path: string) => Applied): Applied {
    try {
      return place(path)
    } catch (thrown) {
      const { dir, base } = posix.parse(path)
      if (!REFUSED_NAME.includes(systemErrorCode(thrown)) || toPortableFileName(base) === base) throw thrown
      return place(posix.join(dir, toPortableFileName(base)))
    }
  }

  private placeFolder(entry: Entry & { kind: 'folder' }, path: string): Applied {
    const { facts } = this
    const staged = `${this.request.staging}/${entry.path}`
    const judged = facts.judge({ path, entry }, staged)
    if (judged.action === 'skip') return { ...judged, as: path }
    let as = path
    for (let count = judged.action === 'beside' ? 1 : 0; judged.action !== 'equal'; count++) {
      as = count === 0 ? path : this.mover.besideName(path, count)
      if (facts.stat(as) === undefined) this.makeFolder(as, entry.isPrivate ? 0o700 : 0o777)
      if (facts.mayEnter(as)) break
    }
    // Without a mode of its own, the staged folder has the one that the umask gives.
    if (judged.here?.isDirectory() ? facts.hasChangedFolderMode(entry) : entry.mode !== undefined)
      tryOrUndefined(() => setMode(facts.at(as), entry.mode ?? lstatSync(staged).mode))
    return { ...judged, as }
  }

  private makeFolder(path: string, mode: number): void {
    try {
      this.moves.makeFolder(this.facts.at(path), mode)
      // The earlier time tells this folder from one that the user has just made.
      const earlier = new Date(Date.now() - BACKDATED_MS)
      tryOrUndefined(() => utimesSync(this.facts.at(path), earlier, earlier))
    } catch (thrown) {
      // A file with this name was created concurrently.
      if (systemErrorCode(thrown) !== 'EEXIST') throw thrown
    }
  }

  private delete(path: string): void {
    const { sent, history } = this.request
    // A path that is neither uploaded nor downloaded may be any text from the other machine.
    if (!sent.has(path) && !history?.placed.has(path)) return
    const applied = this.mover.delete({ path, entry: undefined, database: this.databaseOf(path) })
    this.record(path, applied)
    if (applied.action === 'skip') return
    this.removeEmpty(sent.get(path)?.kind === 'folder' ? path : posix.dirname(path))
    history?.onDeleted(path)
  }

  /** A deleted folder stays if it has files that were not uploaded, such as a repository. Deeper ones come first. */
  private noteFoldersThatStayed(deleted: readonly string[]): void {
    const implied = ancestorFoldersOf(this.notices.get('stayed') ?? [])
    for (const path of deleted) {
      if (!this.request.sent.has(path) || implied.has(path) || this.facts.results.has(path)) continue
      if (tryOrUndefined(() => this.facts.stat(path))?.isDirectory() !== true) continue
      this.note('stayed', path)
      for (const folder of ancestorFoldersOf([path])) implied.add(folder)
    }
  }

  /** Removes an emptied folder that the command has replaced with a file. */
  private removeIfOnlyFolders(path: string): void {
    if (this.request.sent.get(path)?.kind !== 'folder' || this.facts.stat(path)?.isDirectory() !== true)
      return
    const inside = walk(this.facts.at(path))
    if (inside.some(({ kind }) => kind !== 'folder')) return
    for (const one of inside.reverse()) rmdirSync(this.facts.at(`${path}/${one.path}`))
    rmdirSync(this.facts.at(path))
  }

  private removeEmpty(path: string): void {
    const { facts } = this
    if (
      path === '.' ||
      !this.outside.covers(path) ||
      facts.results.get(path)?.kind === 'folder' ||
      facts.stat(path)?.isDirectory() !== true
    )
      return
    if (readdirSync(facts.at(path)).length > 0 || facts.open.bound.has(path)) return
    rmdirSync(facts.at(path))
    this.removeEmpty(posix.dirname(path))
  }
}
