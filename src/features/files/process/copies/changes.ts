/** Finds the files that a command created, changed or deleted in its folder copy on the worker. */

import {
  chmodSync,
  constants,
  copyFileSync,
  type Dirent,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  unlinkSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import {
  ancestorFoldersOf,
  type Entry,
  escapeNonUtf8Name,
  type FileStamps,
  hasSpecialBits,
  haveSameStamps,
  isDisposableCacheName,
  isMachineSpecificFolder,
  isMachineSpecificName,
  isReadOnly,
  isRepositoryName,
  listHardLinks,
  modeOf,
  nameOf,
  parentOf,
  REPLACED_DATA_FOLDER,
  toCopiedMode,
  WAL_SUFFIX,
} from '../../core/index.ts'
import {
  makeLink,
  makeWritable,
  setOwnMtime,
  statIfExists,
  staysInsideFolder,
  systemErrorCode,
  unlessMissing,
} from '../disk.ts'
import { type FolderTimes, readFolderTimes } from '../folder-times.ts'
import type { PathLeftOnWorker } from '../tree-manifests.ts'
import {
  fileEntry,
  folderEntry,
  linkEntry,
  privateIfClosedToOthers,
  toPortableLinkTarget,
  walk,
  withPrivacy,
} from '../walk.ts'
import type { PartialScanScope } from './copy-index.ts'

/** The state of the folder copy when the command started, against which changes are detected. */
export interface CopyBaseline {
  /** The files and links that were transferred into the copy. */
  readonly placed: ReadonlyMap<string, FileStamps>
  readonly folders?: readonly string[]
  /** The paths of `--keep`. */
  readonly keep?: readonly string[] | undefined
  /** Paths that earlier commands left in the copy. A file below them is a result only if this command changed it. */
  readonly kept?: readonly string[]
  /** The folders of data sets, which are not scanned, and the new paths in them that are results. */
  readonly datasets?: readonly string[]
  readonly addedToDatasets?: readonly string[]
  /** Whether a file is a hard link to one of a data set. */
  readonly isShared?: (location: string) => boolean
  /** Whether a result may be read-only just because it was copied from a data set. */
  readonly needsWritePermission?: (path: string) => boolean
  readonly beganMs?: number | undefined
  /** A power cut may have cut the inputs short, or lost their stamps. Only a file that was touched after `beganMs` is then a result. */
  readonly isUnsynced?: boolean
  /** Limits the scan to the paths that may have changed. If absent, the whole folder is scanned. */
  readonly focus?: PartialScanScope | undefined
  /** How many entries to check at most when testing whether the command wrote to a folder that is not downloaded. */
  readonly probesMax?: number
}

interface Changes {
  /** The changed entries and their ancestor folders, in walk order. */
  readonly entries: Entry[]
  /** The transferred files and links that were deleted or changed. */
  readonly gone: Set<string>
  /** The folders that were examined. */
  readonly entered: ReadonlySet<string>
  readonly stays: PathLeftOnWorker[]
}

interface Scope {
  /** Limits the scan to this subfolder or file. */
  readonly below?: string
  /** The command's processes have all exited, so the scan may safely fix permissions and invalid file names. */
  readonly hasEnded?: boolean
  /** A folder that may not be read is an error, and not one that a running command has closed for the moment. */
  readonly isStrict?: boolean
}

export function findCopyChanges(
  folder: string,
  before: CopyBaseline,
  { below, hasEnded = false, isStrict = hasEnded }: Scope,
): Changes {
  const scan = new Scan(folder, before, hasEnded, isStrict)
  if (below === undefined) scan.enter('', 'all')
  else if (staysInsideFolder(folder, below) && statIfExists(`${folder}/${below}`)?.isDirectory() === true)
    scan.enter(below, 'all')
  else if (staysInsideFolder(folder, below)) scan.takeLeaf(below, 'all')
  const isMeant = (path: string): boolean =>
    (below === undefined || path.startsWith(`${below}/`)) && !path.split('/').some(isRepositoryName)
  const gone = [...before.placed.keys()].filter((path) => !scan.unchanged.has(path) && isMeant(path))
  return { entries: scan.entries, gone: new Set(gone), stays: scan.stays, entered: scan.entered }
}

/** Which files in a folder can be results. `all`: any. `new`: not the untouched leftovers of earlier commands. `sent`: only uploaded ones. */
type Takes = 'all' | 'new' | 'sent'

class Scan {
  readonly entries: Entry[] = []
  readonly unchanged = new Set<string>()
  readonly entered = new Set<string>()
  readonly stays: PathLeftOnWorker[] = []
  /** SQLite databases whose write-ahead log has changed. They count as results, because the log is useless without them. */
  private readonly changedDatabases = new Set<string>()
  private readonly folder: string
  private readonly folders: ReadonlySet<string>
  private readonly keep: ReadonlySet<string>
  private readonly kept: ReadonlySet<string>
  private readonly beganMs: number
  private readonly hasEnded: boolean
  private readonly isStrict: boolean
  private readonly before: CopyBaseline
  private readonly roots: readonly string[]
  /** For each folder of a data set, the paths in it that lead to results. */
  private readonly inDatasets: ReadonlyMap<string, string[]>

  constructor(folder: string, before: CopyBaseline, hasEnded: boolean, isStrict: boolean) {
    const { placed, folders = [], keep, kept, beganMs = 0 } = before
    this.before = before
    this.folder = folder
    this.folders = new Set([...folders, ...ancestorFoldersOf(placed.keys())])
    this.keep = new Set(keep)
    this.kept = new Set(kept)
    this.beganMs = beganMs
    this.hasEnded = hasEnded
    this.isStrict = isStrict
    const { datasets = [], addedToDatasets: added = [] } = before
    const isInDataset = (path: string): boolean => datasets.some((name) => path.startsWith(`${name}/`))
    this.inDatasets = Map.groupBy(
      [...added, ...ancestorFoldersOf(added)].filter(isInDataset).sort(),
      parentOf,
    )
    this.roots = [folder, realpathSync.native(folder)]
  }

  /** Scans one folder recursively. @param found its entries, if the caller has already listed them. */
  enter(path: string, takes: Takes, found = this.namesIn(path)): void {
    this.entered.add(path)
    for (const { name } of found)
      if (name.endsWith(WAL_SUFFIX)) this.noteJournal(path === '' ? name : `${path}/${name}`)
    for (const one of found) {
      const inside = path === '' ? one.name : `${path}/${one.name}`
      const isSent = this.before.placed.has(inside) || this.folders.has(inside)
      const because = this.keep.has(inside) ? 'kept' : isMachineSpecificName(one.name) ? 'machine' : undefined
      if (isRepositoryName(one.name) && isSent) continue
      if (!isSent && takes === 'sent') this.recordNewInCache(inside)
      else if (this.inDatasets.has(inside)) this.takeFolderOfDataset(inside)
      else if (this.before.datasets?.includes(inside)) continue
      else if (!isSent && because !== undefined) this.recordIfWritten(inside, because)
      else if (Buffer.byteLength(inside) > LIMITS.resultPathBytesMax) this.recordIfWritten(path, 'too_deep')
      else if (one.isDirectory()) this.takeFolder(inside, this.takesIn(inside, takes), because)
      else this.takeLeaf(inside, this.takesIn(inside, takes))
    }
  }

  private noteJournal(path: string): void {
    const [before, now] = [this.before.placed.get(path), statIfExists(`${this.folder}/${path}`)]
    if (now?.isFile() && now.size > 0 && !(before && haveSameStamps(before, now)))
      this.changedDatabases.add(path.slice(0, -WAL_SUFFIX.length))
  }

  private takesIn(path: string, around: Takes): Takes {
    return around === 'all' && this.kept.has(path) ? 'new' : around
  }

  private takeFolder(path: string, takes: Takes, given: PathLeftOnWorker['because'] | undefined): void {
    const stats = statIfExists(`${this.folder}/${path}`)
    if (stats === undefined) return
    const found = this.namesIn(path)
    const because = given ?? (isMachineSpecificFolder(found.map(({ name }) => name)) ? 'machine' : undefined)
    const isSent = this.folders.has(path)
    if (because !== undefined) this.recordIfWritten(path, because)
    if (because !== undefined && !isSent) return
    const count = this.entries.push(privateIfClosedToOthers(folderEntry(stats, path), stats))
    this.enter(path, because === undefined ? takes : 'sent', found)
    const isNewAndEmpty = !isSent && found.length === 0 && (takes === 'all' || stats.ctimeMs >= this.beganMs)
    const isTouched = isSent && because === undefined && this.isTouched(path, stats, found)
    if (this.entries.length === count && !isNewAndEmpty && !isTouched) this.entries.pop()
    else if (this.hasEnded && isReadOnly(stats.mode)) this.stays.push({ path, because: 'mode' })
  }

  private takeFolderOfDataset(path: string): void {
    const isFolder = (inside: string): boolean =>
      statIfExists(`${this.folder}/${inside}`)?.isDirectory() === true
    const found = this.inDatasets
      .get(path)
      ?.map((one) => ({ name: nameOf(one), isDirectory: () => isFolder(one) }))
    const count = this.entries.push({ kind: 'folder', path })
    this.enter(path, 'all', found)
    if (this.entries.length === count) this.entries.pop()
  }

  /** Whether an ended command has changed the time or mode of a folder, other than by leaving a cache in it. */
  private isTouched(path: string, { ctimeMs, mtimeMs }: Stats, found: readonly { name: string }[]): boolean {
    if (!this.hasEnded || ctimeMs <= (this.before.beganMs ?? ctimeMs)) return false
    const isNewCache = (name: string): boolean =>
      (isMachineSpecificName(name) || this.keep.has(`${path}/${name}`)) &&
      (statIfExists(`${this.folder}/${path}/${name}`)?.ctimeMs ?? 0) >= ctimeMs
    return ctimeMs !== mtimeMs || !found.some(({ name }) => isNewCache(name))
  }

  takeLeaf(path: string, takes: Takes): void {
    const location = `${this.folder}/${path}`
    const [before, now] = [this.before.placed.get(path), statIfExists(location)]
    if (now === undefined) return
    const isInput = this.before.isUnsynced
      ? this.isFromBeforeCommand(now, before)
      : before !== undefined && haveSameStamps(before, now)
    if (isInput && !this.changedDatabases.has(path)) return void this.unchanged.add(path)
    if (before === undefined && takes === 'new' && now.ctimeMs < this.beganMs) return
    if (now.isFIFO()) this.stays.push({ path, because: 'pipe' })
    if (now.isFile() && this.hasEnded && (now.mode & 0o400) === 0) this.stays.push({ path, because: 'mode' })
    if (now.isFile())
      return void this.entries.push(privateIfClosedToOthers(fileEntry(now, path, Date.now()), now))
    const text = now.isSymbolicLink() ? unlessMissing(() => readlinkSync(location), ['EINVAL']) : undefined
    if (text === undefined) return
    const target = toPortableLinkTarget(path, text, this.roots)
    if (target === undefined) this.stays.push({ path, because: 'leads_out' })
    else this.entries.push(linkEntry(now, path, target))
  }

  /** The last input and the command's first write can share a tick of the kernel's clock. A cut never makes a file longer. */
  private isFromBeforeCommand({ ctimeMs, size }: Stats, before: FileStamps | undefined): boolean {
    if (ctimeMs !== this.beganMs) return ctimeMs < this.beganMs
    return before === undefined ? this.before.placed.size === 0 : size <= before.size
  }

  private recordIfWritten(path: string, because: PathLeftOnWorker['because']): void {
    if (isDisposableCacheName(nameOf(path)) || this.stays.at(-1)?.path === path) return
    if (this.isWritten(path)) this.stays.push({ path, because })
  }

  /** A user who uploads files of a cache expects its new ones too. */
  private recordNewInCache(path: string): void {
    const [cache] = /^(.*?\/)??\.cache(?=\/)/.exec(path) ?? []
    const isNamed = this.stays.some((one) => one.path === cache && one.because === 'sent_cache')
    if (cache && !isNamed && !PROJECT_TOOLS.validatedCaches.test(path) && this.isWritten(path))
      this.stays.push({ path: cache, because: 'sent_cache' })
  }

  /** Whether the command wrote at or below `root`. Checks a limited number of entries, breadth first. */
  private isWritten(root: string): boolean {
    const paths = [root]
    for (const path of paths) {
      const stats = tryOrUndefined(() => lstatSync(`${this.folder}/${path}`))
      if (stats !== undefined && stats.ctimeMs >= this.beganMs && !this.before.placed.has(path)) return true
      const probesLeft = (this.before.probesMax ?? LIMITS.keptFolderProbesMax) - paths.length
      if (stats?.isDirectory() === true && probesLeft > 0 && !isDisposableCacheName(nameOf(path)))
        paths.push(
          ...this.read(path)
            .slice(0, probesLeft)
            .map(({ name }) => `${path}/${name}`),
        )
    }
    return false
  }

  /** Lists a folder. A running command may delete or close it at any moment, and a cache may be too deep. */
  private read(path: string): Dirent[] {
    return (
      unlessMissing(
        () => readdirSync(`${this.folder}/${path}`, { withFileTypes: true }),
        ['EACCES', 'ENAMETOOLONG', 'ELOOP'],
      ) ?? []
    )
  }

  /** Lists a folder, sorted by UTF-16 code units. After the command ends, also renames non-UTF-8 names, which cannot be transferred. */
  private namesIn(path: string): Pick<Dirent, 'name' | 'isDirectory'>[] {
    const location = `${this.folder}/${path}/`
    // A command may leave read-only folders, out of which no file could be moved.
    if (this.hasEnded) makeWritable(location)
    const names = this.before.focus?.namesIn(path)
    // Another member of a shared copy may delete a file at any moment.
    if (names)
      return names.map((name) => ({
        name,
        isDirectory: () => statIfExists(location + name)?.isDirectory() === true,
      }))
    const read = (): Dirent[] =>
      this.isStrict ? readdirSync(location, { withFileTypes: true }) : this.read(path)
    let found = read()
    if (this.hasEnded && found.some(({ name }) => name.includes('\uFFFD'))) {
      for (const name of readdirSync(location, { encoding: 'buffer' })) {
        const text = escapeNonUtf8Name(name)
        if (!name.equals(Buffer.from(text)))
          renameSync(Buffer.concat([Buffer.from(location), name]), location + text)
      }
      found = read()
    }
    return found.sort((one, other) => (one.name < other.name ? -1 : 1))
  }
}

/** Lists the results in `folder` with properties that a download drops. */
export function listLostProperties(folder: string, entries: readonly Entry[]): PathLeftOnWorker[] {
  const hasLostMode = (path: string): boolean => hasSpecialBits(lstatSync(`${folder}/${path}`).mode)
  const links = listHardLinks(entries).map((path) => ({ path, because: 'hard_link' as const }))
  const modes = entries.filter(({ kind, path }) => kind === 'file' && hasLostMode(path))
  return [...links, ...modes.map(({ path }) => ({ path, because: 'mode' as const }))]
}

export function countEmptyFolders(entries: readonly Entry[]): number {
  return entries.filter(
    ({ kind, path }, at) => kind === 'folder' && parentOf(entries[at + 1]?.path ?? '') !== path,
  ).length
}

/**
 * Moves what a command has made or changed in its copy to another folder on the same disk. After an interruption, it can simply be called again.
 * @param placed the files and links that were there before the command, with the stamps that they had then.
 * @returns everything in `into`, and the files and then the folders that the command has deleted.
 */
export function collectResults(
  folder: string,
  placed: ReadonlyMap<string, FileStamps>,
  into: string,
  before: Omit<CopyBaseline, 'placed'> = {},
): { entries: Entry[]; deleted: string[]; stays: PathLeftOnWorker[]; folderTimes: FolderTimes } {
  const changes = findCopyChanges(folder, { ...before, placed }, { hasEnded: true })
  const { gone, stays, entered } = changes
  const folders = changes.entries.flatMap(({ kind, path }) => (kind === 'folder' ? path : []))
  // Moving the results out changes these times.
  const folderTimes = readFolderTimes(folder, new Set([...folders, ...ancestorFoldersOf(gone)]))
  mkdirSync(into, { recursive: true })
  for (const entry of changes.entries) {
    const [from, to] = [`${folder}/${entry.path}`, `${into}/${entry.path}`]
    try {
      if (entry.kind === 'file' && before.isShared?.(from)) takeSharedFile(from, to, `${into}.part`)
      else take(entry, from, to)
      if (entry.kind === 'file' && isReadOnly(modeOf(entry)) && before.needsWritePermission?.(entry.path))
        tryOrUndefined(() => chmodSync(to, lstatSync(to).mode | 0o200))
    } catch (thrown) {
      // Nothing can be moved out of a folder that root has made, as with `docker run -v`.
      if (systemErrorCode(thrown) !== 'EACCES' || entry.kind === 'folder') throw thrown
      if (entry.kind === 'file') copyAtomically(from, to, `${into}.part`)
      else if (statIfExists(to) === undefined) throw thrown
      if (stays[0]?.because !== 'foreign') stays.unshift({ path: parentOf(entry.path), because: 'foreign' })
    }
  }
  const isFolder = (path: string): boolean =>
    staysInsideFolder(folder, path) && statIfExists(`${folder}/${path}`)?.isDirectory() === true
  for (const path of (before.folders ?? []).toSorted().reverse())
    if (!entered.has(path) && !path.split('/').some(isRepositoryName) && !isFolder(path)) gone.add(path)
  // Add folders that still exist to the results. Otherwise the submitter would remove a folder along with its last deleted file.
  for (const path of [...ancestorFoldersOf(gone)].filter(isFolder))
    take(folderEntry(lstatSync(`${folder}/${path}`), path), `${folder}/${path}`, `${into}/${path}`)
  const uploaded = new Set([...placed.keys(), ...(before.folders ?? [])])
  const byUmask = lstatSync(into).mode
  const entries = walk(into).map((entry) => {
    if (entry.kind === 'link')
      return linkEntry(statIfExists(`${into}/${entry.path}`), entry.path, entry.target)
    return withPrivacy(into, uploaded.has(entry.path) ? entry : withoutDefaultMode(entry, byUmask))
  })
  for (const { kind, path } of entries) if (kind !== 'folder') gone.delete(path)
  for (const { path } of stays) gone.delete(path)
  return { entries, deleted: [...gone], stays, folderTimes }
}

/** Drops a mode that only the worker's umask has chosen, so that the submitter's applies. @param byUmask the mode of a new folder. */
function withoutDefaultMode(entry: Exclude<Entry, { kind: 'link' }>, byUmask: number): Entry {
  if (entry.mode === undefined) return entry
  const { mode, ...rest } = entry
  const asked = entry.kind === 'file' && !entry.isExecutable ? 0o666 : 0o7777
  return mode === toCopiedMode(entry.kind, byUmask & asked) ? rest : entry
}

/** Adds a file of the copy to the results, in the folder of replaced data. @returns false if it cannot, as on a full disk. */
export function sendReplacedFile(folder: string, path: string, into: string): boolean {
  const to = `${into}/${REPLACED_DATA_FOLDER}/${path}`
  const send = (): boolean => {
    mkdirSync(dirname(to), { recursive: true })
    copyAtomically(`${folder}/${path}`, to, `${into}.part`)
    chmodSync(to, lstatSync(to).mode | 0o600)
    return true
  }
  return Buffer.byteLength(path) <= LIMITS.resultPathBytesMax && tryOrUndefined(send) === true
}

export function copyAtomically(from: string, to: string, part: string): void {
  try {
    copyFileSync(from, part, constants.COPYFILE_FICLONE)
    setOwnMtime(part, lstatSync(from).mtimeMs)
    renameSync(part, to)
  } finally {
    rmSync(part, { force: true })
  }
}

/** A result is changed and moved back into a copy later, which must not reach the data set. It was writable at home. */
function takeSharedFile(from: string, to: string, part: string): void {
  copyAtomically(from, to, part)
  chmodSync(to, lstatSync(to).mode | 0o200)
  unlinkSync(from)
}

function take(entry: Entry, from: string, to: string): void {
  if (entry.kind === 'folder') {
    mkdirSync(to, { recursive: true })
    return chmodSync(to, modeOf(entry))
  }
  if (entry.kind === 'link') {
    rmSync(to, { force: true })
    makeLink(entry.target, to, entry.mtimeMs)
    return unlinkSync(from)
  }
  const { mode } = lstatSync(from)
  // The file must be readable for the download.
  if ((mode & 0o400) === 0) chmodSync(from, mode | 0o400)
  renameSync(from, to)
}
