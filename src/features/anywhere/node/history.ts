/**
 * Stores summaries of tasks that the journal has dropped, in SQLite (ADR 0079). Nothing is kept in memory, and the file is created on
 * first write. No task depends on the history, so its failures are only logged.
 */

import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import type { Logger } from '../../../base/index.ts'
import { type AgeMeter, LIMITS, type TaskId } from '../../../base/index.ts'
import { type TaskQuery, type TaskView, taskSchema } from '../../../node/control/index.ts'
import { SqliteFile } from '../../../store/index.ts'
import {
  abridgeTaskView,
  matchesTaskQuery,
  mergeTaskPages,
  nameOfTask,
  searchTextOf,
  splitSearchWords,
  type TaskPageSlice,
} from '../listing.ts'

/** A row's key is its submission time in ms times this factor, plus a serial number. Every index is then sorted by submission time. */
const KEYS_PER_MS = 4096
/** Counting rows is slower than inserting, so the limits are enforced only once per this many inserts. */
const TRIM_EVERY = 500
/** The shortest search word that the trigram index can find. */
const INDEXED_CHARS_MIN = 3

/** SQL for a task's duration. The longest duration limits how far back a search for recently ended tasks must scan. */
const DURATION = `ended - key / ${KEYS_PER_MS}`

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS tasks (key INTEGER PRIMARY KEY, id TEXT UNIQUE, ended INTEGER, state TEXT, name TEXT, nodes TEXT, part_of TEXT, text TEXT);
  CREATE TABLE IF NOT EXISTS views (key INTEGER PRIMARY KEY, json TEXT);
  CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(text, tokenize = 'trigram case_sensitive 1', content = '', contentless_delete = 1);
  CREATE INDEX IF NOT EXISTS by_name ON tasks (name);
  CREATE INDEX IF NOT EXISTS by_part ON tasks (part_of);
  CREATE INDEX IF NOT EXISTS by_state ON tasks (state, part_of);
  CREATE INDEX IF NOT EXISTS by_duration ON tasks (${DURATION});
  CREATE TRIGGER IF NOT EXISTS removed AFTER DELETE ON tasks BEGIN
    DELETE FROM views WHERE key = old.key; DELETE FROM words WHERE rowid = old.key;
  END`

interface HistoryInit {
  readonly path: string
  readonly clockHistory: AgeMeter
  readonly logger: Pick<Logger, 'warn'>
  readonly tasksMax?: number
}

export class TaskHistory {
  private readonly init: HistoryInit
  private readonly file: SqliteFile
  private untrimmed = TRIM_EVERY

  constructor(init: HistoryInit) {
    this.init = init
    this.file = new SqliteFile({ ...init, schema: SCHEMA, what: 'the history of tasks' })
  }

  /** Replaces existing tasks with the same id. */
  add(tasks: readonly TaskView[]): void {
    if (tasks.length === 0) return
    this.file.use(true, (database) => {
      database.exec('BEGIN')
      insert(database, tasks)
      this.untrimmed += tasks.length
      if (this.untrimmed >= TRIM_EVERY) this.trim(database)
      database.exec('COMMIT')
    })
  }

  /** As `add`, and resolves when the tasks are on disk. */
  async save(tasks: readonly TaskView[]): Promise<void> {
    this.add(tasks)
    if (tasks.length > 0) await this.file.sync()
  }

  get(id: TaskId): TaskView | undefined {
    const task = this.search({ idPrefix: id, members: 'all', limit: 1 }, id).tasks[0]
    return task?.taskId === id ? task : undefined
  }

  search(query: TaskQuery, id?: TaskId): TaskPageSlice {
    const since = query.sinceUnixMs ?? 0
    const tasks: TaskView[] = []
    this.file.use(false, (database) => {
      // Drop states that no row has. Otherwise every listing's query for unfinished tasks would scan the whole table.
      const hasState = database.prepare('SELECT 1 FROM tasks WHERE state = ? LIMIT 1')
      const states = query.states?.filter((state) => hasState.get(state) !== undefined)
      if (states?.length === 0) return
      const { sql, values } = buildSelect({ ...query, states }, since, id)
      const view = database.prepare('SELECT json FROM views WHERE key = ?')
      for (const { key = null } of prepareWithBigInts(database, sql).iterate(...values)) {
        const { data: task } = taskSchema.safeParse(JSON.parse(String(view.get(key)?.['json'])))
        if (task === undefined || !matchesTaskQuery(task, query)) continue
        if (this.isExpired(task.endedUnixMs ?? task.createdUnixMs)) continue
        // Past the limit, still read the tasks created in the same millisecond, because their keys are not in listing order.
        if (tasks.length > query.limit && task.createdUnixMs !== tasks.at(-1)?.createdUnixMs) break
        tasks.push(task)
      }
    })
    return mergeTaskPages([{ tasks, next: undefined }], query.limit)
  }

  close(): void {
    this.file.close()
  }

  private isExpired(endedUnixMs: number): boolean {
    return this.init.clockHistory.measureAge(endedUnixMs) > LIMITS.historyKeptMs
  }

  private trim(database: DatabaseSync): void {
    const { tasksMax = LIMITS.historyTasksMax } = this.init
    // Only the earliest rows are examined. There are more of them than are added until the next trim.
    const earliest = database
      .prepare('SELECT id, ended FROM tasks ORDER BY key LIMIT ?')
      .all(2 * this.untrimmed)
    const remove = prepareWithBigInts(database, 'DELETE FROM tasks WHERE id = ?')
    for (const { id = null, ended } of earliest) if (this.isExpired(Number(ended))) remove.run(id)
    // Array members have a separate limit, so that one large array cannot evict all other tasks.
    for (const kind of ['part_of IS NULL', 'part_of IS NOT NULL']) {
      const first = `SELECT key FROM tasks WHERE ${kind} ORDER BY key DESC LIMIT 1 OFFSET ?`
      prepareWithBigInts(database, `DELETE FROM tasks WHERE ${kind} AND key <= (${first})`).run(tasksMax)
    }
    this.untrimmed = 0
  }
}

/** Reads keys as bigints, because from the year 2039 they do not fit into a `number`. Each `run` reads the last inserted key too. */
const prepareWithBigInts = (database: DatabaseSync, sql: string): StatementSync =>
  database.prepare(sql, { readBigInts: true })

const firstKeyAt = (unixMs: number): bigint => BigInt(Math.floor(unixMs)) * BigInt(KEYS_PER_MS)

function insert(database: DatabaseSync, tasks: readonly TaskView[]): void {
  const remove = prepareWithBigInts(database, 'DELETE FROM tasks WHERE id = ?')
  const nextKey = prepareWithBigInts(
    database,
    'SELECT coalesce(max(key) + 1, :first) AS key FROM tasks WHERE key >= :first AND key < :end',
  )
  const row = prepareWithBigInts(database, 'INSERT INTO tasks VALUES (?, ?, ?, ?, ?, ?, ?, ?)')
  const view = prepareWithBigInts(database, 'INSERT INTO views VALUES (?, ?)')
  const words = prepareWithBigInts(database, 'INSERT INTO words (rowid, text) VALUES (?, ?)')
  for (const task of tasks.map(abridgeTaskView)) {
    const { taskId, createdUnixMs, endedUnixMs = createdUnixMs, state, partOf = null } = task
    remove.run(taskId)
    const { key = null } =
      nextKey.get({ first: firstKeyAt(createdUnixMs), end: firstKeyAt(createdUnixMs + 1) }) ?? {}
    const nodes = [task.node, ...(task.members ?? []).map(({ node }) => node)].join(' ')
    const text = `${taskId} ${searchTextOf(task)}`
    row.run(key, taskId, endedUnixMs, state, nameOfTask(task), nodes, partOf, text)
    view.run(
      key,
      JSON.stringify({ ...task, source: 'history' }, (_, field: unknown) => field ?? null),
    )
    if (partOf === null) words.run(key, text)
  }
}

/** Builds the SQL that preselects rows. `matchesTaskQuery` applies the exact filter. */
function buildSelect(query: TaskQuery, since: number, id?: TaskId): { sql: string; values: SQLInputValue[] } {
  const { states, name, idPrefix, node, partOf, members, before } = query
  const isFolded = partOf === undefined && members !== 'all'
  const indexed = isFolded
    ? splitSearchWords(query).filter((word) => [...word].length >= INDEXED_CHARS_MIN)
    : []
  const key = indexed.length > 0 ? 'words.rowid' : 'tasks.key'
  // A unary `+` stops SQLite from using the indexes on state and parent. They are slower than a lookup by name or id, and slow a text scan down.
  const isSelective = (name ?? idPrefix ?? partOf) !== undefined
  const isScan = node !== undefined || splitSearchWords(query).length > 0
  const plus = isSelective || isScan ? '+' : ''
  const conditions: (readonly [string, ...SQLInputValue[]] | false | undefined)[] = [
    ['ended >= ?', since],
    query.sinceUnixMs !== undefined &&
      !isSelective && [
        `${key} >= (? - (SELECT max(${DURATION}) FROM tasks)) * ${KEYS_PER_MS}`,
        BigInt(Math.floor(since)),
      ],
    indexed.length > 0 && [
      'words MATCH ?',
      indexed.map((word) => `"${word.replaceAll('"', '""')}"`).join(' '),
    ],
    ...splitSearchWords(query).map((word) => ['instr(tasks.text, ?)', word] as const),
    isFolded && [`${plus}part_of IS NULL`],
    partOf && ['part_of = ?', partOf],
    // Use the `by_state` index only for one state without array members. Only then does it return the rows in listing order.
    states && [
      `${isFolded && states.length === 1 ? plus : '+'}state IN (${states.map(() => '?').join()})`,
      ...states,
    ],
    name !== undefined && ['name = ?', name],
    id && ['id = ?', id],
    idPrefix !== undefined && ['id >= ? AND id < ?', idPrefix, `${idPrefix}:`],
    query.onlyRestarted && [`instr((SELECT json FROM views WHERE views.key = tasks.key), '"restarts"')`],
    node !== undefined && ['instr(nodes, ?)', node],
    before && [`${key} < ?`, firstKeyAt(before.createdUnixMs + 1)],
  ]
  const used = conditions.filter((one) => typeof one === 'object')
  const from = indexed.length > 0 ? 'words CROSS JOIN tasks ON tasks.key = words.rowid' : 'tasks'
  return {
    sql: `SELECT tasks.key FROM ${from} WHERE ${used.map(([text]) => text).join(' AND ')} ORDER BY ${key} DESC`,
    values: used.flatMap(([, ...values]) => values),
  }
}
