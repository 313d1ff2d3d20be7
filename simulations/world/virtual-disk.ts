/**
 * The disk of one machine: the store's own `MemoryDisk`, with the duration of synced writes and with faults. This file
 * contains everything that the simulator knows about the fault interface of the store.
 */

import { present, type Random } from '../../src/base/index.ts'
import { type NodeStores, writeSalvagedRecords } from '../../src/store/index.ts'
import type { EventQueue } from './event-queue.ts'
import { MemoryDisk, openMemoryStores } from './memory-disk.ts'

export interface DiskQuality {
  /** Duration of a synced write. */
  readonly writeMsMin: number
  readonly writeMsMax: number
  /** Part of the writes that take up to `SPIKE_TIMES` as long. */
  readonly spikePart: number
}

/**
 * Damage to the records of a disk. `torn`: only a part of the write under way arrived; `lied`: the newest batches,
 * which the disk had acknowledged, are lost; `flipped`: one bit has changed; `emptied`: the disk was replaced.
 */
export type Damage = 'torn' | 'lied' | 'flipped' | 'emptied'

const SPIKE_TIMES = 30
/** Longer delays are simulated as a stalled disk. */
const WRITE_MS_MAX = 3000
/** A write that outlasts an election timeout is a fault too: it deposes a leader. */
const HEALED_WRITE_MS_MAX = 100
/** Interval at which a stalled write checks whether the stall is over. */
const STALL_POLL_MS = 100
/**
 * Largest part that is kept of a write of output that a crash interrupts. Tasks in a simulation print about this much.
 */
const OUTPUT_BYTES_KEPT_MAX = 200
/** Largest number of acknowledged batches that a disk may lose. */
const LOST_BATCHES_MAX = 3

type Kept = Parameters<typeof writeSalvagedRecords>[1]
const NOTHING_KEPT: Kept = { meta: new Map(), submitterJournal: new Map(), workerJournal: new Map() }

export class VirtualDisk {
  private readonly queue: EventQueue
  private readonly random: Random
  private readonly quality: DiskQuality
  private disk: MemoryDisk
  private readonly path: string
  /** Number of batches written since this disk was new, without those that were lost. */
  private batches = 0
  /**
   * Number of newest batches that the high-water mark does not count, because a crash lost the newest mark or kept a
   * batch that was not acknowledged.
   */
  private unmarked = 0
  private stalledUntilMs = 0
  private longestWriteMs = WRITE_MS_MAX
  private readonly slow = new Set<{ readonly times: number }>()
  /** Reports the end of a write to the process that waits for it. A process that stands still learns of it later. */
  tellProcess: (work: () => void) => void = (work) => work()
  /** Ends the write under way, if there is one. A crash clears it, so the writer never gets an answer. */
  private finish: (() => void) | undefined
  /** Number of crashes of the process or the power. */
  private crashes = 0
  /** The disk before it was damaged, from which `populi store rejoin` reads what is still readable. */
  private undamaged: MemoryDisk | undefined

  constructor(queue: EventQueue, random: Random, quality: DiskQuality, path: string) {
    this.queue = queue
    this.random = random
    this.quality = quality
    this.path = path
    this.disk = this.blank()
  }

  /** Opens the store for a process that starts. @throws CodedError as a real store does. */
  async open(): Promise<NodeStores> {
    const stores = await openMemoryStores(this.disk, { create: false })
    this.unmarked = 0
    return stores
  }

  /** Writes what `populi init` or `join` does, before the world begins. These writes take no time. */
  async prepare(write: (stores: NodeStores) => Promise<void>): Promise<void> {
    this.disk.beforeWrite = undefined
    for (const folder of Object.values(this.disk.outputs)) folder.beforeWrite = undefined
    const stores = await openMemoryStores(this.disk, { create: true })
    await write(stores)
    await stores.close()
    this.slowDownWrites(this.disk)
  }

  /** The process or the power has failed. The write under way is on the disk completely or not at all. */
  crash(): string {
    const isWriting = this.disk.inFlightOperations > 0
    const inFlight = this.random.float() < 0.5 ? 'kept' : 'lost'
    const mark = this.random.float() < 0.5 ? 'kept' : 'behind'
    const outputBytes = this.random.float() < 0.5 ? this.random.integer(1, OUTPUT_BYTES_KEPT_MAX) : 0
    this.finish = undefined
    this.crashes += 1
    this.unmarked += (mark === 'behind' ? 1 : 0) + (isWriting && inFlight === 'kept' ? 1 : 0)
    this.disk.crash({ inFlight, mark, outputBytes })
    this.disk.setWrites('sound')
    return isWriting ? `${inFlight}, mark ${mark}` : `none, mark ${mark}`
  }

  /** The power fails and the disk is damaged. @returns a description for the timeline. */
  damage(damage: Damage): string {
    const operations = this.disk.inFlightOperations
    if (this.disk.records.size > 0) this.undamaged ??= copyOf(this.disk)
    this.finish = undefined
    this.crashes += 1
    if (damage === 'torn' && operations > 1) {
      const torn = this.random.integer(1, operations - 1)
      this.disk.crash({ inFlight: { torn } })
      return `${torn} of ${operations} operations of the batch under way`
    }
    this.disk.crash()
    this.disk.setWrites('sound')
    switch (damage) {
      case 'torn':
        return 'no write was under way'
      case 'lied': {
        // A loss of only those batches that the high-water mark does not count cannot be detected afterwards (ADR
        // 0004). That would be two faults at once, which the store does not promise to survive.
        const { unmarked } = this
        const count = Math.min(this.batches, this.random.integer(unmarked + 1, LOST_BATCHES_MAX + unmarked))
        if (count <= unmarked) return 'the disk had no batch that the mark counts'
        this.unmarked = 0
        this.disk.loseBatches(count)
        this.batches -= count
        return `${count} acknowledged batches are gone`
      }
      case 'flipped': {
        if (this.disk.bits === 0) return 'the disk was empty'
        const at = this.random.integer(0, this.disk.bits - 1)
        this.disk.flipBit(at)
        return `bit ${at}`
      }
      case 'emptied':
        this.disk = this.blank()
        this.batches = 0
        this.undamaged = undefined
        return 'everything'
    }
  }

  /** A copy of the current state, like a backup of a running node. */
  copy(): MemoryDisk {
    return copyOf(this.disk)
  }

  /** Replaces the database by a copy. The output of tasks lies beside the database and stays. */
  putBack(copy: MemoryDisk): void {
    this.crash()
    this.replace(copyOf(copy))
  }

  /** The damage had no effect, because the store could be opened. */
  isSound(): void {
    this.undamaged = undefined
  }

  /** `populi store rejoin`: creates a new store with the journals that could be read. */
  async rebuild(): Promise<void> {
    const kept = this.undamaged === undefined ? NOTHING_KEPT : await keptOf(this.undamaged)
    const fresh = new MemoryDisk(this.path)
    await writeSalvagedRecords(fresh.open(), kept)
    this.replace(fresh)
  }

  private replace(disk: MemoryDisk): void {
    const { outputs } = this.disk
    this.undamaged = undefined
    this.unmarked = 0
    this.batches = 0
    this.disk = disk
    // Output of tasks lies beside the database, so it is kept.
    for (const end of ['submitter', 'worker'] as const)
      for (const [name, content] of outputs[end].files) this.disk.outputs[end].files.set(name, content)
    this.slowDownWrites(this.disk)
  }

  /** Nothing is written for `ms`. */
  stall(ms: number): void {
    this.stalledUntilMs = Math.max(this.stalledUntilMs, this.queue.nowMs + ms)
  }

  /**
   * Multiplies the duration of writes by `times` until the returned function is called. If there are several such
   * faults, the largest factor applies.
   */
  slowDown(times: number): () => void {
    const slowness = { times }
    this.slow.add(slowness)
    return () => this.slow.delete(slowness)
  }

  /** The next write fails, or waits for free space, and so do all others until the process ends. */
  fail(how: 'failing' | 'full'): void {
    this.disk.setWrites(how)
  }

  /** Ends all faults of the disk, so that new writes succeed. */
  heal(): void {
    this.longestWriteMs = HEALED_WRITE_MS_MAX
    this.disk.setWrites('sound')
    this.stalledUntilMs = 0
    this.queue.after(0, () => this.finish?.())
  }

  private blank(): MemoryDisk {
    const disk = new MemoryDisk(this.path)
    this.slowDownWrites(disk)
    return disk
  }

  private slowDownWrites(disk: MemoryDisk): void {
    disk.beforeWrite = () => this.delay()
    for (const folder of Object.values(disk.outputs)) folder.beforeWrite = () => this.delayOutput()
  }

  /**
   * Delays a write of output. There are many such files, and each write takes its own time. After a crash the writer
   * gets no answer.
   */
  private delayOutput(): Promise<void> {
    const { crashes } = this
    return new Promise((resolve) => {
      const finish = (): void => {
        if (this.crashes !== crashes) return
        const stallMs = this.stalledUntilMs - this.queue.nowMs
        if (stallMs > 0) this.queue.after(Math.min(stallMs, STALL_POLL_MS), finish)
        else this.tellProcess(resolve)
      }
      this.queue.after(this.writeMs(), finish)
    })
  }

  private delay(): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        if (this.finish !== finish) return
        const stallMs = this.stalledUntilMs - this.queue.nowMs
        if (stallMs > 0) return void this.queue.after(Math.min(stallMs, STALL_POLL_MS), finish)
        this.finish = undefined
        this.batches += 1
        this.tellProcess(resolve)
      }
      this.finish = finish
      this.queue.after(this.writeMs(), finish)
    })
  }

  private writeMs(): number {
    const { writeMsMin, writeMsMax, spikePart } = this.quality
    const usual = writeMsMin + this.random.float() * (writeMsMax - writeMsMin)
    const spike = this.random.float() < spikePart ? 1 + this.random.float() * (SPIKE_TIMES - 1) : 1
    return Math.min(
      this.longestWriteMs,
      usual * spike * Math.max(1, ...[...this.slow].map(({ times }) => times)),
    )
  }
}

function copyOf(disk: MemoryDisk): MemoryDisk {
  const copy = new MemoryDisk(disk.path)
  for (const [key, value] of disk.records) copy.records.set(key, value.slice())
  copy.mark = disk.mark
  return copy
}

async function keptOf(disk: MemoryDisk): Promise<Kept> {
  const stores = await openMemoryStores(disk, { create: false })
  const read = async (journal: NodeStores['submitterJournal']) =>
    new Map((await journal.load()).map(({ key, value }) => [key, present(value, 'a stored value')]))
  return {
    meta: new Map(),
    submitterJournal: await read(stores.submitterJournal),
    workerJournal: await read(stores.workerJournal),
  }
}
