/** Updates a worker's folder copy to match the user's folder, preserving machine-specific and `--keep` paths. */

import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  type Stats,
} from 'node:fs'
import {
  CodedError,
  formatFirstFew,
  formatSize,
  LIMITS,
  MiB,
  type Notice,
  notice,
} from '../../../../base/index.ts'
import { replaceFileSync } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  compareFolder,
  type Entry,
  type FileEntry,
  type FileStamps,
  type FolderChanges,
  folderModeAt,
  haveSameStamps,
  indexByPath,
  isFile,
  isMachineSpecificFolder,
  isMachineSpecificName,
  isRepositoryName,
  modeOf,
  nameOf,
  parentOf,
  readManifestColumns,
  toCopiedMode,
  type WantedFile,
} from '../../core/index.ts'
import {
  readNonEmptyText,
  removeTree,
  statIfExists,
  staysInsideFolder,
  withWorkingDirectory,
} from '../disk.ts'
import { setFolderTimes } from '../folder-times.ts'
import type { TransferSource } from '../protocol.ts'
import type { MtimeChooser } from '../transfer/file-writer.ts'
import { Greeting } from '../transfer/greeting.ts'
import { applyChanges } from '../transfer/pull.ts'
import { type FilesOperationContext, IncomingTreeTransfer } from '../transfer/transfer.ts'
import type { TransferredTreeRecord } from '../transfer/tree-record.ts'
import type { GitBlob, GitState } from '../transfer/wire.ts'
import { fileEntry, type OmitPredicate, sizeOf, type TreeSize, walk } from '../walk.ts'
import type { FolderCopyIndex, PartialScanScope } from './copy-index.ts'
import { hasReusableFile, saveFileForReuse } from './file-preloader.ts'
import type { FolderCopy } from './folder-copies.ts'
import { readRestoredResults } from './restored-results.ts'

/** `bytes` counts only the data that was transferred. */
export interface SyncedCopy extends TreeSize {
  /** The absolute path of the copy. */
  readonly folder: string
  readonly git?: GitState | undefined
  /** When it was filled for its commands, by the clock of its file system. */
  readonly beganUnixMs?: number | undefined
  /** All copies of the folder, the paths that stay in them, and those of its own paths that its results name. */
  readonly copies?: readonly string[] | undefined
  readonly keep?: readonly string[] | undefined
  readonly remembered?: readonly string[] | undefined
  /** Warnings for the user about how the worker's copy differs from the submitted folder. */
  readonly notices?: readonly string[] | undefined
}

const NAMED_MAX = 3
/** The gap that keeps two modification times distinct. `futimes` has microsecond precision. */
const MTIME_STEP_MS = 0.002

/** The paths that an update of the folder copy preserves, although they are not part of the upload. */
interface Kept {
  /** The paths of `--keep` for the current command. */
  readonly keep: readonly string[]
  /** The paths that earlier commands have left in the copy. */
  readonly kept: readonly string[]
}

export function readKeptPaths({ stateFile }: FolderCopy): Kept {
  const [keep = '', kept = ''] = readNonEmptyText(stateFile('kept'))?.split('\0\0') ?? []
  return { keep: keep.split('\0').filter(Boolean), kept: kept.split('\0').filter(Boolean) }
}

export function writeKeptPaths({ stateFile }: FolderCopy, { keep, kept }: Kept): void {
  const text = `${keep.join('\0')}\0\0${[...new Set(kept)].join('\0')}`
  if (text !== (readNonEmptyText(stateFile('kept')) ?? '\0\0')) replaceFileSync(stateFile('kept'), text)
}

/** Moves a prefetched file to `to`. @returns its `stat` values there, or `undefined` if there is none. */
export type PrefetchedFileTaker = (entry: FileEntry, to: string, mtimeMs: number) => Stats | undefined

export interface Filling {
  readonly copy: FolderCopy
  readonly record: FolderCopyIndex
  readonly from: TransferSource
  readonly greeting: Greeting
  readonly findContent: (entry: FileEntry) => Uint8Array | undefined
  /** Whether the command is an array member. If so, the copy is watched for changes, since more members may reuse it. */
  readonly isMember: boolean
  /** Moves needed files from this worker's stored results back into the copy, so that they need not be uploaded. */
  readonly fetch: (wanted: TransferredTreeRecord) => void
  readonly takePrefetched: PrefetchedFileTaker | undefined
  readonly preload: (files: readonly WantedFile[]) => Promise<readonly WantedFile[]>
  /** Called when the copy has the files of a server that git knows. */
  readonly onBlobs?: (blobs: readonly GitBlob[]) => void
}

/**
 * @param revision when resuming an attempt: the folder revision from which that attempt started.
 * @param except the change times of the files that the worker remembers.
 */
export function greetForCopy(
  { state: { filledMs } }: FolderCopy,
  record: FolderCopyIndex,
  revision: string | undefined,
  except: number[],
): Greeting {
  const { paths } = record.focus() ?? {}
  // Files that were fresh at the last upload are compared once more.
  const withinMs = filledMs && Date.now() - filledMs + 2 * LIMITS.folderFreshMs
  const changes = paths && record.hash ? { since: record.hash, paths } : undefined
  return new Greeting(record.whole, { revision, changes, attach: { withinMs, except } })
}

export async function syncFolderCopy(filling: Filling, running: FilesOperationContext): Promise<SyncedCopy> {
  const { copy, record } = filling
  const { folder, stateFile } = copy
  using transfer = await IncomingTreeTransfer.open(filling.from, running, filling.greeting)
  const {
    placed,
    deleted,
    about: { keep = [], git, blobs, newer = [], isPartial = false, topMode = 0o755 } = {},
  } = transfer.told
  const updater = new CopyUpdater(copy, keep)
  // Transferring a few small files is faster than searching for them locally.
  const searches = !isPartial || sizeOf(placed.entries).bytes >= MiB
  const focus = isPartial ? record.focus([...placed.entries.map(({ path }) => path), ...deleted]) : undefined
  if (isPartial && focus === undefined) throw new CodedError('net.files_interrupted')
  if (searches) filling.fetch(placed)
  let moved = { files: 0, bytes: 0 }
  const isSame =
    placed === record.whole && !updater.hasChangedRules && isAsPlaced(folder, placed, updater.roots)
  if (!isSame) {
    const changes = updater.compare(placed, record, focus)
    if (!isPartial) rmSync(stateFile('changes'), { force: true })
    removeBytecode(folder, changes, record)
    const mtimeOf = mtimesFor(copy, changes)
    const moveIn = (file: WantedFile): boolean => {
      const { entry, index } = file
      const stats = filling.takePrefetched?.(
        entry,
        `${folder}/${entry.path}`,
        mtimeOf?.(file, true) ?? entry.mtimeMs,
      )
      if (stats !== undefined) placed.set(index, stats, transfer.isSettled(file))
      return stats !== undefined
    }
    const { bytes } = await applyChanges(transfer, changes, {
      folder,
      placed,
      record: isPartial ? undefined : copy.record,
      barrier: record.barrier,
      moveAway: updater.moveAway,
      modes: 'copied',
      ordersChangeTimes: true,
      findContent: filling.findContent,
      mtimeOf,
      ...(searches && { preload: (files) => filling.preload(files.filter((file) => !moveIn(file))) }),
    })
    for (const entry of placed.entries) if (entry.kind === 'folder') setMode(folder, entry)
    moved = { files: changes.files.length, bytes }
    if (isPartial) record.add(placed, deleted)
    else record.reset(placed)
  }
  const isFolder = (path: string): boolean => path === '' || record.list([path]).folders.length > 0
  setMode(folder, { kind: 'folder', path: '.', mode: toCopiedMode('folder', topMode) })
  setFolderTimes(folder, transfer.told.about?.folderTimes ?? [], isFolder)
  if (filling.isMember) record.watchFrom(placed.entries)
  else record.unwatch()
  rmSync(stateFile('returned'), { force: true })
  const missing = isSame ? [] : record.missing()
  const files =
    missing[0] &&
    `${formatSize(sizeOf(missing).bytes)} of earlier results (${formatFirstFew(missing.map(({ path }) => path))})`
  const lacking = notice('files.results_missing', {
    reader: 'the worker',
    files,
    advice: '`--with` uploads them',
  })
  const notices = [...updater.notices, ...notice('files.not_in_snapshot', { paths: newer }), ...lacking].map(
    ({ text }) => text,
  )
  if (blobs) filling.onBlobs?.(blobs)
  return { folder, ...moved, ...(git && { git }), ...(notices.length > 0 && { notices }) }
}

/** @returns the `stat` values afterwards. */
export function setMode(folder: string, entry: Exclude<Entry, { kind: 'link' }>): Stats {
  const location = `${folder}/${entry.path}`
  const stats = lstatSync(location)
  if (stats.isSymbolicLink() || (stats.mode & 0o7777) === modeOf(entry)) return stats
  chmodSync(location, modeOf(entry))
  return lstatSync(location)
}

/** Deletes `__pycache__` next to updated `.py` files. Python checks only size and whole-second mtime, so it can miss a quick branch switch. */
export function removeBytecode(folder: string, { files }: FolderChanges, record: FolderCopyIndex): void {
  const caches = files.flatMap(({ entry: { path } }) =>
    path.endsWith('.py') ? path.replace(/[^/]*$/, '__pycache__') : [],
  )
  for (const path of new Set(caches))
    if (staysInsideFolder(folder, path) && record.list([path]).folders.length === 0)
      removeTree(`${folder}/${path}`)
}

class CopyUpdater {
  readonly notices: Notice[] = []
  /** The top paths of the subtrees to preserve in the copy, although they are not part of the upload. */
  readonly roots: Set<string>
  readonly hasChangedRules: boolean
  private readonly copy: FolderCopy
  private readonly keep: readonly string[]

  constructor(copy: FolderCopy, keep: readonly string[]) {
    this.copy = copy
    this.keep = keep
    const before = readKeptPaths(copy)
    const earlier = [...before.keep, ...before.kept].filter((path) => this.at(path) !== undefined)
    this.roots = new Set([...keep, ...earlier])
    this.hasChangedRules = `${before.keep}` !== `${keep}`
    this.save()
  }

  compare(
    placed: TransferredTreeRecord,
    old: FolderCopyIndex,
    focus: PartialScanScope | undefined,
  ): FolderChanges {
    const { copy } = this
    const before = old.list(focus?.paths)
    const returned = readRestoredResults(copy)
    const isTrusted = old.barrier.trusts(copy.record) || !existsSync(copy.record)
    const known = (path: string) => (isTrusted ? returned.get(path) : undefined) ?? old.find(path)
    const wanted = indexByPath(placed.entries)
    const isKept = (path: string): boolean =>
      path !== '' && (this.keep.includes(path) || isKept(parentOf(path)))
    // Paths that were uploaded before but not this time must be deleted, such as the `.git` of another commit.
    const earlier = [...before.folders, ...before.placed.keys(), ...returned.keys()].filter(
      (path) => !isKept(path),
    )
    const sent = new Set([...wanted.keys(), ...earlier, ...ancestorFoldersOf(earlier)])
    const found = walk(copy.folder, this.omits(sent), undefined, focus?.namesIn)
    const own = this.roots.size === 0 ? found : this.withoutKept(found, wanted, before.placed, returned)
    const changes = compareFolder(placed.entries, own, known)
    const files = changes.files.filter(
      ({ entry, present }) => !entry.isOptional || present !== undefined || hasReusableFile(copy, entry),
    )
    // Clear the recorded `stat` values of the changed files: they are left over from an earlier command.
    for (const { index } of changes.files) placed.unset(index)
    const remove = changes.remove.filter(
      (entry) => !isFile(entry) || !saveFileForReuse(copy, copy.folder, entry),
    )
    // A result that was moved back into the copy has got the umask of the submitter there.
    const unchanged = changes.unchanged.map((one) => {
      const entry = placed.entries[one.index]
      if (!isFile(entry) || modeOf(entry) === modeOf(one.present)) return one
      return { ...one, present: fileEntry(setMode(copy.folder, entry), entry.path, 0) }
    })
    return { ...changes, files, remove, unchanged }
  }

  /** Builds a scan filter that skips machine-specific and kept paths, but not uploaded paths inside them. */
  private omits(sent: ReadonlySet<string>): OmitPredicate {
    const staying = new Set<string>()
    const repositories = new Set<string>()
    return (path, inside) => {
      const name = nameOf(path)
      if (repositories.has(parentOf(path)) || (isRepositoryName(name) && sent.has(path))) {
        repositories.add(path)
        return false
      }
      const stays =
        isMachineSpecificName(name) ||
        this.roots.has(path) ||
        staying.has(parentOf(path)) ||
        (inside !== undefined && isMachineSpecificFolder(inside))
      if (stays && inside !== undefined) staying.add(path)
      return stays && !sent.has(path)
    }
  }

  /** Filters out the files that were made on this worker under kept paths. If an upload needs the same path, the worker's file is renamed. */
  private withoutKept(
    found: readonly Entry[],
    wanted: ReadonlyMap<string, Entry>,
    stamps: ReadonlyMap<string, FileStamps>,
    returned: ReturnType<typeof readRestoredResults>,
  ): Entry[] {
    const isBelowRoot = (path: string): boolean =>
      path !== '' && (this.roots.has(path) || isBelowRoot(parentOf(path)))
    return found.filter(({ kind, path }) => {
      if (kind === 'folder' || !isBelowRoot(path)) return true
      const [before, now] = [returned.get(path)?.local ?? stamps.get(path), this.at(path)]
      if (before !== undefined && now !== undefined && haveSameStamps(before, now)) return true
      // An earlier upload has left this very version.
      const entry = wanted.get(path)
      if (isFile(entry) && entry.size === now?.size && Math.abs(entry.mtimeMs - now.mtimeMs) < 1) return true
      if (entry !== undefined) this.moveAway(path)
      return false
    })
  }

  readonly moveAway = (path: string): void => {
    const { folder } = this.copy
    const names = readdirSync(`${folder}/${parentOf(path)}`)
    let count = 1
    while (names.includes(`${nameOf(path)}.kept-${count}`)) count++
    const as = `${path}.kept-${count}`
    if (!this.roots.has(parentOf(path))) this.roots.add(as)
    this.save()
    renameSync(`${folder}/${path}`, `${folder}/${as}`)
    if (this.notices.length < NAMED_MAX) this.notices.push(...notice('files.moved_on_worker', { path, as }))
  }

  private save(): void {
    writeKeptPaths(this.copy, {
      keep: this.keep,
      kept: [...this.roots].filter((path) => !this.keep.includes(path)),
    })
  }

  private at(path: string): ReturnType<typeof statIfExists> {
    return statIfExists(`${this.copy.folder}/${path}`)
  }
}

/**
 * Chooses mtimes so that build tools notice updated files. A file edited while the previous command was still building would look older
 * than the build output, so it gets that command's end time. The order of the mtimes is preserved.
 */
export function mtimesFor(
  { state: { endedMs } }: FolderCopy,
  { files }: FolderChanges,
): MtimeChooser | undefined {
  if (endedMs === undefined) return undefined
  const older = files.filter(({ entry, present }) => present !== undefined && entry.mtimeMs <= endedMs)
  const ranks = new Map(
    older.sort((a, b) => a.entry.mtimeMs - b.entry.mtimeMs).map((file, at) => [file, at + 1]),
  )
  return (file, hasChanged) => {
    const { entry, present } = file
    const rank = ranks.get(file)
    if (!hasChanged) return Math.max(entry.mtimeMs, present?.mtimeMs ?? 0)
    return rank === undefined ? entry.mtimeMs : endedMs + rank * MTIME_STEP_MS
  }
}

/**
 * Whether a folder is unchanged since the last transfer. A fast path for repeated commands, which builds no entry list.
 * @param kept extra paths to ignore, like machine-specific ones.
 */
function isAsPlaced(folder: string, placed: TransferredTreeRecord, kept: ReadonlySet<string>): boolean {
  const columns = readManifestColumns(placed.manifest)
  const { kinds, texts } = columns
  let [index, text] = [0, 0]

  const isSame = (path: string, stats: Stats): boolean => {
    const at = index++
    text += 1
    switch (kinds[at]) {
      case 'file':
        return stats.isFile() && placed.isUnchanged(at, stats)
      case 'folder':
        return (
          stats.isDirectory() &&
          toCopiedMode('folder', stats.mode) === folderModeAt(columns, at) &&
          isContentSame(`${path}/`)
        )
      default:
        return stats.isSymbolicLink() && readlinkSync(path) === texts[text++]
    }
  }

  const isContentSame = (prefix: string): boolean => {
    for (const name of readdirSync(`./${prefix}`).sort()) {
      const path = prefix + name
      const stats = lstatSync(path, { throwIfNoEntry: false })
      if (stats === undefined) return false
      if (path === texts[text] ? isSame(path, stats) : isOfMachine(name, path, stats)) continue
      return false
    }
    return true
  }

  const isOfMachine = (name: string, path: string, stats: Stats): boolean =>
    !path.startsWith('.git/') &&
    (isMachineSpecificName(name) ||
      kept.has(path) ||
      (stats.isDirectory() && isMachineSpecificFolder(readdirSync(path))))

  return withWorkingDirectory(folder, () => isContentSame('')) && index === kinds.length
}
