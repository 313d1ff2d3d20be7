/**
 * The engine on LevelDB. Every batch is synced. Compression is off, because the records are small and rarely repeat;
 * `table-file.ts` relies on this. LevelDB has a `paranoid_checks` option, but `level` does not offer it, so the folder
 * is checked before LevelDB opens it (`level-folder.ts`), and the records that LevelDB returns are checked again by the
 * code above this file.
 */

import { join } from 'node:path'
import { Level } from 'level'
import { CodedError, LIMITS } from '../base/index.ts'
import { isMacos, SerialQueue, syncPath } from '../os/index.ts'
import type { DiskBudget } from './disk-budget.ts'
import type { Operation, StorageEngine, StoreRecordVisitor } from './engine.ts'
import { readErrorMessage, writeFailedError } from './file-errors.ts'
import { checkFormatFile } from './format.ts'
import { translateLevelOpenError } from './level-errors.ts'
import { hasDatabase, readLevelFolder } from './level-folder.ts'
import { type HighWaterMarkFile, highWaterMarkPath, openHighWaterMarkFile } from './mark-file.ts'
import { corruptStoreError, throwOnDamage } from './record.ts'

const OPTIONS = {
  keyEncoding: 'view',
  valueEncoding: 'view',
  compression: false,
  writeBufferSize: LIMITS.storeWriteBufferBytesMax,
  cacheSize: LIMITS.storeBlockCacheBytesMax,
  maxOpenFiles: LIMITS.storeOpenFilesMax,
} as const

/** Records per iterator read. Each read crosses from native code into JavaScript, so it should carry many records. */
const SCAN_RECORDS = 1000
const SCAN_BYTES = 1024 * 1024

/**
 * Opens the folder `path`.
 * @param create makes the folder when it is absent.
 * @throws CodedError `store.absent`, `store.in_use`, `store.corrupt`, `store.write_failed`, `store.full`
 */
export async function openLevelEngine(
  path: string,
  create: boolean,
  space: DiskBudget,
): Promise<StorageEngine> {
  const exists = await hasDatabase(path)
  if (exists) await requireDatabaseUnlocked(path)
  await space.ready()
  const mark = await openHighWaterMarkFile(path)
  if (exists) await readLevelFolder(path, throwOnDamage)
  else if (mark.found !== undefined && mark.found > 0)
    throw corruptStoreError(
      path,
      `the database is missing, although ${highWaterMarkPath(path)} counts ${mark.found} batches in it`,
    )
  else if (!create) throw new CodedError('store.absent', { path })
  const database = await space.untilWritten(() => openLevel(path, { createIfMissing: create }))
  return new LevelEngine(path, database, mark, space)
}

class LevelEngine implements StorageEngine {
  readonly path: string
  readonly mark: HighWaterMarkFile
  private readonly space: DiskBudget
  private database: Level<Uint8Array, Uint8Array>
  /** Serializes writes. If a full disk truncated one record, LevelDB would also lose a record written after it. */
  private readonly writes = new SerialQueue()
  /** A write has failed, so LevelDB has to be opened again before it can write. */
  private isTorn = false
  private failure: CodedError | undefined

  constructor(
    path: string,
    database: Level<Uint8Array, Uint8Array>,
    mark: HighWaterMarkFile,
    space: DiskBudget,
  ) {
    this.path = path
    this.database = database
    this.mark = mark
    this.space = space
  }

  async scan(prefix: number, visit: StoreRecordVisitor): Promise<void> {
    const range = { gte: Uint8Array.of(prefix), lt: Uint8Array.of(prefix + 1) }
    const iterator = this.database.iterator({ ...range, highWaterMarkBytes: SCAN_BYTES })
    try {
      for (;;) {
        const chunk = await this.read(iterator.nextv(SCAN_RECORDS))
        if (chunk.length === 0) return
        for (const [key, value] of chunk) visit(key, value)
      }
    } finally {
      await iterator.close()
    }
  }

  /** Batches are idempotent, so a failed write can be retried however much of it reached the disk. */
  write(operations: readonly Operation[]): Promise<void> {
    return this.inTurn(async (database) => {
      await database.batch([...operations], { sync: true })
      if (isMacos()) await flushDrive(this.path)
    })
  }

  discard(from: Uint8Array, to: Uint8Array): void {
    this.inTurn((database) => database.clear({ gte: from, lte: to })).catch(() => undefined)
  }

  stopWaiting(): void {
    this.space.stopWaiting()
  }

  async close(): Promise<void> {
    await this.writes.settled
    try {
      await this.database.close()
    } finally {
      await this.mark.close()
    }
  }

  private inTurn(change: (database: Level<Uint8Array, Uint8Array>) => Promise<void>): Promise<void> {
    return this.writes.run(async () => {
      if (this.failure !== undefined) throw this.failure
      await this.space.keep()
      try {
        await this.space.untilWritten(() => this.try(change))
      } catch (cause) {
        this.failure = cause instanceof CodedError ? cause : writeFailedError(this.path, cause)
        throw this.failure
      }
    })
  }

  private async try(change: (database: Level<Uint8Array, Uint8Array>) => Promise<void>): Promise<void> {
    if (this.isTorn) {
      await this.database.close()
      this.database = await openLevel(this.path, { createIfMissing: false })
    }
    this.isTorn = true
    await change(this.database)
    this.isTorn = false
  }

  private async read<Value>(reading: Promise<Value>): Promise<Value> {
    try {
      return await reading
    } catch (cause) {
      throw corruptStoreError(this.path, readErrorMessage(cause), cause)
    }
  }
}

/**
 * Flushes the drive's write cache on macOS, where LevelDB's `fsync` does not. Node.js syncs with `F_FULLFSYNC`, which flushes the whole
 * cache whichever file it is given (fcntl(2) of macOS).
 */
const flushDrive = (database: string): Promise<void> => syncPath(join(database, 'CURRENT'))

async function openLevel(
  path: string,
  options: { createIfMissing?: boolean; errorIfExists?: boolean },
): Promise<Level<Uint8Array, Uint8Array>> {
  const database = new Level<Uint8Array, Uint8Array>(path, { ...OPTIONS, ...options })
  try {
    await database.open()
    // LevelDB renames a new CURRENT into place, and does not sync the folder after that.
    await syncPath(path)
  } catch (cause) {
    await database.close()
    throw translateLevelOpenError(path, cause)
  }
  return database
}

/**
 * Throws if another process has the database open, since a folder that is being written looks corrupt. Opens it with `errorIfExists`,
 * which always fails and changes no data. LevelDB takes its lock first, so the error shows whether the lock was free.
 */
export async function requireDatabaseUnlocked(path: string): Promise<void> {
  // Even this attempt replaces LevelDB's log of messages.
  checkFormatFile(path)
  try {
    await new Level(path, { createIfMissing: false, errorIfExists: true }).open()
  } catch (thrown) {
    const error = translateLevelOpenError(path, thrown)
    if (error.code === 'store.in_use' || error.code === 'store.no_locks') throw error
  }
}
