import type { JournalStore } from '../../task/index.ts'

/** Returns the value to store under a key at the moment of the write; `undefined` removes the key. */
type ValueNow = () => Uint8Array | undefined

/**
 * The worker's journal. Most changes of an attempt are buffered, and flushed with the next awaited write or at the worker's next tick. A
 * short attempt thus needs only one write for all its changes.
 */
export class OfferJournal {
  private readonly store: JournalStore
  private readonly waiters: (() => void)[] = []
  private readonly buffered = new Map<string, ValueNow>()

  constructor(store: JournalStore) {
    this.store = store
  }

  /** Writes the value together with all buffered changes, and resolves once they are on disk. @throws CodedError `store.write_failed` */
  write(key: string, value: Uint8Array): Promise<void> {
    this.buffered.delete(key)
    return this.callWaiters(this.store.write([{ key, value }, ...this.takeBuffered()]))
  }

  track(key: string, value: ValueNow): void {
    this.buffered.set(key, value)
  }

  /** Writes all buffered changes. @throws CodedError `store.write_failed` */
  async flush(): Promise<void> {
    if (this.buffered.size > 0) await this.callWaiters(this.store.write(this.takeBuffered()))
  }

  /** Calls `done` when the buffered changes are durable. */
  whenWritten(done: () => void): void {
    this.waiters.push(done)
  }

  private callWaiters(written: Promise<void>): Promise<void> {
    for (const done of this.waiters.splice(0)) written.then(done, () => undefined)
    return written
  }

  private takeBuffered(): { readonly key: string; readonly value: Uint8Array | undefined }[] {
    const changes = Array.from(this.buffered, ([key, value]) => ({ key, value: value() }))
    this.buffered.clear()
    return changes
  }
}
