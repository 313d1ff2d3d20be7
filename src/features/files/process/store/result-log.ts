/** A log of the command results for each folder, in order of arrival. The file contents are in the content store. */
import type { SQLInputValue } from 'node:sqlite'
import { z } from 'zod'
import {
  bytesSchema,
  type ClockSpan,
  decode,
  EMPTY_RECEIPT,
  encode,
  LIMITS,
  measureAge,
  type Receipt,
  receiptSchema,
  type TaskRanges,
} from '../../../../base/index.ts'
import { encodeManifest } from '../../core/index.ts'
import { decodeResult, encodeResult, type Result } from '../result.ts'
import { resultSchema } from '../transfer/wire.ts'
import type { Database } from './database.ts'

const bodySchema = resultSchema.extend({
  manifest: bytesSchema,
  deleted: z.array(z.string()),
  home: receiptSchema,
})

interface Changes {
  readonly manifest: Uint8Array
  readonly deleted: readonly string[]
  readonly receipt: Receipt
}
export type LoggedResult = Result & Changes & { readonly revision: number }

/** `pending`: a keeper holds the result for the folder's owner. `relayed`: the owner has received it from a keeper. */
type State = 'placed' | 'pending' | 'relayed'

export class ResultLog {
  private readonly database: Database

  constructor(database: Database) {
    this.database = database
  }

  add(folder: string, result: Result, { receipt: home, ...changes }: Changes, state: State): void {
    const body = encode({ ...encodeResult(result), ...changes, home })
    const values = [folder, result.id, result.task, state, Date.now(), body]
    this.database.query('INSERT INTO results VALUES (NULL, ?, ?, ?, ?, ?, ?)', ...values)
  }

  /** Logs that files of a task have been placed, without listing them. */
  addMarker(folder: string, result: Result): void {
    this.add(folder, result, { manifest: encodeManifest([]), deleted: [], receipt: EMPTY_RECEIPT }, 'placed')
  }

  since(folder: string, revision: number): LoggedResult[] {
    return this.select('folder = ? AND revision > ? ORDER BY revision', folder, revision)
  }

  /** Returns the logged results of the given tasks, oldest first. */
  ofTasks(folder: string, ranges: TaskRanges, since = 0): LoggedResult[] {
    // The unary plus stops SQLite from using another index than that on `task`.
    const all = ranges.flatMap((range) =>
      this.select('+folder = ? AND task BETWEEN ? AND ? AND +revision > ?', folder, ...range, since),
    )
    return [...new Map(all.map((one) => [one.revision, one])).values()].sort(
      (a, b) => a.revision - b.revision,
    )
  }

  newest(folder: string, state?: State): LoggedResult | undefined {
    return this.select(
      `folder = ? ${state ? `AND state = '${state}'` : ''} ORDER BY revision DESC LIMIT 1`,
      folder,
    )[0]
  }

  nextPending(folder: string): LoggedResult | undefined {
    return this.select("state = 'pending' AND folder = ? ORDER BY revision LIMIT 1", folder)[0]
  }

  /** Marks the next pending result as downloaded by its owner. An `id` that does not match that result is stale and ignored. */
  acknowledge(folder: string, id: string | undefined): void {
    const next = this.nextPending(folder)
    if (next !== undefined && next.id === id)
      this.database.query("UPDATE results SET state = 'relayed' WHERE revision = ?", next.revision)
  }

  /** Deletes the results that their owners have not downloaded in time. */
  expire(clockSpans: readonly ClockSpan[]): void {
    const pending = this.database.query<{ revision: number; atUnixMs: number }>(
      "SELECT revision, atUnixMs FROM results WHERE state = 'pending'",
    )
    for (const { revision, atUnixMs } of pending)
      if (measureAge(clockSpans, atUnixMs) > LIMITS.gatheredResultsKeptMs)
        this.database.query('DELETE FROM results WHERE revision = ?', revision)
  }

  /** Deletes the rows that exceed the count limits. @returns the results that their owners have yet to download. */
  trim(): LoggedResult[] {
    const { database } = this
    database.query(
      "DELETE FROM results WHERE state != 'pending' AND revision <= (SELECT max(revision) FROM results) - ?",
      LIMITS.loggedResultsMax,
    )
    database.query(
      'DELETE FROM placed WHERE rowid IN (SELECT rowid FROM placed ORDER BY rowid DESC LIMIT -1 OFFSET ?)',
      LIMITS.placedResultsMax,
    )
    return this.select("state = 'pending'")
  }

  private select(condition: string, ...values: readonly SQLInputValue[]): LoggedResult[] {
    return this.database
      .query<{ revision: number; body: Uint8Array }>(
        `SELECT revision, body FROM results WHERE ${condition}`,
        ...values,
      )
      .map(({ revision, body }) => {
        const { home: receipt, manifest, deleted, ...result } = decode(bodySchema, body, 'logged result')
        return { ...decodeResult(result), manifest, deleted, receipt, revision }
      })
  }
}
