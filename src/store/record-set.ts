/**
 * One section of named, checked records, and the fingerprint that shows when one of them is missing.
 *
 * The digest is the exclusive or of the checks of all records, each mixed first. So adding, replacing or removing a
 * record costs the same however many records there are. Without the mixing it would be useless: a CRC is linear, so two
 * records that change in the same way (two tasks going from `running` to `ended`) would cancel out, and a batch with
 * both could vanish unnoticed.
 */
import type { StoreChange } from './batch-writer.ts'
import type { Operation, StorageEngine } from './engine.ts'
import { buildNamedRecordKey } from './keyspace.ts'
import type { Fingerprint, IntegrityLedger } from './ledger.ts'
import { encodeCheckedRecord, throwOnDamage } from './record.ts'
import { mixBits, type NamedSection, readSection } from './section-reader.ts'

/** A write to one named record. An `undefined` value deletes the record. */
export interface NamedChange {
  readonly name: string
  readonly value: Uint8Array | undefined
}

export class RecordSet {
  private readonly engine: StorageEngine
  private readonly section: NamedSection
  /** The mixed checksum of each record, needed to remove it from the digest when the record changes. Costs 8 bytes plus the name per record. */
  private readonly marks = new Map<string, number>()
  private digest = 0
  /** The records read by `open`, cached until the first `load` or change. */
  private opened: Map<string, Uint8Array> | undefined = new Map()

  private constructor(engine: StorageEngine, section: NamedSection) {
    this.engine = engine
    this.section = section
  }

  /** Reads and checks the section. @throws CodedError `store.corrupt`, `store.version` */
  static async open(
    engine: StorageEngine,
    section: NamedSection,
    ledger: IntegrityLedger,
  ): Promise<RecordSet> {
    const set = new RecordSet(engine, section)
    const visit = (name: string, { check, payload }: { check: number; payload: Uint8Array }) => {
      set.mark(name, mixBits(check))
      set.opened?.set(name, payload)
    }
    await readSection(engine, section, ledger.sections[section], visit, throwOnDamage)
    return set
  }

  get names(): Iterable<string> {
    return this.marks.keys()
  }

  /**
   * Returns all records, checked, in ascending order of their names' bytes. Must not run while a write is under way.
   */
  async load(): Promise<Map<string, Uint8Array>> {
    const { opened } = this
    this.opened = undefined
    if (opened !== undefined) return opened
    const records = new Map<string, Uint8Array>()
    const visit = (name: string, { payload }: { payload: Uint8Array }) => records.set(name, payload)
    await readSection(this.engine, this.section, this.fingerprint, visit, throwOnDamage)
    return records
  }

  change(changes: readonly NamedChange[]): StoreChange {
    const operations: Operation[] = []
    const marks: (number | undefined)[] = []
    for (const { name, value } of changes) {
      const key = buildNamedRecordKey(this.section, name)
      if (value === undefined) {
        operations.push({ type: 'del', key })
        marks.push(undefined)
      } else {
        const record = encodeCheckedRecord(key, value)
        operations.push({ type: 'put', key, value: record.value })
        marks.push(mixBits(record.check))
      }
    }
    const accept = () => {
      this.opened = undefined
      for (const [at, { name }] of changes.entries()) this.mark(name, marks[at])
      return { [this.section]: this.fingerprint }
    }
    return { operations, accept }
  }

  private get fingerprint(): Fingerprint {
    return { count: this.marks.size, digest: this.digest }
  }

  private mark(name: string, mark: number | undefined): void {
    this.digest = (this.digest ^ (this.marks.get(name) ?? 0) ^ (mark ?? 0)) >>> 0
    if (mark === undefined) this.marks.delete(name)
    else this.marks.set(name, mark)
  }
}
