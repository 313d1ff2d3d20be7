/**
 * One table: rows in memory, and records under `<name>/<key>` in the store.
 *
 * A write only records the key. The row is encoded when the changes are taken, once per batch of entries. So a session
 * that answered fifty requests in a batch is encoded once, and a lease that was granted and released within one batch
 * causes no change.
 */
import type { RowFormat } from './rows.ts'
import type { RecordChange } from './state-store.ts'

export class ReplicatedTable<Row> {
  readonly name: string
  private readonly format: RowFormat<Row>
  private readonly rows = new Map<string, Row>()
  /** The keys changed since the last `takeChanges`, each mapped to whether the store already has a value for it. */
  private readonly written = new Map<string, boolean>()

  constructor(name: string, format: RowFormat<Row>) {
    this.name = name
    this.format = format
  }

  get size(): number {
    return this.rows.size
  }

  get(key: string | number): Row | undefined {
    return this.rows.get(String(key))
  }

  values(): IterableIterator<Row> {
    return this.rows.values()
  }

  entries(): IterableIterator<[string, Row]> {
    return this.rows.entries()
  }

  /** Inserts or replaces a row. In iteration order, a new row goes last and a replaced row keeps its position. */
  put(key: string | number, row: Row): void {
    const name = String(key)
    if (!this.written.has(name)) this.written.set(name, this.rows.has(name))
    this.rows.set(name, row)
  }

  /** Stores the row and moves it to the end of the iteration order. */
  putLast(key: string | number, row: Row): void {
    this.put(key, row)
    this.makeLast(key)
  }

  /** Moves a row to the end of the iteration order. The order is not persisted. */
  makeLast(key: string | number): void {
    const name = String(key)
    const row = this.rows.get(name)
    if (row === undefined) return
    this.rows.delete(name)
    this.rows.set(name, row)
  }

  delete(key: string | number): void {
    const name = String(key)
    if (!this.rows.delete(name)) return
    const isStored = this.written.get(name) ?? true
    if (isStored) this.written.set(name, true)
    else this.written.delete(name)
  }

  /** Loads a row from the store. @throws CodedError `wire.malformed` */
  restore(key: string, value: Uint8Array): void {
    this.rows.set(key, this.format.decode(value))
  }

  /** Every row as a record, in no particular order. */
  records(): [key: string, value: Uint8Array][] {
    return [...this.rows].map(([key, row]) => [`${this.name}/${key}`, this.format.encode(row)])
  }

  /** The changes since the last call. */
  takeChanges(): RecordChange[] {
    const changes = [...this.written.keys()].map((key): RecordChange => {
      const row = this.rows.get(key)
      return { key: `${this.name}/${key}`, value: row === undefined ? undefined : this.format.encode(row) }
    })
    this.written.clear()
    return changes
  }
}
