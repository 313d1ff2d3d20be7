/** Stores one row for each run that has ended, with its last values (ADR 0143). */

import type { DatabaseSync } from 'node:sqlite'
import { z } from 'zod'
import { type AgeMeter, LIMITS, type Logger, type TaskId, tryOrUndefined } from '../../../base/index.ts'
import { count, optional, text, toJson } from '../../../node/control/index.ts'
import { SqliteFile } from '../../../store/index.ts'
import { namedValuesSchema, runValuesSchema } from '../last-values.ts'

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS runs (id INTEGER PRIMARY KEY, part_of INTEGER, ended INTEGER, json TEXT);
  CREATE INDEX IF NOT EXISTS by_part ON runs (part_of, id);
  CREATE INDEX IF NOT EXISTS by_end ON runs (ended)`
/** The rows that are deleted at a time when a limit is reached. */
const DELETED_AT_ONCE = 200

const foundSchema = z.object({
  /** The losses and accuracies of the output, or the columns of training logs. */
  usual: namedValuesSchema,
  /** The numbers that count only if `--by` names them. */
  others: namedValuesSchema,
  /** There were more names than a row holds. */
  hasMore: optional(z.boolean()),
  tableFlaw: runValuesSchema.shape.tableFlaw,
})
export type FoundValues = z.infer<typeof foundSchema>

const rowSchema = runValuesSchema.omit({ metrics: true, tableFlaw: true }).extend({
  printed: foundSchema,
  written: foundSchema,
  /** The offset in the task's output from which `printed` is. */
  outputFrom: optional(count),
  /** Identifies the versions of the artifacts that `written` is from. */
  tables: text,
})
export type RecordedRun = z.infer<typeof rowSchema>

interface ValueStoreInit {
  readonly path: string
  readonly clockHistory: AgeMeter
  readonly logger: Pick<Logger, 'warn'>
  readonly bytesMax?: number
}

export class ValueStore {
  private readonly init: ValueStoreInit
  private readonly file: SqliteFile

  constructor(init: ValueStoreInit) {
    this.init = init
    this.file = new SqliteFile({ ...init, schema: SCHEMA, what: 'the recorded values of tasks' })
  }

  /** Writes all rows in one transaction, and replaces those of the same tasks. @returns whether it has succeeded. */
  add(runs: readonly RecordedRun[]): boolean {
    if (runs.length === 0) return true
    const isWritten = this.file.use(true, (database) => {
      database.exec('BEGIN')
      const insert = database.prepare('INSERT OR REPLACE INTO runs VALUES (?, ?, ?, ?)')
      for (const run of runs) {
        const { taskId, partOf, endedUnixMs = 0 } = run.task
        insert.run(BigInt(taskId), partOf ? BigInt(partOf) : null, endedUnixMs, toJson(run))
      }
      this.trim(database)
      database.exec('COMMIT')
      return true
    })
    return isWritten === true
  }

  get(id: TaskId): RecordedRun | undefined {
    return this.select('id = ?', BigInt(id))[0]
  }

  /** The members whose ids are in `(after, last]`, in the order of their ids. */
  listMembers(array: TaskId, after: number, last: number): readonly RecordedRun[] {
    return this.select('part_of = ? AND id > ? AND id <= ?', BigInt(array), BigInt(after), BigInt(last))
  }

  sync(): Promise<void> {
    return this.file.sync()
  }

  close(): void {
    this.file.close()
  }

  private select(condition: string, ...values: bigint[]): RecordedRun[] {
    const rows = this.file.use(false, (database) =>
      database.prepare(`SELECT json FROM runs WHERE ${condition} ORDER BY id`).all(...values),
    )
    return (rows ?? []).flatMap(
      ({ json }) => tryOrUndefined(() => rowSchema.parse(JSON.parse(String(json)))) ?? [],
    )
  }

  private trim(database: DatabaseSync): void {
    const { bytesMax = LIMITS.recordedValuesBytesMax, clockHistory } = this.init
    const readPragma = (name: string): number => Number(database.prepare(`PRAGMA ${name}`).get()?.[name])
    const countBytes = (): number =>
      (readPragma('page_count') - readPragma('freelist_count')) * readPragma('page_size')
    const oldest = `SELECT id, ended FROM runs ORDER BY ended LIMIT ${DELETED_AT_ONCE}`
    const remove = database.prepare('DELETE FROM runs WHERE id = ?')
    for (let hasRemoved = true; hasRemoved;) {
      const isFull = countBytes() > bytesMax
      hasRemoved = false
      for (const { id = null, ended } of database.prepare(oldest).iterate()) {
        if (!isFull && clockHistory.measureAge(Number(ended)) <= LIMITS.historyKeptMs) break
        remove.run(id)
        hasRemoved = true
      }
    }
  }
}
