/**
 * Stores the snapshots and results of a submitter or keeper, and evicts their content when space is short.
 *
 *   sent/<task>/manifest     a snapshot; `ended` beside it says that no attempt needs its content any more
 *   newest/<hash>/manifest   the last scan of a folder; `stored` beside it says that none of its content was deleted since
 *   content/                 see `ContentStore`
 *   displaced/               see `DisplacedFiles`
 *   results.db               see `ResultLog`, `DownloadedResultIndex`, `DeferredResults`, `SubmissionLog` and `MadeFiles`
 *   kept-for/<id>/<name>     at a keeper, an empty folder that stands for one of another machine
 */

import { existsSync, mkdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { type ClockSpan, includesTask, isAtOrBelow, isOutsideEntry, LIMITS } from '../../../../base/index.ts'
import { KeyedSerialQueue, syncPathSync } from '../../../../os/index.ts'
import {
  decodeManifest,
  type Entry,
  type FileEntry,
  freeBytesForDownload,
  haveSameStamps,
  isFile,
  placeAtHome,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { endsInZeros } from '../damage.ts'
import { escapeIdAsFolderName, listFolderIfExists, readDiskSpace, statIfExists } from '../disk.ts'
import { hashedName } from '../transfer/blocks.ts'
import { type StoredFileTree, TreeManifestStore } from '../tree-manifests.ts'
import { fileEntry, sizeOf } from '../walk.ts'
import { ContentStore } from './content-store.ts'
import { Database } from './database.ts'
import { DeferredResults } from './deferred-results.ts'
import { DisplacedFiles } from './displaced-files.ts'
import { FolderMounts } from './folder-mounts.ts'
import { MadeFiles } from './made-files.ts'
import { DownloadedResultIndex, type PlacedResultsByPath, withWorkerFileStamps } from './placed-results.ts'
import { type LoggedResult, ResultLog } from './result-log.ts'
import { checkStamps } from './result-stamps.ts'
import { SubmissionLog } from './submissions.ts'

const COARSEST_FILE_TIME_MS = 2000

export type Snapshot = StoredFileTree & { readonly snapshot: NonNullable<StoredFileTree['snapshot']> }

export class FolderSnapshotStore {
  readonly root: string
  /** Has every write to the store. An operation syncs it through `begin` before it answers. */
  readonly barrier = new WriteBarrier()
  readonly database: Database
  readonly content: ContentStore
  readonly log: ResultLog
  readonly placed: DownloadedResultIndex
  readonly deferred: DeferredResults
  readonly submissions: SubmissionLog
  readonly made: MadeFiles
  readonly displaced: DisplacedFiles
  readonly sent: TreeManifestStore
  readonly newest: TreeManifestStore
  readonly mounts: FolderMounts
  /** A per-folder queue, so that results are never written to a folder while its snapshot is being taken. */
  readonly turns = new KeyedSerialQueue()
  /** Entries whose content is being stored. No manifest on disk refers to them yet, so this set protects them from eviction. */
  private readonly held = new Set<readonly Entry[]>()
  /** How many evictions have run. Caches compare this to detect that stored content may be gone. */
  evictions = 0
  private usedBytes: number | undefined

  /** @param root the `files` subfolder of the node's data directory. */
  constructor(root: string) {
    const database = new Database(join(root, 'results.db'), this.barrier)
    this.root = root
    this.database = database
    this.content = new ContentStore(join(root, 'content'), this.barrier)
    this.log = new ResultLog(database)
    this.placed = new DownloadedResultIndex(database)
    this.deferred = new DeferredResults(database, this.content)
    this.submissions = new SubmissionLog(database)
    this.made = new MadeFiles(database)
    this.displaced = new DisplacedFiles(join(root, 'displaced'), this.barrier)
    this.sent = new TreeManifestStore(join(root, 'sent'))
    this.newest = new TreeManifestStore(join(root, 'newest'))
    this.mounts = new FolderMounts(this.newest)
  }

  /** Begins an operation that writes to the store, and perhaps to a user's folder. @returns its sync. */
  begin(folder = this.root): () => Promise<void> {
    return this.barrier.begin(this.root, folder)
  }

  keptFolder(copy: string): string {
    return join(this.root, 'kept-for', escapeIdAsFolderName(copy))
  }

  isKept(folder: string): boolean {
    return isAtOrBelow(folder, join(this.root, 'kept-for'))
  }

  /** Where an entry lies on this machine. The outside paths of a kept folder are those of another one. */
  placeOf(folder: string, path: string): string {
    return isOutsideEntry(path) && this.isKept(folder) ? `${folder}/${path}` : placeAtHome(folder, path)
  }

  /** The outside paths that this machine has recorded for the first of these tasks that it knows. */
  findOutsidePaths(
    folder: string,
    tasks: readonly (string | undefined)[],
  ): Pick<Snapshot['snapshot'], 'outside' | 'outsideMounts'> {
    const ids = tasks.filter((id) => id !== undefined)
    const tree = ids.map((id) => this.sent.find(id)).find((one) => one?.folder === folder)
    return (
      tree?.snapshot ?? ids.map((id) => this.submissions.find(id)).find((one) => one?.folder === folder) ?? {}
    )
  }

  has(task: string): boolean {
    return this.sent.has(task)
  }

  keepSnapshot(task: string, tree: Omit<StoredFileTree, 'manifest'>, manifest?: Uint8Array): StoredFileTree {
    if (this.has(task)) return this.sent.replace(task, tree)
    this.barrier.add(this.root, [relative(this.root, this.sent.fileOf(task))])
    return this.sent.keep(task, tree, manifest)
  }

  keepNewest(tree: Omit<StoredFileTree, 'manifest'>, manifest?: Uint8Array): StoredFileTree {
    const id = hashedName(tree.folder)
    const kept = this.newest.keep(id, tree, manifest)
    this.barrier.add(this.root, ['newest']).seal(this.newest.fileOf(id))
    return kept
  }

  /** Whether the content of a folder's last scan was synced. */
  isNewestTrusted(folder: string): boolean {
    return this.barrier.trusts(this.newest.fileOf(hashedName(folder)))
  }

  /** @throws CodedError `files.forgotten` */
  snapshotOf(task: string): Snapshot {
    return this.sent.get(task) as Snapshot
  }

  /** Loads a snapshot and postpones its expiry: one that no task uses is deleted by its folder's mtime. @throws CodedError `files.forgotten` */
  renew(id: string): Snapshot {
    const tree = this.snapshotOf(id)
    utimesSync(this.sent.folderOf(id), new Date(), new Date())
    return tree
  }

  end(task: string): void {
    if (this.has(task)) writeFileSync(join(this.sent.folderOf(task), 'ended'), '')
  }

  hasEndedBefore(task: string, unixMs: number): boolean {
    const marker = statIfExists(join(this.sent.folderOf(task), 'ended'))
    return marker !== undefined && marker.mtimeMs + COARSEST_FILE_TIME_MS < unixMs
  }

  /** The results in a folder, with stamps that tell whether they are unedited. @param paths limits the lookup. */
  refreshPlaced(folder: string, paths?: readonly string[]): PlacedResultsByPath {
    const placed = this.placed.of(folder, paths)
    const corrected = checkStamps(folder, placed, this.content)
    for (const [path, result] of corrected) this.placed.restamp(folder, path, result)
    return corrected.size === 0 ? placed : new Map([...placed, ...corrected])
  }

  /** Stats a user's file. `local` has its real `stat` values; `listed` has those a snapshot would record (the worker's, for a result). */
  current(folder: string, path: string): { local: FileEntry; listed: FileEntry } | undefined {
    const stats = statIfExists(this.placeOf(folder, path))
    const local = stats?.isFile() === true ? fileEntry(stats, path, Date.now()) : undefined
    return local && { local, listed: withWorkerFileStamps(local, this.placed.of(folder, [path]).get(path)) }
  }

  /** Finds the content of a file version. @returns its path in the store, or the entry of the user's file if that is unchanged and more reliable. */
  locate(folder: string, entry: FileEntry): string | FileEntry | undefined {
    if (this.content.isTrusted(entry)) return this.content.placeOf(entry)
    const [stored, now] = [this.content.find(entry), this.current(folder, entry.path)]
    if (now === undefined || !haveSameStamps(now.listed, entry)) return stored
    // If a power cut has hit the user's file instead, the store has the only good copy.
    return stored !== undefined && endsInZeros(this.placeOf(folder, entry.path)) ? stored : now.local
  }

  hold(entries: readonly Entry[]): Disposable {
    this.held.add(entries)
    return { [Symbol.dispose]: () => this.held.delete(entries) }
  }

  /** Makes space for new content. @returns how many of the bytes fit. */
  reserve(bytes: number): number {
    mkdirSync(this.content.root, { recursive: true, mode: 0o700 })
    const isSmall =
      bytes <= Math.min(LIMITS.folderSnapshotFileBytesMax, freeBytesForDownload(readDiskSpace(this.root)) / 2)
    if (!isSmall && (this.usedBytes === undefined || bytes > this.spaceLeft())) this.evict(bytes)
    const granted = isSmall ? bytes : Math.max(0, Math.min(bytes, this.spaceLeft()))
    if (this.usedBytes !== undefined) this.usedBytes += granted
    return granted
  }

  expireResults(clockSpans: readonly ClockSpan[]): void {
    this.displaced.expire(clockSpans)
    if (!existsSync(this.content.root)) return
    this.log.expire(clockSpans)
    this.submissions.trim()
    this.made.trim()
  }

  /** Deletes content that no task needs, large files and old ones first, until `bytes` fit and `filesMax` files are left. @returns the number of deleted bytes. */
  evict(bytes: number, filesMax: number = LIMITS.storedFilesMax): number {
    if (!existsSync(this.content.root)) return 0
    const pending = this.log.trim()
    const files = this.content.list()
    this.usedBytes = files.reduce((sum, file) => sum + file.diskBytes, 0)
    const excess = bytes - this.spaceLeft()
    let excessFiles = files.length - filesMax
    if (excess <= 0 && excessFiles <= 0) return 0
    const needed = this.needed(pending)
    for (const id of listFolderIfExists(join(this.root, 'newest'))) {
      rmSync(join(this.newest.folderOf(id), 'stored'), { force: true })
      syncPathSync(this.newest.folderOf(id))
    }
    let deleted = 0
    const isLarge = (file: (typeof files)[number]): boolean => file.bytes > LIMITS.storedSmallFileBytesMax
    for (const file of excess > 0
      ? [...files.filter(isLarge), ...files.filter((one) => !isLarge(one))]
      : files) {
      const isWritten = basename(file.place).startsWith('part-') && this.held.size > 0
      if ((deleted >= excess && excessFiles <= 0) || needed.has(file.place) || isWritten) continue
      rmSync(file.place)
      deleted += file.diskBytes
      excessFiles -= 1
    }
    this.usedBytes -= deleted
    this.evictions += 1
    return Math.round(deleted)
  }

  private spaceLeft(): number {
    const [disk, used] = [readDiskSpace(this.root), this.usedBytes ?? 0]
    return Math.min(disk.totalBytes * LIMITS.storeDiskShare, (freeBytesForDownload(disk) + used) / 2) - used
  }

  private needed(pending: readonly LoggedResult[]): Set<string> {
    const needed = new Set<string>()
    const add = (entries: readonly Entry[]): void => {
      for (const entry of entries) if (isFile(entry)) needed.add(this.content.placeOf(entry))
    }
    const isSmall = (entry: Entry): boolean => sizeOf([entry]).bytes <= LIMITS.mergedTextBytesMax
    // The tasks of a long queue share their results, which are read and added only once.
    const logs = new Map<string, { since: number; results: readonly LoggedResult[] }>()
    const resultsSince = (folder: string, since: number): readonly LoggedResult[] => {
      const known = logs.get(folder)
      const log = known && known.since <= since ? known : { since, results: this.log.since(folder, since) }
      logs.set(folder, log)
      return log.results.filter(({ revision }) => revision > since)
    }
    const added = { whole: new Set<number>(), small: new Set<number>() }
    for (const entries of this.held) add(entries)
    for (const { manifest } of pending) add(decodeManifest(manifest))
    for (const task of listFolderIfExists(join(this.root, 'sent')).map(decodeURIComponent)) {
      const tree = this.sent.find(task)
      if (tree?.snapshot === undefined) continue
      // Until the results of an ended task are downloaded, its small files are needed to tell whether the user has changed them.
      const hasEnded = existsSync(join(this.sent.folderOf(task), 'ended'))
      add(hasEnded ? tree.entries.filter(isSmall) : tree.entries)
      for (const { manifest, revision, task: maker } of resultsSince(tree.folder, tree.snapshot.since)) {
        // Protect large results only on a keeper or for `--after`. Otherwise they can be read from the user's folder, so a sweep is not stored twice.
        const needsAll = !hasEnded && (this.isKept(tree.folder) || includesTask(tree.snapshot.after, maker))
        const done = needsAll ? added.whole : added.small
        if (done.has(revision)) continue
        done.add(revision)
        add(decodeManifest(manifest).filter((one) => needsAll || isSmall(one)))
      }
    }
    return needed
  }
}
