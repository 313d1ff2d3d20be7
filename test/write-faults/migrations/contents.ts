/** All that a disk holds, in a form that two migrations of the same data have in common. */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { inspect } from 'node:util'
import type { NodeStores } from '../../../src/store/index.ts'

export type Contents = Map<string, string>

/** The stores are read through their interface, and a database with its journal. */
const NOT_READ_AS_FILE = /\/db\/|\/db\.mark|-(wal|shm)$|^unrelated$/
const DATABASE = /\.(db|sqlite)$/

const digest = (bytes: Uint8Array | string): string => createHash('sha256').update(bytes).digest('hex')
const describe = (value: unknown): string =>
  digest(inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null }))

export async function readStores(stores: NodeStores): Promise<Contents> {
  const contents: Contents = new Map([
    ['format', String(stores.format)],
    ['Raft log', describe(await stores.log.load())],
    ['replicated state', describe(await stores.state.load())],
  ])
  for (const value of stores.meta.list('')) contents.set(`value ${Buffer.from(value).toString('base64')}`, '')
  for (const name of ['submitterJournal', 'workerJournal'] as const)
    for (const { key, value } of await stores[name].load()) contents.set(`${name} ${key}`, digest(value))
  return contents
}

export function readFiles(root: string): Contents {
  const contents: Contents = new Map()
  for (const entry of readdirSync(root, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    const name = relative(root, path)
    if (entry.isSymbolicLink()) contents.set(name, readlinkSync(path))
    if (!entry.isFile() || NOT_READ_AS_FILE.test(name)) continue
    if (!DATABASE.test(name)) contents.set(name, digest(readFileSync(path)))
    else for (const [table, rows] of readTables(path)) contents.set(`${name} ${table}`, rows)
  }
  return contents
}

function readTables(path: string): Contents {
  using database = new DatabaseSync(path, { readBigInts: true })
  const tables = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").all()
  return new Map(
    tables.map(({ name }) => [
      String(name),
      describe(database.prepare(`SELECT * FROM "${name}"`).all().map(describe).sort()),
    ]),
  )
}

/** A fault may leave more behind, such as a draft. */
export const listLost = (wanted: Contents, found: Contents): readonly string[] =>
  [...wanted].flatMap(([name, value]) =>
    found.get(name) === value ? [] : `${name.slice(0, 200)} ${found.has(name) ? 'differs' : 'is missing'}`,
  )
