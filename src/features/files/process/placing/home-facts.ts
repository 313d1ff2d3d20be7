/** Reads the facts about a path of the user's folder that `reconcile` asks for. It changes nothing. */

import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, type Stats } from 'node:fs'
import {
  type ContentRelation,
  type Decision,
  type Entry,
  type HomePolicy,
  hasChangedMode,
  haveSameStamps,
  indexByPath,
  isConfigOrGitFileName,
  isFile,
  isIgnored,
  isReadOnly,
  JOURNAL_SUFFIXES,
  listOnlyTouchedFolders,
  listRewritten,
  maySameVersion,
  modeOf,
  nameOf,
  type OutsideList,
  parentOf,
  placeAtHome,
  reconcile,
  type Versions,
  WAL_SUFFIX,
  type Writer,
} from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { OpenFiles } from '../open-files.ts'
import { localStampsOf } from '../store/placed-results.ts'
import { hasModes, type TreeMetadata } from '../transfer/wire.ts'
import { DestinationGuard } from './destination-guard.ts'
import type { FolderHistory } from './folder-history.ts'
import {
  compareFileContents,
  isDatabase,
  isUnchangedSinceUpload,
  mergeFiles,
  type SentEntry,
} from './versions.ts'

export interface ResultAtHome extends Pick<TreeMetadata, 'folderTimes' | 'isByRoot' | 'unseen'> {
  readonly folder: string
  /** The paths outside of `folder` that results may be written to. */
  readonly outside?: OutsideList | undefined
  readonly entries: readonly Entry[]
  /** The version of each path that the command started with. */
  readonly sent: ReadonlyMap<string, SentEntry>
  /** The task has `--delete`. */
  readonly deletes: boolean
  /** What the result displaces leaves the tree. */
  readonly displaces?: boolean | undefined
  /** The Unix time of the submission, in ms. Without it, no file that the command has not seen gives up its name. */
  readonly submittedMs?: number | undefined
  /** When the download was complete. */
  readonly stagedMs?: number | undefined
  /** Without it, every local file is the user's. */
  readonly history?: FolderHistory | undefined
}

/** One path of a result. */
export interface Change {
  /** The destination, which differs from the entry's own path below a folder that has got another name. */
  readonly path: string
  /** Absent for a deletion. */
  readonly entry: Entry | undefined
  readonly database?: Versions['database']
}

/** A decision, with the local file that it was made about. `merged` is the content for the action `merge`. */
export interface Judgement extends Decision {
  readonly here: Stats | undefined
  readonly merged: Buffer | undefined
}

/** Folders such as `run0` or `version_3`. Commands that each take the next free number take the same one in their copies. */
const NUMBERED = /(^|\/)[^\d/]*\d+$/

export class HomeFacts {
  readonly open: OpenFiles
  readonly results: ReadonlyMap<string, Entry>
  private readonly request: ResultAtHome
  private readonly guard: DestinationGuard
  private readonly roots: readonly string[]
  private readonly onlyTouched: ReadonlySet<string>
  private readonly unseen: ReadonlySet<string>
  private readonly isRewritten: ReturnType<typeof listRewritten>
  private listed: { readonly folder: string; readonly names: ReadonlySet<string> } | undefined

  constructor(request: ResultAtHome) {
    const { folder, entries, sent, history } = request
    this.request = request
    this.open = new OpenFiles(folder)
    this.results = indexByPath(entries)
    this.roots = [folder, realpathSync(folder)]
    this.onlyTouched = listOnlyTouchedFolders(entries, sent)
    this.unseen = new Set(request.unseen)
    // A part of a result says nothing about what its folder will hold.
    this.isRewritten = listRewritten(request.displaces && history?.source.kind === 'final' ? entries : [])
    const isResult = (path: string): boolean =>
      localStampsOf(history?.placed.get(path))?.ino === this.stat(path)?.ino
    this.guard = new DestinationGuard({ folder, sent, isResult, outside: request.outside })
  }

  readonly at = (path: string): string => placeAtHome(this.request.folder, path)
  readonly stat = (path: string): Stats | undefined => statIfExists(this.at(path))

  /**
   * @param result where the downloaded file is.
   * @param moved where the local file is, if the two have been exchanged. The decision then says whether that may stand.
   * @param mayMerge whether the downloaded file can be rewritten.
   */
  judge(
    { path, entry, database }: Change,
    result: string,
    { moved, mayMerge = false }: { moved?: string; mayMerge?: boolean } = {},
  ): Judgement {
    const { sent, history, deletes, displaces = false } = this.request
    const [local, base, isInPlace] = [moved ?? this.at(path), sent.get(path), moved === undefined]
    const here = statIfExists(local)
    const placed = history?.placed.get(path)
    // On mergerfs, a move changes the inode. The size and time still show an edit.
    if (here && !isInPlace) here.ino = localStampsOf(placed)?.ino ?? here.ino
    const writer = this.writerOf(path, here)
    const mayAppend =
      history?.source.growsInPlace === true &&
      (placed?.early !== undefined || (history.source.isLive === true && isFile(base)))
    // The base has a hash only if it is small.
    const findBase = (): string | undefined =>
      isFile(base) && base.sha256 === undefined ? history?.findStored(base) : undefined
    const hasContentOf = (stored: string | undefined): boolean =>
      stored !== undefined &&
      here?.size === lstatSync(stored).size &&
      compareFileContents(local, stored) === 'same'
    let relation: ContentRelation | undefined
    let use: ReturnType<HomePolicy['use']> | undefined
    let merged: Buffer | undefined
    const merge: Versions['merge'] = () => {
      if (!mayMerge || !isFile(entry) || !isFile(base) || !here?.isFile() || here.size < base.size)
        return undefined
      const [stagedBytes, isRepeated] = [lstatSync(result).size, history?.source.mayOverlap === true]
      // The user may have copied some of these lines, and an interrupted download may have merged them.
      merged = mergeFiles(local, result, base, isRepeated || writer === 'user' || stagedBytes > entry.size)
      const dropsLines = !isRepeated && (merged?.length ?? 0) < here.size + entry.size - base.size
      const reorders = merged?.length === stagedBytes && !merged.equals(readFileSync(result))
      return merged && { addsLines: merged.length > stagedBytes || reorders, dropsLines }
    }
    const decision = reconcile(
      {
        base: base?.kind,
        local: here && kindOf(here),
        result: entry?.kind,
        database,
        isLocalAsBase: () =>
          isUnchangedSinceUpload(local, path, base, { roots: this.roots, isMoved: !isInPlace }) ||
          hasContentOf(findBase()),
        relation: () => (relation ??= compareFileContents(local, result)),
        merge,
        isDatabase: () => isDatabase(local) || isDatabase(result),
        hasUnseenJournal: () => isInPlace && JOURNAL_SUFFIXES.some((end) => this.isUnseenJournal(path + end)),
      },
      {
        target: 'home',
        writer,
        isForbidden: !this.guard.accepts(entry, path),
        isConfig: isConfigOrGitFileName(nameOf(path)),
        deletes,
        displaces,
        isInRewrittenFolder: this.isRewritten(path, here?.isDirectory() === true),
        isIgnored: isIgnored(base),
        isOlder: isFile(entry) && entry.ctimeMs < (placed?.origin?.ctimeMs ?? 0),
        interrupted: history?.findInterrupted(path, writer),
        wasEdited: () => history?.wasEditedSinceSubmission(path) === true,
        resemblesBase: () =>
          isFile(base) &&
          base.sha256 === undefined &&
          here?.isFile() === true &&
          maySameVersion(base, here) &&
          findBase() === undefined,
        // After a restart, the worker may have lost the file.
        isMirrored: placed?.early === 'mirrored' && placed.attempt === history?.source.attempts?.last,
        // A crash may have interrupted an append.
        mayHaveGrown:
          (isFile(base) && here !== undefined && here.size >= base.size) ||
          (mayAppend && placed?.early !== undefined),
        mayAppend: mayAppend && isInPlace && here?.nlink === 1,
        isLive: history?.source.isLive === true,
        isProtected:
          isInPlace && (this.isProtected(path, here) || (!entry && this.isInProtectedFolder(path))),
        isOnlyTouched: this.onlyTouched.has(entry?.path ?? path),
        mayCountTwice: isFile(entry)
          ? entry.size > 0 && !(placed?.origin && haveSameStamps(placed.origin, entry))
          : entry?.kind === 'folder' && NUMBERED.test(path),
        use: () => (use ??= isInPlace && here?.isFile() ? this.open.useOf(local) : 'none'),
        steers: () => isInPlace && this.guard.steers(result, path),
        isLeftOut: () =>
          (isFile(entry) ? here?.isFile() : entry?.kind === 'link' && here?.isSymbolicLink()) === true &&
          this.isLeftOut(path, isInPlace ? here : undefined),
        mayDefer: () =>
          isFile(entry) &&
          entry.path === path &&
          !this.results.has(path + WAL_SUFFIX) &&
          !this.stat(path + WAL_SUFFIX)?.size &&
          history?.mayDefer(entry) === true,
        mayEnter: () => !this.wasRenewedAfterResults(path) && this.mayEnter(path),
      },
    )
    return { ...decision, here, merged }
  }

  /** Names the command that has written a result here, as in the name of a conflict copy. */
  labelOf(path: string): string | undefined {
    const placed = this.request.history?.placed.get(path)
    return placed && `${placed.node || 'task'}-${placed.task}`
  }

  /** Whether the local file is the unedited result of a concurrent command. */
  isOfOtherCommand(path: string): boolean {
    const writer = this.writerOf(path, this.stat(path))
    return writer === 'other' || writer === 'later'
  }

  mayEnter(path: string): boolean {
    return this.guard.enters(path)
  }

  /** The mode of the version that the command knows, if its worker has set modes. A later `chmod` here is not part of it. */
  seenModeOf(path: string, here: Stats | undefined): number | undefined {
    if (!hasModes(this.request)) return undefined
    const [base, writer] = [this.request.sent.get(path), this.writerOf(path, here)]
    const fetched =
      writer === 'own' || writer === 'lost_attempt'
        ? localStampsOf(this.request.history?.placed.get(path))
        : undefined
    if (here && fetched && haveSameStamps(fetched, here)) return here.mode & 0o777
    return isFile(base) ? modeOf(base) : here && fetched && (here.mode & 0o777) | 0o200
  }

  hasChangedFolderMode(entry: Entry): boolean {
    return hasModes(this.request) && hasChangedMode(entry, this.request.sent.get(entry.path))
  }

  private writerOf(path: string, here: Stats | undefined): Writer {
    const writer = this.request.history?.writerOf(path, here, this.request.sent.get(path)) ?? 'user'
    // A large result that the worker lacked is not the work of a command that ran at the same time.
    return this.unseen.has(path) && (writer === 'other' || writer === 'later') ? 'user' : writer
  }

  private isProtected(path: string, here: Stats | undefined): boolean {
    if (here?.isFile() !== true || !isReadOnly(here.mode)) return false
    const hadSameRights = !this.request.isByRoot || process.getuid?.() === 0
    return !hadSameRights || !isReadOnly(this.seenModeOf(path, here) ?? 0o200)
  }

  /** The write protection of a folder is not uploaded, so the command could delete what it could not here. */
  private isInProtectedFolder(path: string): boolean {
    const folder = this.stat(parentOf(path))
    return folder !== undefined && isReadOnly(folder.mode)
  }

  /** @param here absent if the file was moved, which has changed its `ctimeMs`. */
  private isLeftOut(path: string, here: Stats | undefined): boolean {
    const { submittedMs } = this.request
    if (!submittedMs || this.guard.isBehindLink(path)) return false
    if (here === undefined) return true
    if (Math.floor(here.ctimeMs) > submittedMs) return false
    // On a disk that ignores case, the file may have been uploaded under another spelling.
    const folder = parentOf(path)
    if (this.listed?.folder !== folder) this.listed = { folder, names: new Set(readdirSync(this.at(folder))) }
    return this.listed.names.has(nameOf(path))
  }

  private isUnseenJournal(journal: string): boolean {
    const stats = existsSync(this.at(journal)) ? this.stat(journal) : undefined
    if (stats?.isFile() !== true || stats.size === 0) return false
    if (['own', 'lost_attempt', 'seen'].includes(this.writerOf(journal, stats))) return false
    return !isUnchangedSinceUpload(this.at(journal), journal, this.request.sent.get(journal), {
      roots: this.roots,
    })
  }

  /**
   * Whether the user has replaced a folder with an empty one after the results in it were made, as `mv out old; mkdir out` does.
   * Had the command run here, they would not be in the new folder, where the next command uses or overwrites them.
   */
  private wasRenewedAfterResults(path: string): boolean {
    const here = this.stat(path)
    if (here?.isDirectory() !== true || here.mtimeMs !== here.birthtimeMs) return false
    // An interrupted placement of these results has made it.
    if (here.birthtimeMs >= (this.request.stagedMs ?? Number.POSITIVE_INFINITY)) return false
    if (readdirSync(this.at(path)).length > 0) return false
    const inside = this.request.entries.filter(isFile).filter((one) => one.path.startsWith(`${path}/`))
    return inside.length > 0 && inside.every(({ ctimeMs }) => ctimeMs > 0 && ctimeMs < here.birthtimeMs)
  }
}

const kindOf = (stats: Stats): Versions['local'] =>
  stats.isFile() ? 'file' : stats.isDirectory() ? 'folder' : stats.isSymbolicLink() ? 'link' : 'special'
