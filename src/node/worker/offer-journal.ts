import type { JournalStore } from '../../task/index.ts'

/** Returns the value to store under a key at the moment of the write; `undefined` removes the key. */
type ValueNow = () => Uint8Array | undefined

/**
 * The worker's journal. Most changes of an attempt are buffered, and flushed with the next awaited write or at the worker's next tick. A
 * short attempt thus needs only one write for all its changes.
 */
export class OfferJournal {
  private readonly store: JournalStore
  private readonly noted = new Map<string, ValueNow>()

  constructor(store: JournalStore) {
    this.store = store
  }

  /** Durable when it resolves. @throws CodedError `store.write_failed` */
  write(key: string, value: Uint8Array): Promise<void> {
    this.noted.delete(key)
    return this.store.write([{ key, value }, ...this.takeNotices()])
  }

  track(key: string, value: ValueNow): void {
    this.noted.set(key, value)
  }

  /** Writes all buffered changes. @throws CodedError `store.write_failed` */
  async flush(): Promise<void> {
    if (this.noted.size > 0) await this.store.write(this.takeNotices())
  }

  private takeNotices(): { readonly key: string; readonly value: Uint8Array | undefined }[] {
    const notices = Array.from(this.noted, ([key, value]) => ({ key, value: value() }))
    this.noted.clear()
    return notices
  }
}
