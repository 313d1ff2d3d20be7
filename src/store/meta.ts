import type { BatchWriter } from './batch-writer.ts'
import type { RecordSet } from './record-set.ts'

/** Small named values of this node, such as its incarnation number and its address table. All are held in memory. */
export interface MetaStore {
  /** Returns the stored value. A `put` becomes visible only once it has resolved. */
  get(key: string): Uint8Array | undefined
  /** Resolves when the value has reached the disk. @throws CodedError `store.write_failed` */
  put(key: string, value: Uint8Array): Promise<void>
}

/** A `MetaStore` whose values can also be listed and removed. */
export interface ListableMetaStore extends MetaStore {
  /** The values whose keys begin with the prefix. */
  list(prefix: string): readonly Uint8Array[]
  /** @throws CodedError `store.write_failed` */
  remove(keys: readonly string[]): Promise<void>
}

export class MetaRecords implements ListableMetaStore {
  private readonly writer: BatchWriter
  private readonly records: RecordSet
  private readonly values: Map<string, Uint8Array>

  private constructor(writer: BatchWriter, records: RecordSet, values: Map<string, Uint8Array>) {
    this.writer = writer
    this.records = records
    this.values = values
  }

  static async open(writer: BatchWriter, records: RecordSet): Promise<MetaRecords> {
    return new MetaRecords(writer, records, await records.load())
  }

  get(key: string): Uint8Array | undefined {
    return this.values.get(key)
  }

  list(prefix: string): readonly Uint8Array[] {
    return [...this.values].flatMap(([key, value]) => (key.startsWith(prefix) ? [value] : []))
  }

  async remove(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return
    await this.writer.write(this.records.change(keys.map((name) => ({ name, value: undefined }))))
    for (const key of keys) this.values.delete(key)
  }

  async put(key: string, value: Uint8Array): Promise<void> {
    await this.writer.write(this.records.change([{ name: key, value }]))
    this.values.set(key, value)
  }
}
