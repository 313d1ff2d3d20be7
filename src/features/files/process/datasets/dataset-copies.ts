/**
 * Makes and checks the versions of data sets on a worker (ADR 0129). A version never changes once it is complete. The next one has hard
 * links to the files that are the same.
 *
 *   <version>/tree      the files, read-only
 *   <version>/partial   the record of a transfer that was interrupted
 *   <version>/placed    the record of the complete tree, which counts after a restart only if it is sealed
 */

import {
  chmodSync,
  constants,
  copyFileSync,
  lstatSync,
  mkdirSync,
  rmSync,
  type Stats,
  statfsSync,
  statSync,
} from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { CodedError, isSameDatasetState, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import {
  compareFolder,
  type FileEntry,
  type FileVersion,
  freeBytesForDownload,
  haveSameStamps,
  isSameVersion,
  pathsOf,
  readManifestColumns,
  type WantedFile,
} from '../../core/index.ts'
import { isSealed, syncDisk, WriteBarrier } from '../barrier.ts'
import { copyWithHoles } from '../copy-with-holes.ts'
import {
  decodeFileIfValid,
  makeWritable,
  readDiskSpace,
  setOwnMtime,
  statIfExists,
  withWorkingDirectory,
  writeViaRename,
} from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { requireDistinctNames } from '../transfer/disk-features.ts'
import { Greeting } from '../transfer/greeting.ts'
import { layOutFolder } from '../transfer/pull.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import { type FilesOperationContext, IncomingTreeTransfer } from '../transfer/transfer.ts'
import { TransferredTreeRecord } from '../transfer/tree-record.ts'
import { fileEntry, sizeOf, walk } from '../walk.ts'
import { tryLink } from './hard-links.ts'
import { type DatasetSummary, isStateListed, summarizeDataset } from './source.ts'
import { listChecksums, saveChecksums } from './written-files.ts'

type DatasetSyncRequest = {
  readonly from: TransferSource
  readonly old?: string | undefined
  /** The result of `check` for the `old` version. */
  readonly isIntact: boolean
  readonly oldState?: string | undefined
  readonly next: string
  /** Nothing is transferred if the sender has another state than this. */
  readonly wanted?: string | undefined
  /** Nothing is transferred either if it has one of these, which other machines can send. */
  readonly elsewhere?: readonly string[] | undefined
  /** The source, if it is on this machine. Its files are cloned where the file system can do that. */
  readonly original?: string | undefined
}

type DatasetSyncResult = {
  readonly outcome: 'same' | 'new' | 'no_room' | 'declined'
  /** The sender's time at its listing. */
  readonly listedUnixMs: number
  /** Absent if the old one still holds. */
  readonly summary?: DatasetSummary | undefined
  readonly lacksBytes?: number | undefined
  /** The files of the old version that the new one does not share. */
  readonly outdatedBytes?: number | undefined
}

const CLONE = constants.COPYFILE_FICLONE_FORCE
const READ_ONLY_FOLDER = 0o555
/** The folder itself has no entry in the record, so it gets a fixed time, which any new name in it changes. */
const TOP_STAMPS = { size: 0, mtimeMs: Date.UTC(2020, 0) }
const WRITE_BITS = 0o222
/** The other transfers of this process go on after so many calls. */
const CALLS_PER_TURN = 5000
/** File systems round the times that they are given. */
const SAME_MTIME_MS = 1

/** A new hard link changes the change time, and a command that has the right to write has to change one of these. */
const isAsPlaced = ({ size, mtimeMs }: FileVersion, now: Stats | undefined): boolean =>
  now?.mtimeMs === mtimeMs && (now.size === size || now.isDirectory()) && (now.mode & WRITE_BITS) === 0

export class DatasetCopies {
  /** The records that await their seal. */
  private readonly unsealed = new Set<string>()

  /** Whether a version is complete, and no command has changed it. */
  async check(version: string): Promise<boolean> {
    const [placed, tree] = [this.read(join(version, 'placed')), join(version, 'tree')]
    if (!placed || !this.trusts(join(version, 'placed')) || !isAsPlaced(TOP_STAMPS, statIfExists(tree)))
      return false
    const { kinds, texts } = readManifestColumns(placed.manifest)
    let [index, text] = [0, 0]
    const checkSome = (): boolean => {
      for (const end = Math.min(kinds.length, index + CALLS_PER_TURN); index < end; index++) {
        // A link cannot change without its folder.
        if (kinds[index] === 'link') text += 2
        else if (!isAsPlaced(placed.localAt(index), statIfExists(texts[text++] ?? ''))) return false
      }
      return true
    }
    for (; index < kinds.length; await setImmediate())
      if (!withWorkingDirectory(tree, checkSome)) return false
    return true
  }

  /** Fills the version `next`, unless `old` is like the source. The same request continues after an interruption. */
  async sync(request: DatasetSyncRequest, running: FilesOperationContext): Promise<DatasetSyncResult> {
    const { from, next, isIntact } = request
    const old = request.old === undefined ? undefined : this.read(join(request.old, 'placed'))
    // The checksums for a shorter list would take a third of the time of each check.
    using transfer = await IncomingTreeTransfer.open(from, running, new Greeting(old, {}, null))
    const { placed: told, nowMs: listedUnixMs } = transfer.told
    if (isIntact && told === old && old.isSettled()) return { outcome: 'same', listedUnixMs }

    const placed = told === old ? TransferredTreeRecord.of(told.hash, told.manifest) : told
    const { entries } = placed
    const listed = summarizeDataset(entries)
    const isUnwanted =
      request.wanted === undefined
        ? request.elsewhere?.includes(listed.state) && !(isIntact && listed.state === request.oldState)
        : !isSameDatasetState(listed.state, request.wanted)
    if (isUnwanted) return { outcome: 'declined', summary: listed, listedUnixMs }
    const [tree, oldTree, partial] = [join(next, 'tree'), `${request.old}/tree`, join(next, 'partial')]
    mkdirSync(tree, { recursive: true })
    makeWritable(tree)
    const found = walk(tree, undefined, undefined, undefined, LIMITS.datasetEntriesMax)
    const begun = this.read(partial)
    const changes = compareFolder(entries, found, (path) => begun?.find(path))
    const { linked, wanted } = splitByOldVersion(changes.files, old, oldTree)
    const [first] = wanted
    const clones =
      request.original !== undefined && first && canClone(`${request.original}/${first.entry.path}`, next)
    const lacksBytes = countLackingBytes(next, changes.folders.length, clones ? [] : wanted)
    if (lacksBytes > 0) {
      const outdatedBytes = sizeOf(old?.entries ?? []).bytes - sizeOf(linked.map(({ entry }) => entry)).bytes
      return { outcome: 'no_room', lacksBytes, outdatedBytes, summary: listed, listedUnixMs }
    }

    for (const { kind, path } of found) if (kind === 'folder') makeWritable(`${tree}/${path}`)
    for (const { entry, present } of changes.files) if (present) reopenPartialFile(`${tree}/${entry.path}`)
    requireDistinctNames(tree, entries)
    layOutFolder(tree, changes, entries)
    for (const { index, present } of changes.unchanged) placed.set(index, present, true)
    const missing: WantedFile[] = []
    for (const [count, file] of wanted.entries()) {
      // Only the transfer can tell that a file with the same stamps has the content of its old version.
      const mayBeSame = file.basis !== undefined && file.present && isSameVersion(file.present, file.entry)
      const cloned = clones && !mayBeSame && cloneFile(`${request.original}`, tree, file)
      if (cloned) placed.set(file.index, cloned, transfer.isSettled(file))
      else missing.push(file)
      if (clones && count % CALLS_PER_TURN === 0) await setImmediate(undefined, { signal: running.signal })
    }
    const checksums = new Map<string, number>()
    const { asBasis } = await transfer
      .receive(missing, { folder: tree, placed, modes: 'read-only', checksums })
      .catch(async (thrown: unknown) => {
        // Without the record, the next try reads everything that has arrived.
        await tryOrUndefined(() => this.save(next, 'partial', placed))?.catch(() => undefined)
        throw thrown
      })

    const same = [...linked, ...asBasis]
    const isAlike =
      isIntact &&
      old !== undefined &&
      same.length === changes.files.length + changes.unchanged.length &&
      haveSameLayout(old, placed)
    const hasOldState = (): boolean =>
      (isStateListed(entries) ? listed : summarizeDataset(entries, oldTree)).state === request.oldState
    const isSame = isAlike && hasOldState()
    const version = isSame ? `${request.old}` : next
    for (const [count, file] of same.entries()) {
      const { path } = file.entry
      if (!isSame) await linkOrCopy(`${oldTree}/${path}`, `${tree}/${path}`, file)
      placed.set(file.index, lstatSync(`${version}/tree/${path}`), transfer.isSettled(file))
      if (count % CALLS_PER_TURN === 0) await setImmediate(undefined, { signal: running.signal })
    }
    for (const [index, entry] of entries.entries()) {
      const { kind, path } = entry
      // Another worker sends the listing from which it has copied, so its clock says nothing about the age of a file then.
      if (entry.kind === 'file' && entry.isFresh) placed.set(index, placed.localAt(index), false)
      if (kind === 'folder') chmodSync(`${version}/tree/${path}`, READ_ONLY_FOLDER)
      if (kind !== 'file') placed.set(index, lstatSync(`${version}/tree/${path}`), true)
    }
    chmodSync(`${version}/tree`, READ_ONLY_FOLDER)
    setOwnMtime(`${version}/tree`, TOP_STAMPS.mtimeMs)
    // The command need not wait for the disk: after a power cut, a record without its seal proves nothing.
    this.save(version, 'placed', placed).catch(() => undefined)
    rmSync(partial, { force: true })
    // Where files can be cloned, no command gets a hard link.
    if (!isSame && !canClone(join(next, 'placed'), next)) {
      const ofOld = linked.length > 0 ? listChecksums(`${request.old}`) : undefined
      for (const { entry } of linked) {
        const sum = ofOld?.get(entry.path)
        if (sum !== undefined) checksums.set(entry.path, sum)
      }
      await saveChecksums(next, checksums)
    }
    const summary = isStateListed(entries) ? listed : summarizeDataset(entries, `${version}/tree`)
    return { outcome: isSame ? 'same' : 'new', summary, listedUnixMs }
  }

  private trusts(record: string): boolean {
    return this.unsealed.has(record) || isSealed(statIfExists(record))
  }

  private read(record: string): TransferredTreeRecord | undefined {
    const placed = decodeFileIfValid(record, TransferredTreeRecord.decode)
    return this.trusts(record) ? placed : tryOrUndefined(() => placed?.distrust())
  }

  /** Writes a record at once. @returns when its files are on disk, and it is sealed. */
  private save(version: string, name: string, placed: TransferredTreeRecord): Promise<void> {
    const record = join(version, name)
    writeViaRename(record, placed.encode())
    this.unsealed.add(record)
    const seal = async (): Promise<void> => {
      const barrier = new WriteBarrier()
      if (placed.entries.length <= LIMITS.singleSyncsMax || !(await syncDisk(version)))
        barrier.add(join(version, 'tree'), pathsOf(placed.entries))
      await barrier.seal(record).sync()
    }
    return seal().finally(() => this.unsealed.delete(record))
  }
}

/** A version as another worker gets it. It has the listing of its source, so that the receiver's next comparison with the source is cheap. */
export function buildVersionTree(version: string): ServedTree {
  const placed = decodeFileIfValid(join(version, 'placed'), TransferredTreeRecord.decode)
  if (placed === undefined) throw new CodedError('files.changed', { path: version })
  const { entries, manifest, hash } = placed
  const folder = join(version, 'tree')
  const locate = ({ path }: FileEntry): FileEntry => {
    const [before, now] = [placed.find(path), statIfExists(`${folder}/${path}`)]
    if (!before || !now || !isAsPlaced(before.local, now)) throw new CodedError('files.changed', { path })
    return fileEntry(now, path, 0)
  }
  return new ServedTree({ folder, entries, manifest, hash, locate })
}

function canClone(file: string, next: string): boolean {
  const probe = join(next, 'clone')
  const isCloned = tryOrUndefined(() => copyFileSync(file, probe, CLONE) ?? true)
  rmSync(probe, { force: true })
  return isCloned === true
}

/** @returns `undefined` if the file has to be transferred, as from another disk. */
function cloneFile(original: string, tree: string, { entry, present, basis }: WantedFile): Stats | undefined {
  if (present !== undefined && basis === undefined) return undefined
  const [from, to] = [`${original}/${entry.path}`, `${tree}/${entry.path}`]
  const cloned = tryOrUndefined(() => {
    copyFileSync(from, to, CLONE)
    if (!haveSameStamps(statSync(from), entry)) return undefined
    setOwnMtime(to, Math.min(entry.mtimeMs, Date.now()))
    chmodSync(to, entry.isExecutable ? 0o555 : 0o444)
    return lstatSync(to)
  })
  if (cloned === undefined) rmSync(to, { force: true })
  return cloned
}

/** @returns the files that the old version has, and the others, with their old content as a basis. */
function splitByOldVersion(
  files: readonly WantedFile[],
  old: TransferredTreeRecord | undefined,
  oldTree: string,
): Record<'linked' | 'wanted', WantedFile[]> {
  const [linked, wanted]: [WantedFile[], WantedFile[]] = [[], []]
  for (const file of files) {
    const { entry, present } = file
    const before = old?.find(entry.path)
    const basis = `${oldTree}/${entry.path}`
    const now = before && statIfExists(basis)
    const isUsable = before && now?.isFile() && (now.mode & 0o777) === (entry.isExecutable ? 0o555 : 0o444)
    if (!isUsable || now === undefined) wanted.push(file)
    else if (
      before.isSettled &&
      !entry.isFresh &&
      haveSameStamps(before.source, entry) &&
      isAsPlaced(before.local, now)
    )
      linked.push(file)
    else wanted.push(present ? file : { ...file, present: fileEntry(now, entry.path, 0), basis })
  }
  return { linked, wanted }
}

/** Whether two trees have the same files, folders and links, whatever is in the files. */
function haveSameLayout(one: TransferredTreeRecord, other: TransferredTreeRecord): boolean {
  return (
    one.entries.length === other.entries.length &&
    one.entries.every((entry, index) => {
      const { kind, path, target }: { kind?: string; path?: string; target?: string } =
        other.entries[index] ?? {}
      return entry.kind === kind && entry.path === path && (entry.kind !== 'link' || entry.target === target)
    })
  )
}

/** Counts whole blocks, because a million small files take far more than their size. */
function countLackingBytes(folder: string, folders: number, files: readonly WantedFile[]): number {
  const { bsize, files: inodes, ffree } = statfsSync(folder)
  const blocksOf = (file: FileEntry | undefined): number => Math.ceil((file?.size ?? 0) / bsize)
  let [blocks, newInodes] = [folders, folders]
  for (const { entry, present, basis } of files) {
    const begun = basis === undefined ? present : undefined
    blocks += blocksOf(entry) - blocksOf(begun)
    if (begun === undefined) newInodes++
  }
  // btrfs reports no inodes.
  const lackingInodes = inodes > 0 ? newInodes - ffree : 0
  return Math.ceil(
    Math.max(blocks * bsize - freeBytesForDownload(readDiskSpace(folder)), lackingInodes * bsize),
  )
}

/** A transfer continues only a file that it may write. One with a second link belongs to another version too. */
function reopenPartialFile(location: string): void {
  const { nlink, mode } = lstatSync(location)
  if (nlink === 1) chmodSync(location, mode | 0o600)
}

/** A file whose time differs from the source's is copied, because all links share one time. */
async function linkOrCopy(from: string, to: string, { entry, present, basis }: WantedFile): Promise<void> {
  if (present !== undefined && basis === undefined) rmSync(to)
  const hasOtherTime =
    basis !== undefined && Math.abs(statSync(from).mtimeMs - entry.mtimeMs) >= SAME_MTIME_MS
  if (!hasOtherTime && tryLink(from, to)) return
  await copyWithHoles(from, to, entry.size)
  setOwnMtime(to, Math.min(entry.mtimeMs, Date.now()))
  chmodSync(to, entry.isExecutable ? 0o555 : 0o444)
}
