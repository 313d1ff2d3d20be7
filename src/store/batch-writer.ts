/**
 * All writes to the database go through this file. Changes that wait while a batch is being written go into the next
 * batch together (group commit), in the order of their arrival. Each batch also updates the ledger.
 *
 * One ledger covers all stores, so they share this writer.
 * Every batch is synced: LevelDB starts a new log file without syncing the old one, so in a power cut an unsynced
 * batch could vanish *under* later ones that were synced. A change that need not be durable at once (`defer`) waits in
 * memory and joins the next batch at no extra cost.
 *
 * The high-water mark follows each batch and delays none. If writing the mark fails, no further batch is written. After
 * a failed write the contents of the disk are unknown, so every later write is refused with the same error. A full disk
 * does not make a write fail: the engine waits for space.
 */
import { assert, CodedError, checkLimit, LIMITS } from '../base/index.ts'
import type { Operation, StorageEngine } from './engine.ts'
import type { Section } from './keyspace.ts'
import { encodeIntegrityLedger, type Fingerprint, type IntegrityLedger } from './ledger.ts'

export interface StoreChange {
  readonly operations: readonly Operation[]
  /**
   * Called synchronously when the change is queued, and never if it is refused, so a store updates its in-memory state here. Returns the
   * new fingerprints of the affected sections.
   */
  readonly accept: () => Partial<Readonly<Record<Section, Fingerprint>>>
  /** Called when the change is on the disk. */
  readonly written?: () => void
}

interface Waiting {
  readonly operations: readonly Operation[]
  readonly fingerprints: Partial<Readonly<Record<Section, Fingerprint>>>
  /** Settles the promise returned by `write`. `undefined` for a deferred change, which no caller awaits. */
  readonly settle: PromiseWithResolvers<void> | undefined
  readonly written: (() => void) | undefined
}

const NOTHING: StoreChange = { operations: [], accept: () => ({}) }

/** Combines several changes into one, so that all of them are in one batch. */
export function combineStoreChanges(...changes: readonly StoreChange[]): StoreChange {
  return {
    operations: changes.flatMap((one) => one.operations),
    accept: () => Object.assign({}, ...changes.map((one) => one.accept())),
    written: () => {
      for (const one of changes) one.written?.()
    },
  }
}

export class BatchWriter {
  private readonly engine: StorageEngine
  private ledger: IntegrityLedger
  private waiting: Waiting[] = []
  private waitingBytes = 0
  private writing = false
  private closed = false
  private failure: CodedError | undefined

  constructor(engine: StorageEngine, ledger: IntegrityLedger) {
    this.engine = engine
    this.ledger = ledger
  }

  /**
   * Resolves when the change is on the disk.
   * @throws CodedError `store.write_failed`, `limit.exceeded`; then no part of the change was accepted.
   */
  write(change: StoreChange): Promise<void> {
    const settle = Promise.withResolvers<void>()
    this.enqueue(change, settle)
    void this.drain()
    return settle.promise
  }

  /**
   * Accepts the change for the next batch. Waits for that batch only when too many bytes are waiting. @throws as
   * `write`
   */
  async defer(change: StoreChange): Promise<void> {
    this.enqueue(change, undefined)
    if (this.waitingBytes > LIMITS.storeDeferredBytesMax) await this.flush()
  }

  /** Resolves when every accepted change is on the disk. @throws CodedError `store.write_failed` */
  async flush(): Promise<void> {
    if (this.writing || this.waiting.length > 0) await this.write(NOTHING)
  }

  /** Makes writes that wait for space on a full disk fail from now on. */
  stopWaiting(): void {
    this.engine.stopWaiting()
  }

  /** Writes the changes that still wait, if that is possible, and closes the engine. */
  async close(): Promise<void> {
    assert(!this.closed, 'the store was closed twice')
    this.stopWaiting()
    const flushed = this.failure === undefined ? this.flush() : undefined
    this.closed = true
    try {
      await flushed
    } finally {
      await this.engine.close()
    }
  }

  private enqueue(change: StoreChange, settle: PromiseWithResolvers<void> | undefined): void {
    assert(!this.closed, 'a closed store was written')
    if (this.failure !== undefined) throw this.failure
    const bytes = sizeOf(change.operations)
    checkLimit('the data waiting for the disk', this.waitingBytes + bytes, LIMITS.storeQueueBytesMax, 'bytes')
    this.waitingBytes += bytes
    const { operations, written } = change
    this.waiting.push({ operations, fingerprints: change.accept(), settle, written })
  }

  /** Writes batch after batch until only deferred changes wait. */
  private async drain(): Promise<void> {
    if (this.writing) return
    this.writing = true
    while (this.failure === undefined && this.waiting.some(({ settle }) => settle !== undefined)) {
      const group = this.waiting
      this.waiting = []
      this.waitingBytes = 0
      await this.writeGroup(group)
    }
    this.writing = false
  }

  private async writeGroup(group: readonly Waiting[]): Promise<void> {
    const sections = Object.assign({ ...this.ledger.sections }, ...group.map((one) => one.fingerprints))
    const ledger: IntegrityLedger = { batch: this.ledger.batch + 1, sections }
    const { key, value } = encodeIntegrityLedger(ledger)
    const operations = group.flatMap((one) => one.operations)
    operations.push({ type: 'put', key, value })
    try {
      if (this.engine.mark.failure !== undefined) throw this.engine.mark.failure
      await this.engine.write(operations)
    } catch (thrown) {
      this.fail(group, thrown)
      return
    }
    this.ledger = ledger
    this.engine.mark.advance(ledger.batch)
    for (const one of group) {
      one.written?.()
      one.settle?.resolve()
    }
  }

  private fail(group: readonly Waiting[], thrown: unknown): void {
    const failure =
      thrown instanceof CodedError
        ? thrown
        : new CodedError(
            'store.write_failed',
            { path: this.engine.path, reason: String(thrown) },
            { cause: thrown },
          )
    this.failure = failure
    const refused = [...group, ...this.waiting]
    this.waiting = []
    this.waitingBytes = 0
    for (const one of refused) one.settle?.reject(failure)
  }
}

function sizeOf(operations: readonly Operation[]): number {
  let bytes = 0
  for (const operation of operations)
    bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
  return bytes
}
