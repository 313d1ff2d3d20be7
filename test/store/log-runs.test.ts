/**
 * Entries that were written together lie in one record. The log has to stay correct whatever is appended, replaced,
 * compacted or taken over by a snapshot, even in the middle of a record, and whichever compacted records a crash brings
 * back.
 */

import { expect, test } from 'vitest'
import { MemoryDisk, openMemoryStores } from '../../simulations/world/memory-disk.ts'
import { logIndex, Random, term } from '../../src/base/index.ts'
import type { Entry, LogBase } from '../../src/raft/index.ts'
import type { NodeStores } from '../../src/store/index.ts'
import { entryKey, writeUint64 } from '../../src/store/keyspace.ts'
import { decodeIntegrityLedger, encodeIntegrityLedger } from '../../src/store/ledger.ts'
import { RecordDraft } from '../../src/store/record.ts'
import { bytes, entry, hardState, NO_BASE } from './samples.ts'

const LIVES = 250
const STEPS = 60

/** A disk that, at a crash, brings back some of the discarded records that were not written since. */
class ForgetfulDisk extends MemoryDisk {
  private readonly discarded = new Map<string, Uint8Array>()

  override discard(...[engine, from, to]: Parameters<MemoryDisk['discard']>): void {
    for (const [key, value] of this.records) if (key >= from && key <= to) this.discarded.set(key, value)
    super.discard(engine, from, to)
  }

  bringBack(random: Random): void {
    for (const [key, value] of this.discarded)
      if (!this.records.has(key) && random.float() < 0.3) this.records.set(key, value)
  }
}

/** There is much to compare, and comparing text is much faster. */
const told = ({ base, entries }: { readonly base: LogBase; readonly entries: readonly Entry[] }): string =>
  [base, ...entries]
    .map((one) => `${one.index}:${one.term}:${'data' in one ? one.data.length : ''}`)
    .join(' ')

class Incarnation {
  base: LogBase = NO_BASE
  entries: Entry[] = []
  private readonly random: Random
  private readonly disk = new ForgetfulDisk()
  private applied = 0
  private term = 1

  constructor(seed: number) {
    this.random = new Random(seed)
  }

  async run(): Promise<void> {
    let stores = await openMemoryStores(this.disk)
    for (let step = 0; step < STEPS; step += 1) {
      await this.change(stores)
      if (this.random.float() < 0.2) {
        // The deferred changes join the next batch.
        await stores.meta.put('flush', bytes(''))
        this.disk.crash()
        this.disk.bringBack(this.random)
        stores = await openMemoryStores(this.disk, { create: false })
      }
      expect(told(await stores.log.load())).toBe(told(this))
    }
  }

  private get last(): number {
    return this.base.index + this.entries.length
  }

  private async change(stores: NodeStores): Promise<void> {
    const { random } = this
    const chance = random.float()
    if (chance < 0.6) await this.append(stores, this.last + 1)
    else if (chance < 0.75) await this.append(stores, random.integer(this.applied + 1, this.last + 1))
    else if (chance < 0.97) await this.compact(stores)
    else await this.takeSnapshot(stores)
  }

  /** Replaces everything from `first` on. */
  private async append(stores: NodeStores, first: number): Promise<void> {
    if (first <= this.last) this.term += 1
    const count = this.random.integer(1, 6)
    const added = Array.from({ length: count }, (_, at) => entry(first + at, this.term))
    // Sometimes more than one record holds.
    if (this.random.float() < 0.05)
      added.push({ ...entry(first + count, this.term), data: new Uint8Array(70_000) })
    this.entries = [...this.entries.slice(0, first - 1 - this.base.index), ...added]
    await stores.log.append({ hardState: hardState(this.term, this.applied), entries: added })
  }

  private async compact(stores: NodeStores): Promise<void> {
    this.applied = this.random.integer(this.applied, this.last)
    await stores.state.commit(logIndex(this.applied), [])
    const index = this.random.integer(this.base.index, this.applied)
    const dropped = index - this.base.index
    const { term: inTerm } = this.entries[dropped - 1] ?? this.base
    if (dropped > 0) this.base = { index: logIndex(index), term: inTerm, configuration: bytes(`${index}`) }
    this.entries = this.entries.slice(dropped)
    await stores.log.compact(this.base)
  }

  private async takeSnapshot(stores: NodeStores): Promise<void> {
    const index = logIndex(this.random.integer(this.applied + 1, this.last + 3))
    this.term += 1
    this.base = { index, term: term(this.term), configuration: bytes('snapshot') }
    this.entries = []
    this.applied = index
    await stores.installSnapshot({
      hardState: hardState(this.term, index),
      base: this.base,
      records: new Map(),
    })
  }
}

test(`${LIVES} random lives of a log, with crashes`, async () => {
  for (let seed = 1; seed <= LIVES; seed += 1) await new Incarnation(seed).run()
})

/** The log as versions without runs wrote it: one record for each entry. */
async function logOfEntries(count: number): Promise<MemoryDisk> {
  const disk = new MemoryDisk()
  const stores = await openMemoryStores(disk)
  for (let index = 1; index <= count; index += 1)
    await stores.log.append({ hardState: hardState(1, 0), entries: [entry(index, 1)] })
  await stores.close()
  let previous = 0
  for (let index = 1; index <= count; index += 1) {
    const { data } = entry(index, 1)
    const draft = new RecordDraft(9, 13 + data.length)
    draft.bytes.set(entryKey(index))
    draft.bytes.writeUInt32BE(previous, draft.payloadAt)
    writeUint64(draft.bytes, draft.payloadAt + 4, 1)
    draft.bytes[draft.payloadAt + 12] = 1
    draft.bytes.set(data, draft.payloadAt + 13)
    const { key, value, check } = draft.seal(2)
    disk.records.set(Buffer.from(key).toString('latin1'), new Uint8Array(value))
    previous = check
  }
  const ledger = decodeIntegrityLedger('memory', Uint8Array.of(2), disk.records.get('\x02') ?? Buffer.of())
  const entries = { count, digest: previous }
  const { value } = encodeIntegrityLedger({ ...ledger, sections: { ...ledger.sections, entries } })
  disk.records.set('\x02', new Uint8Array(value))
  return disk
}

test('a log with one record for each entry can be read, replaced and compacted like one with runs', async () => {
  const disk = await logOfEntries(6)
  let stores = await openMemoryStores(disk, { create: false })
  const first = [1, 2, 3, 4, 5, 6].map((index) => entry(index, 1))
  expect((await stores.log.load()).entries).toEqual(first)
  await stores.log.append({ hardState: hardState(2, 3), entries: [entry(5, 2), entry(6, 2), entry(7, 2)] })
  await stores.state.commit(logIndex(6), [])
  await stores.log.compact({ ...NO_BASE, index: logIndex(2), term: term(1) })
  await stores.close()
  stores = await openMemoryStores(disk, { create: false })
  expect((await stores.log.load()).entries).toEqual([
    entry(3, 1),
    entry(4, 1),
    entry(5, 2),
    entry(6, 2),
    entry(7, 2),
  ])
  await stores.log.compact({ ...NO_BASE, index: logIndex(6), term: term(2) })
  await stores.close()
  expect((await (await openMemoryStores(disk, { create: false })).log.load()).entries).toEqual([entry(7, 2)])
})
