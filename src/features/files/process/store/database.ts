/** The SQLite database of submissions, of the result log and of the results written to users' folders. A pure worker never creates it. */

import { existsSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import { CodedError, MiB, tryOrUndefined } from '../../../../base/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { readDiskSpace, toWriteError } from '../disk.ts'

/** A row of `placed` ends when its path is written again, so `made` keeps a copy. */
const selectMade = (row: string): string =>
  `SELECT ${['size', 'mtimeMs', 'ino'].map((name) => `${row}.result ->> '$.local.${name}' AS ${name}`).join(', ')},
  abs(${row}.result ->> '$.task') AS task, ${row}.folder || '/' || ${row}.path AS path`
const isMadeFile = (row: string): string =>
  `${row}.result ->> '$.local.ino' > 0 AND ${row}.result ->> '$.task' != 0`

const SCHEMA = `PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
CREATE TABLE IF NOT EXISTS results (revision INTEGER PRIMARY KEY AUTOINCREMENT, folder, id, task INTEGER, state, atUnixMs, body);
CREATE INDEX IF NOT EXISTS of_folder ON results (folder);
CREATE INDEX IF NOT EXISTS of_task ON results (task);
CREATE INDEX IF NOT EXISTS of_state ON results (state, folder);
CREATE TABLE IF NOT EXISTS placed (folder, path, result, isNew, UNIQUE (folder, path));
CREATE TABLE IF NOT EXISTS deferred (folder, path, result, UNIQUE (folder, path));
CREATE TABLE IF NOT EXISTS submissions (task INTEGER PRIMARY KEY, last, folder, atUnixMs, base, request, body);
CREATE INDEX IF NOT EXISTS submitted_from ON submissions (folder, atUnixMs);
CREATE TABLE IF NOT EXISTS made AS ${selectMade('placed')} FROM placed WHERE ${isMadeFile('placed')};
CREATE INDEX IF NOT EXISTS of_version ON made (size, mtimeMs);
CREATE TRIGGER IF NOT EXISTS was_made AFTER INSERT ON placed WHEN ${isMadeFile('new')} BEGIN
  INSERT INTO made ${selectMade('new')};
END`

/** SQLITE_CORRUPT and SQLITE_NOTADB. */
const DAMAGE_CODES = [11, 26]

export class Database {
  readonly file: string
  private readonly statements = new Map<string, StatementSync>()
  private open: DatabaseSync | undefined

  private readonly barrier: WriteBarrier

  /** @param barrier syncs the write-ahead log. With `synchronous = FULL`, SQLite would do that after each statement, and block the process. */
  constructor(file: string, barrier: WriteBarrier) {
    this.file = file
    this.barrier = barrier
  }

  get exists(): boolean {
    return existsSync(this.file)
  }

  close(): void {
    this.open?.close()
    this.open = undefined
    this.statements.clear()
  }

  /** @throws CodedError `files.disk_full`, `files.unwritable`, `files.log_damaged` */
  query<Row>(sql: string, ...values: readonly SQLInputValue[]): Row[] {
    try {
      if (this.open === undefined) mkdirSync(dirname(this.file), { recursive: true })
      this.open ??= new (process.getBuiltinModule('node:sqlite').DatabaseSync)(this.file)
      if (this.statements.size === 0) this.open.exec(SCHEMA)
      const statement = this.statements.get(sql) ?? this.open.prepare(sql)
      this.statements.set(sql, statement)
      if (!sql.startsWith('SELECT')) this.barrier.add(`${this.file}-wal`)
      return statement.all(...values) as Row[]
    } catch (cause) {
      if (DAMAGE_CODES.includes(Object(cause).errcode))
        throw new CodedError('files.log_damaged', { path: this.file }, { cause })
      // Detect a full disk from the free space, because SQLite reports it with several different codes.
      const isFull = (tryOrUndefined(() => readDiskSpace(dirname(this.file)).freeBytes) ?? MiB) < MiB
      throw isFull
        ? new CodedError('files.disk_full', { path: this.file }, { cause })
        : toWriteError(cause, this.file)
    }
  }
}
