import type { Stats } from 'node:fs'
import { type FileEntry, type FileStamps, haveSameStamps, NO_STAMPS, placeAtHome } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import type { Database } from './database.ts'

interface ResultMaker {
  readonly task: string
  readonly node: string
  readonly attempt?: number | undefined
  readonly isInterrupted?: boolean | undefined
  /** The array of the task, if that may share its copy. */
  readonly array?: string | undefined
  /**
   * Set if the task's later results replace the file. `mirrored`: it came with `populi files --get`, and also follows a deletion.
   * `copied`: it came in another way, such as `populi cp`.
   */
  readonly early?: 'mirrored' | 'copied' | undefined
}

/** A path of the user's folder that a download has written or deleted. */
export interface PlacedResult extends ResultMaker {
  /** For a file or link, its `stat` values right after it was written here. */
  readonly local: FileStamps | 'folder' | 'deleted'
  /** The `stat` values that the file had on the worker, if it is that version. */
  readonly origin: FileStamps | undefined
  /** The `stat` values of a file that has a result's content again, after a touch, a copy or a restore. It counts as an edit, but is still uploaded. */
  readonly equal?: FileStamps | undefined
  /** The result arrived after the latest snapshot of its folder was taken. */
  readonly isNew?: boolean
}
export type PlacedResultsByPath = ReadonlyMap<string, PlacedResult>

/** The stored form. An early file has a negative `task`. Inode 0 stands for a folder or an unknown origin, and -1 for a deletion. */
interface Row extends Pick<PlacedResult, 'node' | 'attempt' | 'isInterrupted' | 'array' | 'equal'> {
  readonly local: FileStamps
  readonly origin: FileStamps
  readonly task: number
  readonly isMirrored?: boolean
}

function decodeRow({ local, origin, task, isMirrored, ...rest }: Row): PlacedResult {
  return {
    ...rest,
    task: String(Math.abs(task)),
    early: task < 0 ? (isMirrored ? 'mirrored' : 'copied') : undefined,
    local: local.ino === 0 ? 'folder' : local.ino === -1 ? 'deleted' : local,
    origin: origin.ino === 0 ? undefined : origin,
  }
}

function encodeRow(result: PlacedResult): Row {
  const { local, origin = NO_STAMPS, task, early, node, attempt, isInterrupted, array, equal } = result
  const stamps = typeof local === 'object' ? local : { ...NO_STAMPS, ino: local === 'folder' ? 0 : -1 }
  return {
    task: (early ? -Number(task) : Number(task)) || 0,
    node,
    attempt,
    isInterrupted,
    array,
    equal,
    ...(early === 'mirrored' && { isMirrored: true }),
    local: stampsOf(stamps),
    origin: stampsOf(origin),
  }
}

/**
 * Tracks which files in the user's folders are downloaded results. The next command must get them even if `.gitignore` lists the output
 * folder. Once edited, a result counts as an ordinary user file.
 */
export class DownloadedResultIndex {
  private readonly database: Database

  constructor(database: Database) {
    this.database = database
  }

  /** The result files that were written to `folder`. Some may have been changed or deleted since. @param paths limits the lookup. */
  of(folder: string, paths?: readonly string[]): PlacedResultsByPath {
    const rows = this.database.query<{ path: string; result: string; isNew: number }>(
      `SELECT * FROM placed WHERE folder = ? ${paths ? 'AND path IN (SELECT value FROM json_each(?))' : ''}`,
      ...(paths ? [folder, JSON.stringify(paths)] : [folder]),
    )
    return new Map(
      rows.map(({ path, result, isNew }) => [path, { ...decodeRow(JSON.parse(result)), isNew: isNew === 1 }]),
    )
  }

  /** Records results. Call it right after writing or deleting them. @param placed maps each path to its `origin`. */
  track(folder: string, placed: ReadonlyMap<string, FileStamps | undefined>, by: ResultMaker): void {
    const rows = Array.from(placed, ([path, origin]): [string, Row] => {
      const now = statIfExists(placeAtHome(folder, path))
      return [path, encodeRow({ ...by, local: now?.isDirectory() ? 'folder' : (now ?? 'deleted'), origin })]
    })
    if (rows.length > 0) this.write(folder, rows)
  }

  /** Records a restored result of `task`. No file has the time of its `local`, so it counts as an edit. */
  trackRestored(folder: string, path: string, task: string, now: Stats): void {
    const row = encodeRow({
      task,
      node: '',
      local: { ...stampsOf(now), mtimeMs: 0 },
      origin: undefined,
      equal: stampsOf(now),
    })
    this.write(folder, [[path, row]])
  }

  /** Changes the stamps of a result without making it a new one. */
  restamp(folder: string, path: string, { isNew: _, ...result }: PlacedResult): void {
    const row = JSON.stringify(encodeRow(result))
    this.database.query('UPDATE placed SET result = ? WHERE folder = ? AND path = ?', row, folder, path)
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

  private write(folder: string, rows: readonly [string, Row][]): void {
    const sql = 'INSERT OR REPLACE INTO placed SELECT ?, value ->> 0, value -> 1, 1 FROM json_each(?)'
    this.database.query(sql, folder, JSON.stringify(rows))
  }
}

export const localStampsOf = (result: PlacedResult | undefined): FileStamps | undefined =>
  typeof result?.local === 'object' ? result.local : undefined

/** Gives an unmodified result its `stat` values from the worker, which identify it there and in the store. Clears `isFresh`, as any edit would show. */
export function withWorkerFileStamps(entry: FileEntry, result: PlacedResult | undefined): FileEntry {
  const local = localStampsOf(result)
  if (local === undefined || !haveSameStamps({ ...local, ctimeMs: entry.ctimeMs }, entry)) return entry
  // A `chmod` leaves it a result. So does a rename whose time a FUSE disk reports late.
  if (local.ctimeMs !== entry.ctimeMs) return { ...entry, isResult: true }
  const origin = result?.origin?.size === entry.size && result.origin
  return { ...entry, ...origin, isFresh: false, isResult: true }
}

export const stampsOf = ({ size, mtimeMs, ctimeMs, ino }: FileStamps): FileStamps => ({
  size,
  mtimeMs,
  ctimeMs,
  ino,
})

export const isEqualToResult = (
  { equal }: Pick<PlacedResult, 'equal'> = {},
  now: Stats | undefined,
): boolean => equal !== undefined && isUneditedResult({ local: equal }, now)

/** Whether a downloaded result is unedited. Compares mtime but not ctime, so a `chmod` or a new hard link is not an edit. */
export function isUneditedResult({ local }: Pick<PlacedResult, 'local'>, now: Stats | undefined): boolean {
  if (now === undefined || now.isDirectory()) return local === (now ? 'folder' : 'deleted')
  return (
    typeof local === 'object' &&
    now.ino === local.ino &&
    now.size === local.size &&
    now.mtimeMs === local.mtimeMs
  )
}
