/** Lists and cleans up what the files process stores: folder copies, results that await download, and manifests of uploaded folders. */

import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, join, relative } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { type ClockSpan, LIMITS, measureAge, tryOrUndefined } from '../../../../base/index.ts'
import { chooseDeletions, freeBytesForTaskFiles, isRepositoryName } from '../../core/index.ts'
import {
  escapeIdAsFolderName,
  listFolderIfExists,
  readDiskSpace,
  readNonEmptyText,
  removeTree,
  removeTreeAsync,
} from '../disk.ts'
import type { CleanUpRequest, CleanUpSummary, StoredFilesListing } from '../operations.ts'

/** The names of a workspace's state folder and of three files in it. They must match the layout in `Workspaces`. */
const [STATE_FOLDER, HOLDER, NAME, SERVER] = ['.populi', 'execution', 'name', 'server']
/** This file marks the results of a cancelled task. Only versions up to 0.4 read the expiry time in it. */
const UNTIL = 'until'

export class TaskFileStorage {
  private readonly folder: string

  /** @param folder the `files` subfolder of the node's data directory. */
  constructor(folder: string) {
    this.folder = folder
  }

  /** @param onRepository is called with the id of a copy and the path of each repository in it. */
  async list(
    clockSpans: readonly ClockSpan[],
    onRepository?: (id: string, path: string) => void,
  ): Promise<StoredFilesListing> {
    mkdirSync(this.folder, { recursive: true })
    const copies: StoredFilesListing['copies'] = []
    for (const id of listFolderIfExists(this.at('workspaces'))) {
      const name = readNonEmptyText(this.at('workspaces', id, STATE_FOLDER, NAME))
      const usedUnixMs = changedAt(this.at('workspaces', id, STATE_FOLDER))
      if (name === undefined || usedUnixMs === undefined) continue
      const isTaken = this.holderOf(id) !== undefined
      const root = this.at('workspaces', id)
      const size = await sizeOnDisk(root, (path) => {
        if (isRepositoryName(basename(path))) onRepository?.(id, relative(root, path))
      })
      const isOfServer = existsSync(join(root, STATE_FOLDER, SERVER))
      copies.push({ id, name, usedUnixMs, isTaken, ...(isOfServer && { isOfServer }), ...size })
    }
    const results: StoredFilesListing['results'] = []
    for (const id of listFolderIfExists(this.at('held'))) {
      const sinceUnixMs = changedAt(this.at('held', id, 'manifest'))
      if (sinceUnixMs === undefined) continue
      const keptMs = existsSync(this.at('held', id, UNTIL))
        ? LIMITS.cancelledResultsKeptMs
        : LIMITS.resultsKeptMs
      const leftMs = Math.max(0, Math.ceil(keptMs - measureAge(clockSpans, sinceUnixMs)))
      const path = this.at('held', id, 'tree')
      const size = await sizeOnDisk(path)
      results.push({ id, execution: decodeURIComponent(id), path, sinceUnixMs, leftMs, ...size })
    }
    const disk = readDiskSpace(this.folder)
    return { copies, results, disk, roomBytes: Math.floor(freeBytesForTaskFiles({ copies, results, disk })) }
  }

  /** Deletes expired files, and evicts copies if space is short. */
  async cleanUp({ workspaces, tasks, copiesMin, clockSpans = [] }: CleanUpRequest): Promise<CleanUpSummary> {
    const ageMs = (stampUnixMs = 0): number => measureAge(clockSpans, stampUnixMs)
    for (const id of listFolderIfExists(this.at('copies')))
      if (ageMs(changedAt(this.at('copies', id))) > LIMITS.reusedRecordsKeptMs)
        rmSync(this.at('copies', id), { recursive: true })
    for (const id of listFolderIfExists(this.at('workspaces'))) {
      const spare = this.at('workspaces', id, STATE_FOLDER, 'spare')
      for (const file of listFolderIfExists(spare).map((name) => join(spare, name)))
        if (copiesMin > 0 || ageMs(lstatSync(file).ctimeMs) > LIMITS.reusedRecordsKeptMs) rmSync(file)
    }
    const sent = new Set(tasks.map(escapeIdAsFolderName))
    for (const kind of ['sent', 'checkpoints'] as const)
      for (const id of listFolderIfExists(this.at(kind)))
        if (!sent.has(id) && ageMs(changedAt(this.at(kind, id))) > LIMITS.sentFolderUnknownMsMax)
          this.discard(kind, id)
    const repositories: { id: string; path: string }[] = []
    const kept = await this.list(clockSpans, (id, path) => repositories.push({ id, path }))
    // After a lost connection, no execution holds a partly uploaded copy, but the retry still needs it.
    const isNeeded = (id: string): boolean => workspaces.some((workspace) => id.startsWith(workspace))
    const copies = kept.copies.map((copy) => ({ ...copy, isTaken: copy.isTaken || isNeeded(copy.id) }))
    const chosen = chooseDeletions({ ...kept, copies }, copiesMin)
    // Check again that each copy is unused: a command may have claimed it while the sizes were measured.
    const gone = copies.filter(({ id }) => chosen.copies.includes(id) && this.holderOf(id) === undefined)
    for (const { id } of gone) this.discard('workspaces', id)
    for (const id of chosen.results) this.discard('held', id)
    await removeTreeAsync(this.at('deleted'))
    return {
      copies: gone.length,
      bytes: gone.reduce((sum, { bytes }) => sum + bytes, 0),
      repositories: repositories
        .flatMap(({ id, path }) => (gone.some((copy) => copy.id === id) ? path : []))
        .slice(0, LIMITS.namedPathsMax),
      results: kept.results.filter(({ id }) => chosen.results.includes(id)).map(({ execution }) => execution),
    }
  }

  /** Marks the results of a cancelled task, which expire sooner. */
  keepUntil(execution: string, unixMs: number): void {
    writeFileSync(this.at('held', escapeIdAsFolderName(execution), UNTIL), String(unixMs))
  }

  async deleteCopy(id: string): Promise<void> {
    this.discard('workspaces', id)
    await removeTreeAsync(this.at('deleted'))
  }

  private holderOf(id: string): string | undefined {
    const read = (name: string): string | undefined =>
      readNonEmptyText(this.at('workspaces', id, STATE_FOLDER, name))
    return read(HOLDER) ?? read(SERVER)
  }

  /** Moves a folder to `deleted` for later removal. Deleting in place is slow and could expose a half-deleted folder. */
  private discard(kind: 'workspaces' | 'held' | 'sent' | 'checkpoints', id: string): void {
    mkdirSync(this.at('deleted'), { recursive: true })
    removeTree(this.at('deleted', `${kind}-${id}`))
    renameSync(this.at(kind, id), this.at('deleted', `${kind}-${id}`))
  }

  private at(...names: readonly string[]): string {
    return join(this.folder, ...names)
  }
}

const changedAt = (path: string): number | undefined => {
  const found = statSync(path, { throwIfNoEntry: false })
  return found && Math.floor(found.mtimeMs)
}

const BLOCK_BYTES = 512
/** Yield to the event loop after this many `stat` calls, so that transfers continue. */
const STATS_PER_TURN = 500

/** Counts the files in a folder and their disk usage. The folder may change meanwhile. */
export async function sizeOnDisk(
  folder: string,
  onFolder?: (path: string) => void,
): Promise<{ files: number; bytes: number }> {
  const folders = [folder]
  const size = { files: 0, bytes: 0 }
  // Treat unreadable folders as empty: a command can leave folders without permissions, and overlong paths.
  const readable = (path: string): string[] => tryOrUndefined(() => readdirSync(path)) ?? []
  let examined = 0
  for (let next = folders.pop(); next !== undefined; next = folders.pop())
    for (const name of readable(next)) {
      const path = join(next, name)
      const found = tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }))
      if (found?.isDirectory() === true) folders.push(path)
      else if (found !== undefined) size.files += 1
      if (found?.isDirectory() === true) onFolder?.(path)
      size.bytes += (found?.blocks ?? 0) * BLOCK_BYTES
      examined += 1
      if (examined % STATS_PER_TURN === 0) await setImmediate()
    }
  return size
}
