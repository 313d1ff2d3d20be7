/** Lists and cleans up what the files process stores: folder copies, results that await download, and manifests of uploaded folders. */

import { existsSync, lstatSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { type ClockSpan, LIMITS, measureAge, tryOrUndefined } from '../../../../base/index.ts'
import {
  type CachedFolderCopy,
  chooseDeletions,
  freeBytesForTaskFiles,
  isRepositoryName,
  mayDeleteCopy,
  STATE_FOLDER_NAME,
} from '../../core/index.ts'
import { dropVersions, listSharedPaths } from '../datasets/installed-datasets.ts'
import {
  emptyTrash,
  escapeIdAsFolderName,
  listFolderIfExists,
  moveToTrash,
  readDiskSpace,
  STAT_BLOCK_BYTES,
} from '../disk.ts'
import type { TreeSize } from '../walk.ts'
import type { FolderCopies } from './folder-copies.ts'
import type { HeldResults } from './held-results.ts'
import type { PrefetchedFiles } from './prefetched-files.ts'

/** A folder that another feature keeps for tasks. It is listed and evicted like a copy, but its owner deletes it. */
interface CacheFolder extends Omit<CachedFolderCopy, 'id' | 'bytes'> {
  readonly folder: string
  readonly name: string
  /** Saves measuring the folder. */
  readonly size?: TreeSize | undefined
}

export interface ListingRequest {
  /** The clock that measures ages. Without it, nothing is old. */
  readonly clockSpans?: readonly ClockSpan[] | undefined
  readonly caches?: readonly CacheFolder[] | undefined
}

interface StoredCopy extends CachedFolderCopy, TreeSize {
  readonly name: string
  readonly isOfServer?: boolean | undefined
  readonly isCache?: boolean | undefined
}

interface StoredResults extends TreeSize {
  readonly id: string
  readonly execution: string
  readonly path: string
  readonly sinceUnixMs: number
  readonly leftMs: number
  readonly isUncollected?: boolean | undefined
}

/** Each `id` is a directory name on disk. */
export interface StoredFilesListing {
  readonly copies: StoredCopy[]
  readonly results: StoredResults[]
  readonly stored?: TreeSize | undefined
  readonly displaced?: (TreeSize & { readonly path: string }) | undefined
  readonly disk: ReturnType<typeof readDiskSpace>
  /** The free space for more files. Copies that can be evicted count as free. */
  readonly roomBytes: number
}

export interface CleanUpRequest extends ListingRequest {
  /** The executions that are using or receiving a folder copy, and their folder ids. Cleanup leaves these alone. */
  readonly executions: readonly string[]
  readonly folderIds: readonly string[]
  /** Tasks that still need the manifest of their uploaded folder. */
  readonly tasks: readonly string[]
  /** The number of copies to delete even if there is enough free space. */
  readonly copiesMin: number
}

/** The number and size of the deleted copies, the repositories in them, the executions whose results expired unfetched, and the caches to delete. */
export interface CleanUpSummary {
  readonly copies: number
  readonly bytes: number
  readonly repositories: string[]
  readonly results: string[]
  readonly caches: string[]
}

export class TaskFileStorage {
  private readonly folder: string
  private readonly copies: FolderCopies
  private readonly held: HeldResults
  private readonly prefetched: PrefetchedFiles

  /** @param folder the `files` subfolder of the node's data directory. */
  constructor(folder: string, copies: FolderCopies, held: HeldResults, prefetched: PrefetchedFiles) {
    this.prefetched = prefetched
    this.copies = copies
    this.held = held
    this.folder = folder
  }

  /** @param onRepository is called with the id of a copy and the path of each repository in it. */
  async list(
    { clockSpans = [], caches = [] }: ListingRequest,
    onRepository?: (id: string, path: string) => void,
  ): Promise<StoredFilesListing> {
    mkdirSync(this.folder, { recursive: true })
    const copies: StoredCopy[] = []
    for (const copy of this.copies.list()) {
      const { id, state } = copy
      const root = this.at('workspaces', id)
      const usedUnixMs = changedAt(join(root, STATE_FOLDER_NAME))
      if (usedUnixMs === undefined) continue
      const [{ name, server }, isTaken] = [state, !mayDeleteCopy(state, 'eviction')]
      const shared = listSharedPaths(copy)
      const onFolder = (path: string): void => {
        if (isRepositoryName(basename(path))) onRepository?.(id, relative(root, path))
      }
      const { files, bytes } = await sizeOnDisk(root, onFolder, undefined, shared.paths)
      const size = { files, bytes: bytes + shared.addedBytes }
      copies.push({ id, name, usedUnixMs, isTaken, ...(server && { isOfServer: true }), ...size })
    }
    for (const { id, name, folder } of this.prefetched.list()) {
      const size = await sizeOnDisk(folder)
      if (size.files > 0)
        copies.push({
          id,
          name: `${name} (fetched ahead)`,
          usedUnixMs: changedAt(folder) ?? 0,
          isTaken: false,
          ...size,
        })
    }
    // A file that caches share counts for the one that is evicted last.
    const counted = new Set<number>()
    for (const { folder, size, ...cache } of caches.toSorted(
      (one, other) => other.usedUnixMs - one.usedUnixMs,
    ))
      copies.push({
        ...cache,
        id: folder,
        isCache: true,
        ...(size ?? (await sizeOnDisk(folder, undefined, counted))),
      })
    const results: StoredResults[] = []
    const uncollected = this.copies
      .list()
      .flatMap(({ state }) => (state.phase === 'collecting' ? state.holders : []))
    for (const execution of new Set([...this.held.list(), ...uncollected])) {
      const [id, holding] = [escapeIdAsFolderName(execution), this.copies.of(execution)?.state]
      if (holding !== undefined && holding.phase !== 'collecting') continue
      const sinceUnixMs = holding?.endedMs
        ? Math.floor(holding.endedMs)
        : changedAt(this.held.fileOf(execution))
      if (sinceUnixMs === undefined) continue
      const keptMs = this.held.keptMsOf(execution)
      const leftMs = Math.max(0, Math.ceil(keptMs - measureAge(clockSpans, sinceUnixMs)))
      const path = this.at('held', id, 'tree')
      const size = await sizeOnDisk(path)
      results.push({
        id,
        execution,
        path,
        sinceUnixMs,
        leftMs,
        ...size,
        ...(holding && { isUncollected: true }),
      })
    }
    const disk = readDiskSpace(this.folder)
    return { copies, results, disk, roomBytes: Math.floor(freeBytesForTaskFiles({ copies, results, disk })) }
  }

  /** Deletes expired files, and evicts copies if space is short. */
  async cleanUp({
    folderIds,
    tasks,
    copiesMin,
    clockSpans = [],
    caches,
  }: CleanUpRequest): Promise<CleanUpSummary> {
    const ageMs = (stampUnixMs = 0): number => measureAge(clockSpans, stampUnixMs)
    for (const id of listFolderIfExists(this.at('copies')))
      if (ageMs(changedAt(this.at('copies', id))) > LIMITS.reusedRecordsKeptMs)
        rmSync(this.at('copies', id), { recursive: true })
    for (const id of listFolderIfExists(this.at('workspaces'))) {
      const spare = this.at('workspaces', id, STATE_FOLDER_NAME, 'spare')
      for (const file of listFolderIfExists(spare).map((name) => join(spare, name)))
        if (copiesMin > 0 || ageMs(lstatSync(file).ctimeMs) > LIMITS.reusedRecordsKeptMs) rmSync(file)
    }
    for (const { id, folder } of this.prefetched.list())
      if (ageMs(changedAt(folder)) > LIMITS.prefetchedKeptMs) this.prefetched.delete(id)
    const sent = new Set(tasks.map(escapeIdAsFolderName))
    for (const kind of ['sent', 'checkpoints'] as const)
      for (const id of listFolderIfExists(this.at(kind)))
        if (!sent.has(id) && ageMs(changedAt(this.at(kind, id))) > LIMITS.sentFolderUnknownMsMax)
          moveToTrash(this.at(kind, id))
    await this.dropVersions((version) => !existsSync(version))
    const repositories: { id: string; path: string }[] = []
    const kept = await this.list({ clockSpans, caches }, (id, path) => repositories.push({ id, path }))
    // After a lost connection, no execution holds a partly uploaded copy, but the retry still needs it.
    const isNeeded = (id: string): boolean => folderIds.some((folderId) => id.startsWith(folderId))
    const copies = kept.copies.map((copy) => ({ ...copy, isTaken: copy.isTaken || isNeeded(copy.id) }))
    const chosen = chooseDeletions({ ...kept, copies }, copiesMin)
    // A command may have taken a copy while the sizes were measured.
    const gone = copies.filter(
      ({ id, isCache }) =>
        chosen.copies.includes(id) &&
        (isCache || this.copies.delete(this.copies.at(id), 'eviction') || this.prefetched.delete(id)),
    )
    await this.dropVersions((version) => gone.some(({ id }) => id === version))
    const expired = kept.results.filter(({ id }) => chosen.results.includes(id))
    for (const { execution } of expired) await this.deleteResults({ execution })
    await emptyTrash(this.folder)
    return {
      copies: gone.length,
      bytes: gone.reduce((sum, { bytes }) => sum + bytes, 0),
      caches: gone.flatMap(({ id, isCache }) => (isCache ? id : [])),
      repositories: repositories
        .flatMap(({ id, path }) => (gone.some((copy) => copy.id === id) ? path : []))
        .slice(0, LIMITS.namedPathsMax),
      results: expired.filter(hasFiles).map(({ execution }) => execution),
    }
  }

  /** Deletes results that nobody wants. Those that are not collected go with their whole copy, because that needs no free space. */
  deleteResults({ execution }: { readonly execution: string }): Promise<void> {
    return this.copies.inTurn(execution, async () => {
      const isInCopy = this.copies.delete(this.copies.of(execution), { resultsOf: execution })
      this.held.forget(execution)
      if (isInCopy) await emptyTrash(this.folder)
    })
  }

  async deleteServerCopy({ server }: { readonly server: string }): Promise<void> {
    this.copies.delete(
      this.copies.findOrRuleOut((state) => state.server === server),
      { dataOf: server },
    )
    await emptyTrash(this.folder)
  }

  private async dropVersions(isGone: (version: string) => boolean): Promise<void> {
    for (const copy of this.copies.list()) await dropVersions(copy, isGone)
  }

  private at(...names: readonly string[]): string {
    return join(this.folder, ...names)
  }
}

/** An empty manifest only tells a submitter that asks that there is nothing. */
export const hasFiles = ({ files, isUncollected }: StoredResults): boolean =>
  files > 0 || isUncollected === true

const changedAt = (path: string): number | undefined => {
  const found = statSync(path, { throwIfNoEntry: false })
  return found && Math.floor(found.mtimeMs)
}

/** Yield to the event loop after this many `stat` calls, so that transfers continue. */
const STATS_PER_TURN = 500

/** Counts the files in a folder and their disk usage. The folder may change meanwhile. @param counted the inodes of hard links that count only once. */
export async function sizeOnDisk(
  folder: string,
  onFolder?: (path: string) => void,
  counted?: Set<number>,
  skipped: readonly string[] = [],
): Promise<TreeSize> {
  const folders = [folder]
  const size = { files: 0, bytes: 0 }
  // Treat unreadable folders as empty: a command can leave folders without permissions, and overlong paths.
  const readable = (path: string): string[] => tryOrUndefined(() => readdirSync(path)) ?? []
  let examined = 0
  for (let next = folders.pop(); next !== undefined; next = folders.pop())
    for (const name of readable(next)) {
      const path = join(next, name)
      if (skipped.includes(path)) continue
      const found = tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }))
      if (found?.isDirectory() === true) folders.push(path)
      else if (found !== undefined) size.files += 1
      if (found?.isDirectory() === true) onFolder?.(path)
      if (found && !counted?.has(found.ino)) size.bytes += found.blocks * STAT_BLOCK_BYTES
      if (found?.isFile() && found.nlink > 1) counted?.add(found.ino)
      examined += 1
      if (examined % STATS_PER_TURN === 0) await setImmediate()
    }
  return size
}
