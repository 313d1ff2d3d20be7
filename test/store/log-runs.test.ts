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
