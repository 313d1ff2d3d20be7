/**
 * Reads the records of a LevelDB from its files, without LevelDB. It serves to inspect a store that may be damaged: it
 * writes and repairs nothing, no assertion of LevelDB can end the process, and the data after a damage is read all the
 * same. It holds all records in memory, so a running node does not use it.
 *
 * LevelDB gives every change a sequence number. The change of a key with the highest number counts,
 * whatever file it is in (db/dbformat.h, db/write_batch.cc of LevelDB).
 */
import type { CodedError } from '../base/index.ts'
import type { RecordSource, StoreRecordVisitor } from './engine.ts'
import { LevelDbByteReader } from './level-bytes.ts'
import { readLevelFolder } from './level-folder.ts'
import { corruptStoreError } from './record.ts'
import { parseLevelDbBlock } from './table-file.ts'

/** A key in a table is followed by the sequence number (7 bytes) and the kind (1 byte) of the change. */
const TAG_BYTES = 8
/** A batch in a log begins with the number of its first change (8 bytes) and the number of changes (4 bytes). */
const BATCH_HEADER_BYTES = 12
const VALUE = 1

interface Change {
  readonly sequence: number
  /** `undefined` for a deletion. */
  readonly value: Buffer | undefined
}

export class OfflineLevelDbReader implements RecordSource {
  readonly path: string
  private readonly changes = new Map<string, Change>()

  private constructor(path: string) {
    this.path = path
  }

  /** @param onDamage receives an error for every part that cannot be read. */
  static async read(path: string, onDamage: (damage: CodedError) => void): Promise<OfflineLevelDbReader> {
    const snapshot = new OfflineLevelDbReader(path)
    const check = (isSound: boolean, what: string) => {
      if (!isSound) onDamage(corruptStoreError(path, what))
    }
    await readLevelFolder(path, onDamage, {
      block: (block) => check(snapshot.addBlock(block), 'a block of a table, which cannot be read'),
      batch: (batch) => check(snapshot.addBatch(batch), 'a batch of a log file, which cannot be read'),
    })
    return snapshot
  }

  async scan(prefix: number, visit: StoreRecordVisitor): Promise<void> {
    const keys = [...this.changes.keys()].filter((key) => key.charCodeAt(0) === prefix).sort()
    for (const key of keys) {
      const value = this.changes.get(key)?.value
      if (value !== undefined) visit(Buffer.from(key, 'latin1'), value)
    }
  }

  private addBlock(block: Buffer): boolean {
    const entries = parseLevelDbBlock(block)
    for (const { key, value } of entries ?? []) {
      const nameBytes = key.length - TAG_BYTES
      if (nameBytes < 0) return false
      const sequence = key.readUIntLE(nameBytes + 1, 6)
      this.add(key.subarray(0, nameBytes), { sequence, value: key[nameBytes] === VALUE ? value : undefined })
    }
    return entries !== undefined
  }

  private addBatch(batch: Buffer): boolean {
    if (batch.length < BATCH_HEADER_BYTES) return false
    let sequence = batch.readUIntLE(0, 6)
    const bytes = new LevelDbByteReader(batch.subarray(BATCH_HEADER_BYTES))
    while (!bytes.atEnd) {
      const kind = bytes.take(1)?.[0]
      const key = bytes.text()
      const value = kind === VALUE ? bytes.text() : undefined
      if (key === undefined || (kind === VALUE && value === undefined)) return false
      this.add(key, { sequence, value })
      sequence += 1
    }
    return true
  }

  private add(key: Buffer, change: Change): void {
    const text = key.toString('latin1')
    const known = this.changes.get(text)
    if (known === undefined || known.sequence < change.sequence) this.changes.set(text, change)
  }
}
