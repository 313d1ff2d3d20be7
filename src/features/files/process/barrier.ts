/**
 * Makes a batch of writes durable with one wait (ADR 0112).
 *
 * A power cut can leave a file with the right name and size and without its content. So a file that others rely on is *sealed* once its
 * batch is on disk: it gets a fixed modification time, which any later write replaces.
 */

import { type Stats, statSync, utimesSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isAtOrBelow, LIMITS, tryOrUndefined } from '../../../base/index.ts'
import { syncPath } from '../../../os/index.ts'
import { loadDiskSync, loadSyncWithoutFlush } from '../../../os/native/index.ts'
import { ancestorFoldersOf } from '../core/index.ts'
import { endsInZeros } from './damage.ts'
import { statIfExists, systemErrorCode, toWriteError, unlessMissing } from './disk.ts'

/** An even second after 1980, which FAT can store too. */
const SEAL_SECONDS = 1_000_000_000

export const isSealed = (stats: Stats | undefined): boolean => stats?.mtimeMs === SEAL_SECONDS * 1000

export const syncDisk = loadDiskSync()
const syncWithoutFlush = loadSyncWithoutFlush()

export class WriteBarrier {
  private batch = new Set<string>()
  /** The files that await their seal, each with the batch of its latest version. */
  private readonly unsealed = new Map<string, ReadonlySet<string>>()
  /** The paths of failed batches. */
  private readonly unsynced = new Set<string>()
  private lastFailure: { readonly error: unknown } | undefined
  private timer: NodeJS.Timeout | undefined
  private last: Promise<void> | undefined

  /** Adds `root`, the `paths` below it and the folders between them. For a path that was deleted, the folders record that. */
  add(root: string, paths: readonly string[] = []): this {
    for (const path of ['', ...ancestorFoldersOf(paths), ...paths]) this.batch.add(join(root, path))
    return this
  }

  /** Adds a file and its folder, and seals the file when everything that was added so far is on disk. */
  seal(file: string): this {
    this.unsealed.set(file, this.batch.add(file).add(dirname(file)))
    return this
  }

  /** Whether a file is sealed, or will be by the next `sync`. */
  trusts(file: string, stats = statIfExists(file)): boolean {
    return stats !== undefined && (isSealed(stats) || this.unsealed.has(file))
  }

  /** Resolves when everything that was added so far is on disk. @throws CodedError `files.disk_full`, `files.unwritable` */
  async sync(): Promise<void> {
    clearTimeout(this.timer)
    this.timer = undefined
    const { batch } = this
    this.batch = new Set()
    const done = this.write(batch, this.last)
    this.last = done
    await done.finally(() => {
      if (this.last === done) this.last = undefined
    })
  }

  /**
   * For an operation that shares the barrier with others, whose syncs may take its paths along. Call this before its first write.
   * @param roots the folders that it relies on. What could not be synced there is added again.
   * @returns a `sync` that also fails if any batch has failed since.
   */
  begin(...roots: readonly string[]): () => Promise<void> {
    const before = this.lastFailure
    for (const path of this.unsynced)
      if (roots.some((root) => isAtOrBelow(path, root)) && this.unsynced.delete(path)) this.batch.add(path)
    return async () => {
      await this.sync()
      if (this.lastFailure !== before) throw this.lastFailure?.error
    }
  }

  /** Syncs after a delay, so that a short command does not compete with it for the disk, and array members share one batch. */
  syncLater(onFailure: () => void = () => undefined): void {
    this.timer ??= setTimeout(() => this.sync().catch(onFailure), LIMITS.laterSyncDelayMs).unref()
  }

  private async write(batch: ReadonlySet<string>, earlier: Promise<void> | undefined): Promise<void> {
    const takeUnsealed = (): string[] =>
      [...batch].filter((path) => this.unsealed.get(path) === batch && this.unsealed.delete(path))
    try {
      await Promise.all([earlier, syncAll([...batch])])
    } catch (thrown) {
      // The kernel reports a failed write once, so a later sync would prove nothing about these files.
      takeUnsealed()
      for (const path of batch) this.unsynced.add(path)
      this.lastFailure = { error: thrown }
      throw thrown
    }
    const sealed = takeUnsealed()
    for (const path of sealed) tryOrUndefined(() => utimesSync(path, SEAL_SECONDS, SEAL_SECONDS))
    // A seal may be lost, unless the file would look damaged without it.
    await syncAll(sealed.filter(endsInZeros))
  }
}

async function syncAll(paths: readonly string[]): Promise<void> {
  const found = paths.flatMap((path) => {
    const stats = unlessMissing(() => statIfExists(path, statSync), ['EACCES', 'ELOOP', 'ENAMETOOLONG'])
    return stats?.isFile() || stats?.isDirectory() ? { path, disk: stats.dev } : []
  })
  const disks = Array.from(Map.groupBy(found, ({ disk }) => disk).values(), (all) =>
    all.map(({ path }) => path),
  )
  await Promise.all(disks.map(syncOnOneDisk))
}

/** Concurrent syncs share a commit of the file system's journal. Unlike `syncDisk`, they do not wait for what other programs have written. */
async function syncOnOneDisk(paths: readonly string[]): Promise<void> {
  if (paths.length > LIMITS.singleSyncsMax && (await syncDisk(paths[0] ?? ''))) return
  const queue = paths.values()
  const unflushed: string[] = []
  const work = async (): Promise<void> => {
    for (const path of queue)
      if (syncWithoutFlush && (await syncWithoutFlush(path))) unflushed.push(path)
      else await syncIfExists(path)
  }
  await Promise.all(Array.from({ length: LIMITS.concurrentSyncsMax }, work))
  for (const path of unflushed) if (await syncIfExists(path)) return
}

/** @returns whether the path was synced. */
async function syncIfExists(path: string): Promise<boolean> {
  try {
    await syncPath(path)
    return true
  } catch (cause) {
    // A running command may delete a file, or make it unreadable.
    if (systemErrorCode(cause) === 'EACCES') await syncDisk(dirname(path))
    else if (!['ENOENT', 'ENOTDIR'].includes(systemErrorCode(cause))) throw toWriteError(cause, path)
    return false
  }
}
