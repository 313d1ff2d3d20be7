/**
 * A disk in memory that outlives the handles on it, as a real disk outlives processes. It serves simulations and tests:
 * every fault happens because the test asks for it, and nothing by chance. It has no timers; a write takes microtasks
 * unless `beforeWrite` or a stall holds it.
 *
 * Besides the records it holds the files of the output logs (`memory-files.ts`), which suffer the same faults.
 *
 * The possible faults are a crash that loses, keeps or tears the batch under way; a stall; failing writes and reads; a
 * full disk; a flipped bit; and newest batches that vanish although they were acknowledged.
 */

import { assert, CodedError, present } from '../../src/base/index.ts'
import {
  addOutputLogsToStores,
  corruptStoreError,
  DiskBudget,
  type DiskSpace,
  type HighWaterMark,
  type NodeStores,
  type OpenOptions,
  type Operation,
  openOutputLogs,
  openStoresOnEngine,
  type StorageEngine,
  type StoreRecordVisitor,
} from '../../src/store/index.ts'
import { MemoryFolder } from './memory-files.ts'

/** What happens to the batch under way at a crash. `torn`: only this many of its operations reached the disk. */
type BatchFate = 'lost' | 'kept' | { readonly torn: number }

interface Crash {
  readonly inFlight?: BatchFate
  /** `behind`: the mark of the last acknowledged batch was not synced yet. */
  readonly mark?: 'kept' | 'behind'
  /** How many bytes of each output write under way reached the disk; by default none. */
  readonly outputBytes?: number
}

/**
 * How writes end. `sound`: on the disk. `stalled`: not before the disk works again. `failing`: with EIO. `full`: with
 * ENOSPC, for which the database waits.
 */
type WriteBehaviour = 'sound' | 'stalled' | 'failing' | 'full'

/** How many of the newest batches can still be taken back. */
const UNDO_BATCHES_MAX = 64

/** The values of the keys before a batch. */
type Undo = Map<string, Uint8Array | undefined>

export class MemoryDisk {
  /** Stands for the path in errors. */
  readonly path: string
  /** The contents of the disk. Keys are the bytes of the real keys as Latin-1 text. Tests may damage the values. */
  readonly records = new Map<string, Uint8Array>()
  /** The high-water mark; `undefined` when it is missing. Tests may damage it. */
  mark: number | undefined
  /** The output files at the submitter and at the worker. */
  readonly outputs = { submitter: new MemoryFolder(this), worker: new MemoryFolder(this) }
  /** Space for the files of output. The records take none of it. */
  capacityBytes = Number.POSITIVE_INFINITY
  /** While this is `false`, every read fails with EIO. */
  isReadable = true
  /** Receives each batch before it reaches the disk. Waiting delays the batch, throwing makes it fail. */
  beforeWrite: ((operations: readonly Operation[]) => Promise<void>) | undefined
  private writes: WriteBehaviour = 'sound'
  /** Resolves when the behaviour of writes changes or the power goes. */
  private changed = Promise.withResolvers<void>()
  private holder: MemoryEngine | undefined
  /** The batch that is not acknowledged: it is under way, or it has failed and may be on the disk all the same. */
  private undecided: readonly Operation[] = []
  private readonly undo: Undo[] = []
  private markBefore: number | undefined

  constructor(path = 'memory') {
    this.path = path
  }

  /** @throws CodedError `store.in_use` while another handle is open. */
  open(): StorageEngine {
    if (this.holder !== undefined) throw new CodedError('store.in_use', { path: this.path })
    this.holder = new MemoryEngine(this)
    return this.holder
  }

  /** Changes how writes behave from now on, including the batch under way. */
  setWrites(behaviour: WriteBehaviour): void {
    this.writes = behaviour
    this.wake()
  }

  get space(): DiskSpace {
    const used = Object.values(this.outputs).reduce((sum, folder) => sum + folder.bytes, 0)
    return { free: this.writes === 'full' ? 0 : this.capacityBytes - used, total: this.capacityBytes }
  }

  /**
   * The number of operations in the batch that is not acknowledged yet; 0 when there is none. A torn batch keeps fewer.
   */
  get inFlightOperations(): number {
    return this.undecided.length
  }

  /**
   * The power goes. The open handle is dead, and its writes fail. A batch that had failed before may be kept as well.
   */
  crash({ inFlight = 'lost', mark = 'kept', outputBytes = 0 }: Crash = {}): void {
    const kept = inFlight === 'kept' ? this.undecided.length : inFlight === 'lost' ? 0 : inFlight.torn
    assert(kept <= this.undecided.length, 'a torn batch keeps some of its operations')
    if (kept > 0) this.apply(this.undecided.slice(0, kept))
    if (mark === 'behind') this.mark = this.markBefore
    for (const folder of Object.values(this.outputs)) folder.crash(outputBytes)
    this.release()
  }

  /**
   * Takes the newest batches back together with their ledgers, but not the mark, like a disk that lied about its cache.
   */
  loseBatches(count: number): void {
    assert(this.holder === undefined, 'batches vanish while nobody looks')
    for (let lost = 0; lost < count; lost += 1)
      for (const [key, value] of present(this.undo.pop(), 'batch that can be taken back'))
        if (value === undefined) this.records.delete(key)
        else this.records.set(key, value)
  }

  /** Number of bits in all records. */
  get bits(): number {
    let bytes = 0
    for (const value of this.records.values()) bytes += value.length
    return bytes * 8
  }

  /** Silently flips one bit; `at` counts over all `bits`. */
  flipBit(at: number): void {
    let byte = Math.floor(at / 8)
    for (const [key, value] of this.records) {
      if (byte < value.length) {
        const flipped = value.slice()
        flipped[byte] = present(flipped[byte], 'byte') ^ (1 << (at % 8))
        this.records.set(key, flipped)
        return
      }
      byte -= value.length
    }
    assert(false, 'the bit is on the disk')
  }

  /** For the open handle only. */
  isHeldBy(engine: MemoryEngine): boolean {
    return this.holder === engine
  }

  /** For the open handle only. */
  async write(engine: MemoryEngine, operations: readonly Operation[]): Promise<void> {
    this.undecided = operations
    await this.beforeWrite?.(operations)
    while (this.writes === 'full' && this.isHeldBy(engine)) {
      if (engine.isClosing) throw new CodedError('store.full', { path: this.path })
      await this.changed.promise
    }
    await this.letWrite(() => this.isHeldBy(engine))
    this.apply(operations)
    this.undecided = []
  }

  /**
   * Lets a write wait or fail, according to the behaviour of the disk. `isAlive`: the power has not gone since the
   * write began.
   * @throws CodedError `store.write_failed`
   */
  async letWrite(isAlive: () => boolean): Promise<void> {
    while (this.writes === 'stalled' && isAlive()) await this.changed.promise
    if (!isAlive()) throw this.writeFailed('the disk lost power')
    if (this.writes === 'failing') throw this.writeFailed('EIO: i/o error, fdatasync')
    if (this.writes === 'full') throw this.writeFailed('ENOSPC: no space left on device, write')
  }

  /** For the open handle only. */
  discard(engine: MemoryEngine, from: string, to: string): void {
    if (!this.isHeldBy(engine)) return
    const undo = this.undo.at(-1)
    for (const [key, value] of this.records) {
      if (key < from || key > to) continue
      if (undo?.has(key) === false) undo.set(key, value)
      this.records.delete(key)
    }
  }

  /** For the open handle only. */
  acknowledge(batch: number): void {
    this.markBefore = this.mark
    this.mark = batch
  }

  /** Ends the open handle. */
  release(): void {
    this.holder = undefined
    this.undecided = []
    this.wake()
  }

  private writeFailed(reason: string): CodedError {
    return new CodedError('store.write_failed', { path: this.path, reason })
  }

  private apply(operations: readonly Operation[]): void {
    const undo = new Map<string, Uint8Array | undefined>()
    for (const operation of operations) {
      const key = keyText(operation.key)
      if (!undo.has(key)) undo.set(key, this.records.get(key))
      // Values are copied, because a disk shares no memory with its writer. (`slice` of a Buffer would not copy.)
      if (operation.type === 'put') this.records.set(key, new Uint8Array(operation.value))
      else this.records.delete(key)
    }
    this.undo.push(undo)
    if (this.undo.length > UNDO_BATCHES_MAX) this.undo.shift()
  }

  /** For the open handle and the disk itself: makes waiting writes check the state of the disk again. */
  wake(): void {
    this.changed.resolve()
    this.changed = Promise.withResolvers()
  }
}

function keyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}

class MemoryEngine implements StorageEngine {
  readonly mark: HighWaterMark
  isClosing = false
  private readonly disk: MemoryDisk

  constructor(disk: MemoryDisk) {
    this.disk = disk
    this.mark = new MemoryMark(disk, this)
  }

  get path(): string {
    return this.disk.path
  }

  async scan(prefix: number, visit: StoreRecordVisitor): Promise<void> {
    assert(this.disk.isHeldBy(this), 'a closed store was read')
    if (!this.disk.isReadable) throw corruptStoreError(this.path, 'EIO: i/o error, read')
    // Latin-1 text sorts like the bytes that it stands for.
    const records = [...this.disk.records].filter(([key]) => key.charCodeAt(0) === prefix)
    records.sort(([left], [right]) => (left < right ? -1 : 1))
    for (const [key, value] of records) visit(Buffer.from(key, 'latin1'), value.slice())
  }

  async write(operations: readonly Operation[]): Promise<void> {
    try {
      await this.disk.write(this, operations)
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      const reason = cause instanceof Error ? cause.message : String(cause)
      throw new CodedError('store.write_failed', { path: this.path, reason }, { cause })
    }
  }

  discard(from: Uint8Array, to: Uint8Array): void {
    this.disk.discard(this, keyText(from), keyText(to))
  }

  stopWaiting(): void {
    this.isClosing = true
    this.disk.wake()
  }

  async close(): Promise<void> {
    if (this.disk.isHeldBy(this)) this.disk.release()
  }
}

class MemoryMark implements HighWaterMark {
  readonly found: number | undefined
  readonly failure = undefined
  private readonly disk: MemoryDisk
  private readonly engine: MemoryEngine

  constructor(disk: MemoryDisk, engine: MemoryEngine) {
    this.disk = disk
    this.engine = engine
    this.found = disk.mark
  }

  async start(batch: number): Promise<void> {
    this.disk.acknowledge(batch)
  }

  advance(batch: number): void {
    if (this.disk.isHeldBy(this.engine)) this.disk.acknowledge(batch)
  }
}

/** Opens the same stores on a disk in memory. @throws as `openStores` */
export async function openMemoryStores(
  disk = new MemoryDisk(),
  options: OpenOptions = { create: true },
): Promise<NodeStores> {
  const space = new DiskBudget({ path: disk.path, measure: async () => disk.space })
  const { submitter, worker } = disk.outputs
  const { stores } = await openStoresOnEngine(disk.open(), options)
  try {
    const files = { submitter: submitter.open(), worker: worker.open() }
    return addOutputLogsToStores(stores, await openOutputLogs(files, space, options.onProblem))
  } catch (thrown) {
    await stores.close()
    throw thrown
  }
}
