/** The receiving side of `populi cp`. */

import {
  accessSync,
  chmodSync,
  constants,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  type Stats,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { CodedError, notice, toWarnings, tryOrUndefined } from '../../../../base/index.ts'
import { makeFolderSync } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  compareFolder,
  type Entry,
  type FileEntry,
  isSameVersion,
  isUnchanged,
  parentOf,
  type WantedFile,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { listFileTimes, orderChangeTimes, withFolderTimes } from '../change-times.ts'
import { readNonEmptyText, statIfExists, wrapWriteErrors } from '../disk.ts'
import { OpenFiles } from '../open-files.ts'
import type { TransferSource } from '../protocol.ts'
import { fileEntry, sizeOf, type TreeSize, walk } from '../walk.ts'
import { hashedName } from './blocks.ts'
import { chooseFileMode } from './file-writer.ts'
import { Greeting } from './greeting.ts'
import { applyChanges } from './pull.ts'
import { DownloadStagingArea } from './staging.ts'
import { type FilesOperationContext, IncomingTreeTransfer, type SourceTreeInfo } from './transfer.ts'
import { TransferredTreeRecord } from './tree-record.ts'
import { malformedTransferError } from './wire.ts'

export interface CopyRequest {
  readonly from: TransferSource
  readonly to: string
  /** Identifies the source machine and path, to recognise an earlier copy of the same source. */
  readonly source?: string | undefined
  /** If the target folder exists, it must be an earlier copy of the source. */
  readonly mustRenew?: boolean | undefined
}

/** The changed files and their bytes, excluding bytes that the target already had. */
export interface CopySummary extends TreeSize, ReturnType<typeof toWarnings> {
  readonly unchanged?: number | undefined
  readonly skipped?: string[] | undefined
}

interface CopyOrder extends CopyRequest {
  /** Where to save the list of copied files, which lets the next copy skip unchanged files without reading them. */
  readonly records?: string
  readonly makesParents?: boolean
  readonly merge?: Partial<CopyMergeHooks>
}

/** Hooks for copying into a target that has local changes. */
interface CopyMergeHooks {
  begin(entries: readonly Entry[], about: SourceTreeInfo['about']): void
  /** Called just before an entry is moved into the target. @param isSame whether the existing file already has the same content. */
  beforePut(entry: Entry, isSame: boolean): void
}

/** Where `populi cp` saves its `records` of a target. @param root the `files` subfolder of the node's data directory. */
export const locateCopyRecords = (root: string, target: string): string =>
  join(root, 'copies', hashedName(target))

export const readCopiedEntries = (root: string, target: string): readonly Entry[] =>
  TransferredTreeRecord.read(join(locateCopyRecords(root, target), 'placed'))?.entries ?? []

/**
 * Copies a file or folder to a user's path, transferring only the differences. Files are staged beside that path, so a partial file is
 * never visible. Other files in an existing folder are kept.
 * @returns a summary, and the changed files.
 */
export async function copyTree(
  order: CopyOrder,
  running: FilesOperationContext,
): Promise<{ copied: CopySummary; changed: FileEntry[]; told: SourceTreeInfo }> {
  const { from, to, records, source = '' } = order
  const old = records === undefined ? undefined : TransferredTreeRecord.read(join(records, 'placed'))
  using transfer = await IncomingTreeTransfer.open(from, running, new Greeting(old))
  const { told } = transfer
  if (told.isFile && (told.placed.entries.length !== 1 || told.placed.entries[0]?.kind !== 'file'))
    throw malformedTransferError('a single file is a tree')
  if (order.mustRenew === true && !told.isFile) requireEarlierCopy(order, told.placed.entries)
  if (order.makesParents === true) makeFolderSync(dirname(to))
  order.merge?.begin?.(told.placed.entries, told.about)
  const copy = new Copy(transfer, order, old)
  const { changed, bytes } = await copy.run()
  if (records !== undefined && (told.placed !== old || copy.hasWritten)) {
    mkdirSync(records, { recursive: true })
    writeFileSync(join(records, 'source'), source)
    told.placed.write(join(records, 'placed'), copy.barrier.add(records, ['source']))
  }
  await copy.barrier.sync()
  const unchanged = sizeOf(told.placed.entries).files - changed.length
  const { skipped = [], followed, ofGroup } = told.about ?? {}
  const changedPaths = changed.map(({ path }) => path)
  const touched = new Set([...changedPaths, ...ancestorFoldersOf(changedPaths)])
  const ifChanged = (paths: readonly string[] = []): string[] => paths.filter((path) => touched.has(path))
  const notices = [
    ...notice('files.attributes_lost', {
      cause: 'links out of the folder were copied with their content',
      paths: ifChanged(followed),
    }),
    ...notice('files.attributes_lost', {
      cause: 'groups are not copied, so only the owner may use these paths',
      paths: ifChanged(ofGroup),
    }),
    ...notice('files.stale', { paths: copy.inUse }),
  ]
  const copied = {
    files: changed.length,
    bytes,
    ...(unchanged > 0 && { unchanged }),
    ...(skipped.length > 0 && { skipped }),
    ...toWarnings(notices),
  }
  return { copied, changed, told }
}

/**
 * Throws if the target is a non-empty folder that is not an earlier copy of the source, since `scp -r` would copy into it instead.
 * Without a record, a copy is recognised by its mtimes.
 */
function requireEarlierCopy({ to, records, source }: CopyOrder, entries: readonly Entry[]): void {
  if (statIfExists(to)?.isDirectory() !== true || readdirSync(to).length === 0) return
  const isCopied = (entry: Entry): boolean => {
    const here = entry.kind === 'file' ? statIfExists(`${to}/${entry.path}`) : undefined
    return entry.kind === 'file' && here !== undefined && isSameVersion(here, entry)
  }
  const hasOwnName = (): boolean =>
    statIfExists(join(to, basename(to))) !== undefined && !entries.some(({ path }) => path === basename(to))
  const earlier = records === undefined ? undefined : readNonEmptyText(join(records, 'source'))
  if (earlier === undefined ? !hasOwnName() && entries.some(isCopied) : earlier === source) return
  throw new CodedError('files.ambiguous_target', { path: to, parent: dirname(to) })
}

class Copy {
  hasWritten = false
  /** Has the changes of the target, which are left to sync after `run`. */
  readonly barrier = new WriteBarrier()
  /** The replaced files that a program has open. */
  readonly inUse: string[] = []
  private open: OpenFiles | undefined
  private readonly transfer: IncomingTreeTransfer
  private readonly to: string
  private readonly old: TransferredTreeRecord | undefined
  /** The transfer record, which this class fills with each file's `stat` values at the target. */
  private readonly placed: TransferredTreeRecord
  private readonly isNew: boolean
  /** The links that the last copy has made. */
  private copiedLinks: ReadonlySet<string> | undefined
  private readonly merge: CopyOrder['merge']

  constructor(transfer: IncomingTreeTransfer, { to, merge }: CopyOrder, old: Copy['old']) {
    this.merge = merge
    this.transfer = transfer
    this.to = to
    this.old = old
    this.placed = transfer.told.placed
    this.isNew = statIfExists(to) === undefined
  }

  async run(): Promise<{ changed: FileEntry[]; bytes: number }> {
    if (!this.isNew && !this.transfer.told.isFile) requireFolder(this.to)
    const differing = this.differing()
    if (differing.size === 0 && !this.isNew) return { changed: [], bytes: 0 }
    this.hasWritten = true
    const staging = new DownloadStagingArea(
      this.stagingParent(),
      `copy-${hashedName(basename(this.to)).slice(0, 16)}`,
    )
    const { basisBytes, asBasis } = await this.stage(staging, differing)
    await staging.sync()
    const same = new Set(Array.from(asBasis, ({ entry }) => entry.path))
    const entries = this.placed.entries.filter(({ path }) => differing.has(path))
    // Two empty files are identical, but the block comparison cannot detect that because they have no blocks.
    for (const entry of entries) {
      const here = differing.get(entry.path)
      if (entry.kind === 'file' && here?.isFile() === true && entry.size + here.size === 0)
        same.add(entry.path)
    }
    if (this.isNew && !this.transfer.told.isFile) {
      if (this.transfer.told.about?.isPrivate === true) chmodSync(staging.folder, 0o700)
      wrapWriteErrors(this.to, () => renameSync(staging.folder, this.to))
    } else
      for (const entry of entries) this.put(entry, staging, differing.get(entry.path), same.has(entry.path))
    const readOnly = new Set(this.transfer.told.about?.readOnly)
    // As with `cp`, only a new file takes the permissions of its source.
    for (const entry of entries)
      if (entry.kind === 'file' && readOnly.has(entry.path) && differing.get(entry.path) === undefined)
        chmodSync(this.at(entry), lstatSync(this.at(entry)).mode & 0o555)
    if (!this.transfer.told.isFile)
      orderChangeTimes(withFolderTimes(listFileTimes(entries)), (path) => `${this.to}/${path}`)
    for (const [index, entry] of this.placed.entries.entries())
      if (entry.kind === 'file' && differing.has(entry.path))
        this.placed.set(index, lstatSync(this.at(entry)), this.transfer.isSettled({ entry }))
    staging.remove()
    // A file that was found equal may come from a program that has not synced it.
    const unsynced = entries.map(({ kind, path }) =>
      kind === 'folder' || same.has(path) ? path : parentOf(path),
    )
    this.barrier.add(dirname(this.to)).add(this.to, unsynced)
    const changed = entries.filter((entry) => entry.kind === 'file').filter(({ path }) => !same.has(path))
    const sameBytes = sizeOf(entries).bytes - sizeOf(changed).bytes
    return { changed, bytes: sizeOf(changed).bytes - (basisBytes - sameBytes) }
  }

  /** Files are staged beside the target, unless they could not be moved from there, as into a home folder or a mount point. */
  private stagingParent(): string {
    const parent = dirname(this.to)
    if (this.isNew || this.transfer.told.isFile) return parent
    const isWritable = tryOrUndefined(() => accessSync(parent, constants.W_OK) ?? true)
    return isWritable && statSync(parent).dev === statSync(this.to).dev ? parent : this.to
  }

  /** Finds the paths where the target may differ from the source, each with the target's current `stat` result. */
  private differing(): Map<string, Stats | undefined> {
    const { placed, old } = this
    const found = new Map<string, Stats | undefined>()
    for (const [index, entry] of placed.entries.entries()) {
      const location = this.at(entry)
      const here = this.isNew ? undefined : statIfExists(location)
      if (entry.kind === 'file' && here?.isSymbolicLink() === true) this.requireCopiedLink(entry)
      if (entry.kind === 'folder' && here !== undefined) requireFolder(location, here)
      else if (
        entry.kind === 'link' &&
        here?.isSymbolicLink() === true &&
        readlinkSync(location) === entry.target
      )
        continue
      else if (entry.kind !== 'file' || here?.isFile() !== true) found.set(entry.path, here)
      else if (
        placed === old ? !placed.isUnchanged(index, here) : !isUnchanged(entry, here, old?.find(entry.path))
      )
        found.set(entry.path, here)
      else placed.set(index, here, true)
    }
    return found
  }

  /** `cp` writes through a link. That would let a command's link lead a copy anywhere, and replacing the link would leave its file old. */
  private requireCopiedLink(entry: Entry): void {
    this.copiedLinks ??= new Set(this.old?.entries.flatMap(({ kind, path }) => (kind === 'link' ? path : [])))
    if (this.merge !== undefined || this.copiedLinks.has(entry.path)) return
    const path = this.at(entry)
    throw new CodedError('files.target_is_link', { path, target: readlinkSync(path) })
  }

  private stage(
    { folder, record, barrier }: DownloadStagingArea,
    differing: ReadonlyMap<string, Stats | undefined>,
  ): ReturnType<typeof applyChanges> {
    const begun = TransferredTreeRecord.read(record)
    const placed = TransferredTreeRecord.of(this.placed.hash, this.placed.manifest)
    const all = compareFolder(placed.entries, walk(folder), (path) => begun?.find(path))
    const needed = ancestorFoldersOf(differing.keys())
    const withBasis = (file: WantedFile): WantedFile => {
      const here = differing.get(file.entry.path)
      if (file.present !== undefined || here?.isFile() !== true || (here.mode & 0o400) === 0) return file
      return { ...file, present: fileEntry(here, file.entry.path, 0), basis: this.at(file.entry) }
    }
    const changes = {
      ...all,
      folders: all.folders.filter(({ path }) => needed.has(path) || differing.has(path)),
      links: all.links.filter(({ path }) => differing.has(path)),
      files: all.files.filter(({ entry }) => differing.has(entry.path)).map(withBasis),
    }
    return applyChanges(this.transfer, changes, { folder, record, barrier, placed })
  }

  /** Moves one staged entry into the target. @param isSame the existing file has the same content, so only its mode and time are updated. */
  private put(entry: Entry, staging: DownloadStagingArea, here: Stats | undefined, isSame: boolean): void {
    const [staged, location] = [`${staging.folder}/${entry.path}`, this.at(entry)]
    wrapWriteErrors(location, () => {
      this.merge?.beforePut?.(entry, isSame)
      if (entry.kind === 'folder')
        return void mkdirSync(location, { recursive: true, mode: entry.isPrivate ? 0o700 : 0o777 })
      if (entry.kind === 'file' && here?.isFile() === true) {
        // As with `cp`, a script stays executable when it is overwritten.
        const isExecutable = entry.isExecutable || (this.merge === undefined && (here.mode & 0o100) !== 0)
        chmodSync(isSame ? location : staged, chooseFileMode({ ...entry, isExecutable }, here.mode))
        this.open ??= new OpenFiles(this.transfer.told.isFile ? dirname(this.to) : this.to)
        if (!isSame && this.open.useOf(location) !== 'none') this.inUse.push(location)
      }
      if (entry.kind === 'file' && isSame)
        utimesSync(location, new Date(), Math.min(entry.mtimeMs, Date.now()) / 1000)
      else renameSync(staged, location)
    })
  }

  private at({ path }: Entry): string {
    return this.transfer.told.isFile ? this.to : `${this.to}/${path}`
  }
}

/** Throws unless the path is a real directory. A symbolic link to one would let files be written anywhere. */
function requireFolder(path: string, found = lstatSync(path)): void {
  if (found.isDirectory()) return
  const reason = found.isSymbolicLink()
    ? `it is a symbolic link to ${readlinkSync(path)}, and a copy does not write through links`
    : 'there is something else with this name'
  throw new CodedError('files.unwritable', { path, reason })
}
