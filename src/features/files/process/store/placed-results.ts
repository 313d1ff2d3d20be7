import { existsSync, rmSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import type { FileStamps } from '../../core/index.ts'
import { type FileEntry, haveSameStamps, NO_STAMPS } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { readLegacyResultIndex } from '../migrations/placed-record.ts'
import { hashedName } from '../transfer/blocks.ts'
import type { Database } from './database.ts'

/** A file, link or folder that was downloaded into the user's folder as a command's result. */
export interface PlacedResult {
  /** The file's `stat` values right after it was written locally. All zero for a folder. */
  readonly local: FileStamps
  /** The `stat` values that the file had on the worker. All zero if unknown. */
  readonly origin: FileStamps
  /** The id of the task, negated for a file that was fetched before the task had succeeded. */
  readonly task: number
  readonly node: string
  readonly attempt?: number | undefined
  /** The result arrived after the latest snapshot of its folder was taken. */
  readonly isNew?: boolean
}
export type PlacedResultsByPath = ReadonlyMap<string, PlacedResult>

/** Sentinel `stat` values for a file that a command deleted. */
const DELETED: FileStamps = { ...NO_STAMPS, ino: -1 }

/**
 * Tracks which files in the user's folders are downloaded results. The next command must get them even if `.gitignore` lists the output
 * folder. Once edited, a result counts as an ordinary user file.
 */
export class DownloadedResultIndex {
  private readonly database: Database
  private readonly older: string

  /** @param older the folder with the records of versions 0.2 and 0.3. */
  constructor(database: Database, older: string) {
    this.database = database
    this.older = older
  }

  /** The result files that were written to `folder`. Some may have been changed or deleted since. @param paths limits the lookup. */
  of(folder: string, paths?: readonly string[]): PlacedResultsByPath {
    const record = join(this.older, hashedName(folder))
    if (existsSync(record)) {
      this.write(folder, [...readLegacyResultIndex(record)], 'IGNORE')
      rmSync(record)
    }
    const rows = this.database.query<{ path: string; result: string; isNew: number }>(
      `SELECT * FROM placed WHERE folder = ? ${paths ? 'AND path IN (SELECT value FROM json_each(?))' : ''}`,
      ...(paths ? [folder, JSON.stringify(paths)] : [folder]),
    )
    return new Map(
      rows.map(({ path, result, isNew }) => [path, { ...JSON.parse(result), isNew: isNew === 1 }]),
    )
  }

  /** Records results. Call it right after writing or deleting them. @param placed maps each path to its `stat` values on the worker. */
  track(
    folder: string,
    placed: ReadonlyMap<string, FileStamps>,
    by: Pick<PlacedResult, 'task' | 'node' | 'attempt'>,
  ): void {
    const results = Array.from(placed, ([path, origin]): [string, PlacedResult] => {
      const now = statIfExists(join(folder, path))
      const local = stampsOf(now?.isDirectory() ? NO_STAMPS : (now ?? DELETED))
      return [path, { ...by, local, origin: stampsOf(origin) }]
    })
    this.write(folder, results, 'REPLACE')
  }

  /** Clears `isNew` on a folder's results after a snapshot. @param gone paths to forget, because they were changed or deleted. */
  settle(folder: string, gone: readonly string[]): void {
    const { database } = this
    database.query(
      'DELETE FROM placed WHERE folder = ? AND path IN (SELECT value FROM json_each(?))',
      folder,
      JSON.stringify(gone),
    )
    database.query('UPDATE placed SET isNew = 0 WHERE folder = ? AND isNew', folder)
  }

  private write(folder: string, results: readonly [string, PlacedResult][], how: 'IGNORE' | 'REPLACE'): void {
    const sql = `INSERT OR ${how} INTO placed SELECT ?, value ->> 0, value -> 1, 1 FROM json_each(?)`
    this.database.query(sql, folder, JSON.stringify(results))
  }
}

/** Gives an unmodified result its `stat` values from the worker, which identify it there and in the store. Clears `isFresh`, as any edit would show. */
export function withWorkerFileStamps(entry: FileEntry, result: PlacedResult | undefined): FileEntry {
  if (result === undefined || !haveSameStamps(result.local, entry)) return entry
  return {
    ...entry,
    ...(result.origin.ino !== 0 && result.origin.size === entry.size && result.origin),
    isFresh: false,
  }
}

const stampsOf = ({ size, mtimeMs, ctimeMs, ino }: FileStamps): FileStamps => ({
  size,
  mtimeMs,
  ctimeMs,
  ino,
})

/** Whether a downloaded result is unedited. Compares mtime but not ctime, so a `chmod` or a new hard link is not an edit. */
export function isUneditedResult({ local }: PlacedResult, now: Stats | undefined): boolean {
  if (now === undefined || now.isDirectory()) return local.ino === (now ? NO_STAMPS : DELETED).ino
  return now.ino === local.ino && now.size === local.size && now.mtimeMs === local.mtimeMs
}
