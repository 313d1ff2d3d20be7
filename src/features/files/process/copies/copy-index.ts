/**
 * Tracks the files transferred into a folder copy: one full tree, plus the deltas for later array members. A file watcher saves each
 * array member from rescanning the whole folder.
 */

import { appendFileSync, existsSync, readdirSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { FolderWatch } from '../../../../os/native/index.ts'
import {
  ancestorFoldersOf,
  type Entry,
  type FileStamps,
  isFile,
  isMachineSpecificFolder,
  isOptional,
  nameOf,
  parentOf,
  type TransferredFileStamps,
} from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { readNonEmptyText, statIfExists } from '../disk.ts'
import { TransferredTreeRecord } from '../transfer/tree-record.ts'
import type { FolderCopy } from './folder-copies.ts'

type Placed = { readonly entry: Entry; readonly tree: TransferredTreeRecord; readonly index: number }

export class FolderCopyIndex {
  /** The record of the last full transfer; `undefined` once a delta was added. */
  whole: TransferredTreeRecord | undefined
  hash: string | undefined
  readonly barrier: WriteBarrier
  private readonly copy: FolderCopy
  private placed: Map<string, Placed> | undefined
  private readonly lacking = new Set<string>()
  private watch: FolderWatch | undefined
  private readonly watched = new Set<string>()
  /** The paths in watched folders that may differ from the record. */
  private readonly doubted = new Set<string>()

  constructor(copy: FolderCopy, barrier: WriteBarrier) {
    this.barrier = barrier
    this.copy = copy
    this.reset(TransferredTreeRecord.read(copy.record))
    for (const line of readNonEmptyText(copy.stateFile('changes'))?.split('\n') ?? []) {
      // Skip a line that does not parse: a full disk may have truncated it.
      const [bytes, deleted] = tryOrUndefined(() => JSON.parse(line) as [string, string[]]) ?? []
      const tree = bytes && TransferredTreeRecord.decode(new Uint8Array(Buffer.from(bytes, 'base64')))
      if (tree && deleted) this.apply(tree.distrust(), deleted)
    }
  }

  reset(tree: TransferredTreeRecord | undefined): void {
    this.unwatch()
    Object.assign(this, { whole: tree, hash: tree?.hash, placed: undefined })
    this.lacking.clear()
  }

  add(tree: TransferredTreeRecord, deleted: readonly string[]): void {
    const file = this.copy.stateFile('changes')
    appendFileSync(file, `\n${JSON.stringify([Buffer.from(tree.encode()).toString('base64'), deleted])}`)
    this.barrier.seal(file)
    this.apply(tree, deleted)
  }

  /** Whether everything that was transferred into the copy is on disk, or will be by the next sync. */
  get isTrusted(): boolean {
    const changes = this.copy.stateFile('changes')
    return this.barrier.trusts(this.copy.record) && (!existsSync(changes) || this.barrier.trusts(changes))
  }

  find(path: string): TransferredFileStamps | undefined {
    return this.all.get(path)?.tree.find(path)
  }

  /** Returns the folders, and the stamps of the files and links. @param paths limits the result to these paths. */
  list(paths: Iterable<string> = this.all.keys()): { placed: Map<string, FileStamps>; folders: string[] } {
    const found = [...paths].flatMap((path) => this.all.get(path) ?? [])
    const stamps = found.map(({ entry, tree, index }) => [entry.path, tree.localAt(index)] as const)
    const folders = found.flatMap(({ entry }) => (entry.kind === 'folder' ? entry.path : []))
    return { placed: new Map(stamps.filter(([, { ino }]) => ino !== 0)), folders }
  }

  entryAt(path: string): Entry | undefined {
    return this.all.get(path)?.entry
  }

  /** The optional files (large earlier results) that were not transferred to this copy. */
  missing(): Entry[] {
    const { all, lacking } = this
    return [...lacking].flatMap((path) => all.get(path)?.entry ?? [])
  }

  /** Narrows the next scan. @returns the possibly changed paths, `more`, and their ancestor folders; `undefined` if a full scan is needed. */
  focus(more: readonly string[] = []): PartialScanScope | undefined {
    const at = (path: string): Stats | undefined =>
      tryOrUndefined(() => statIfExists(`${this.copy.folder}/${path}`))
    const changed = this.watch?.read()
    for (const path of changed ?? []) this.doubted.add(path)
    // Hard links force a full scan: the watcher reports a write only for the link that was used.
    const hasLinks = [...(changed ?? [])].map(at).some((stats) => stats?.isFile() === true && stats.nlink > 1)
    if (changed === undefined || hasLinks || this.doubted.size > LIMITS.watchedPathsMax)
      return void this.unwatch()
    const paths = [...new Set([...this.doubted, ...more, ...ancestorFoldersOf([...this.doubted, ...more])])]
    const inside = Map.groupBy(paths, parentOf)
    return {
      paths,
      namesIn: (folder) =>
        this.watched.has(folder) ? (inside.get(folder) ?? []).filter(at).map(nameOf).sort() : undefined,
    }
  }

  /** Starts watching the folder copy, which must match the record at this point. @param entries the entries of the latest transfer. */
  watchFrom(entries: readonly Entry[]): void {
    const { folder } = this.copy
    const folders = ['', ...entries.flatMap(({ kind, path }) => (kind === 'folder' ? path : []))].filter(
      (path) => !this.watched.has(path),
    )
    if (this.watched.size + folders.length > LIMITS.watchedPathsMax) return this.unwatch()
    this.watch ??= FolderWatch.open(folder)
    const { all, lacking } = this
    const files = entries.flatMap((entry) => (isFile(entry) && !lacking.has(entry.path) ? entry.path : []))
    if (!this.watch?.addFiles(files)) return this.unwatch()
    for (const path of folders) {
      this.watch.add(path)
      this.watched.add(path)
      for (const name of readdirSync(`${folder}/${path}`)) this.doubted.add(join(path, name))
    }
    for (const path of this.watch.read() ?? []) this.doubted.add(path)
    // Keep rechecking only unrecorded paths (machine-specific folders are not watched) and markers like `CACHEDIR.TAG`, which affect siblings.
    for (const path of this.doubted)
      if (all.has(path) ? !isMachineSpecificFolder([nameOf(path)]) : !statIfExists(`${folder}/${path}`))
        this.doubted.delete(path)
  }

  unwatch(): void {
    this.watch?.close()
    this.watch = undefined
    this.watched.clear()
    this.doubted.clear()
  }

  private get all(): Map<string, Placed> {
    if (this.placed !== undefined) return this.placed
    this.placed = new Map()
    if (this.whole !== undefined) this.index(this.whole)
    return this.placed
  }

  private apply(tree: TransferredTreeRecord, deleted: readonly string[]): void {
    const { all } = this
    for (const path of deleted) all.delete(path)
    this.index(tree)
    Object.assign(this, { whole: undefined, hash: tree.hash })
  }

  private index(tree: TransferredTreeRecord): void {
    for (const [index, entry] of tree.entries.entries()) {
      this.all.set(entry.path, { entry, tree, index })
      if (isOptional(entry) && tree.localAt(index).ino === 0) this.lacking.add(entry.path)
      else this.lacking.delete(entry.path)
    }
  }
}

export interface PartialScanScope {
  readonly paths: string[]
  /** Returns the children of `folder` that need scanning, or `undefined` if the whole folder must be listed. */
  readonly namesIn: (folder: string) => string[] | undefined
}
