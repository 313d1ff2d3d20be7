import { existsSync, rmSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import type { Stamps } from '../../core/index.ts'
import { type FileEntry, haveSameStamps, NO_STAMPS } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { readPlacedRecord } from '../migrations/placed-record.ts'
import { hashedName } from '../transfer/blocks.ts'
import type { Database } from './database.ts'

/** A file, link or folder that a command has made in a folder of the user. */
interface PlacedResult {
  /** The local stamps right after placement. All are zero for a folder. */
  readonly local: Stamps
  /** The stamps on the worker. All are zero if unknown. */
  readonly origin: Stamps
  /** The id of the task, negated for a file that was fetched before the task had succeeded. */
  readonly task: number
  readonly node: string
  /** The result was placed after the newest snapshot of its folder. */
  readonly isNew?: boolean
}
export type PlacedResultsByPath = ReadonlyMap<string, PlacedResult>

/** Stands for a file that a command has deleted. */
const DELETED: Stamps = { ...NO_STAMPS, ino: -1 }

/**
 * Remembers the results that were placed in the folders of the user. Many projects name their output folder in `.gitignore`, and the next command has to
 * see it anyway. A result that somebody has changed is a file of the user from then on.
 */
export class PlacedResults {
  private readonly database: Database
  private readonly older: string

  /** @param older the folder with the records of versions 0.2 and 0.3. */
  constructor(database: Database, older: string) {
    this.database = database
    this.older = older
  }

  /** The results placed in a folder; some may have been changed or deleted since. @param paths limits the lookup to these paths. */
  of(folder: string, paths?: readonly string[]): PlacedResultsByPath {
    const record = join(this.older, hashedName(folder))
    if (existsSync(record)) {
      this.write(folder, [...readPlacedRecord(record)], 'IGNORE')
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

  /** Call it directly after these results were placed or deleted. @param placed their paths, with their stamps at the worker. */
  track(folder: string, placed: ReadonlyMap<string, Stamps>, by: Pick<PlacedResult, 'task' | 'node'>): void {
    const results = Array.from(placed, ([path, origin]): [string, PlacedResult] => {
      const now = statIfExists(join(folder, path))
      const local = stampsOf(now?.isDirectory() ? NO_STAMPS : (now ?? DELETED))
      return [path, { ...by, local, origin: stampsOf(origin) }]
    })
    this.write(folder, results, 'REPLACE')
  }

  /** Called after a snapshot of the folder was taken. @param gone the paths that are no longer results. */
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

/** Gives an unchanged result the stamps by which its worker and the store know it. It is never fresh: any edit would change its stamps. */
export function withOriginStamps(entry: FileEntry, result: PlacedResult | undefined): FileEntry {
  if (result === undefined || !haveSameStamps(result.local, entry)) return entry
  return {
    ...entry,
    ...(result.origin.ino !== 0 && result.origin.size === entry.size && result.origin),
    isFresh: false,
  }
}

const stampsOf = ({ size, mtimeMs, ctimeMs, ino }: Stamps): Stamps => ({ size, mtimeMs, ctimeMs, ino })

/** A result keeps the modification time from its worker. An edit changes that time; a `chmod` or a new hard link does not. */
export function isStillResult({ local }: PlacedResult, now: Stats | undefined): boolean {
  if (now === undefined || now.isDirectory()) return local.ino === (now ? NO_STAMPS : DELETED).ino
  return now.ino === local.ino && now.size === local.size && now.mtimeMs === local.mtimeMs
}
