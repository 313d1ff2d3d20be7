/**
 * The disk as the stores need it: an ordered map of bytes with atomic, durable batches, and a high-water mark outside
 * the map. It is implemented by LevelDB and by the memory disk of the simulations. Everything that is error-prone
 * (checks, chain, ledger) lies above this interface, so it runs on both.
 */
import type { CodedError } from '../base/index.ts'

export type Operation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

export type StoreRecordVisitor = (key: Uint8Array, value: Uint8Array) => void

export interface StorageEngine extends RecordSource {
  readonly mark: HighWaterMark
  /**
   * Writes all operations or none. Resolves when they are on the disk, and waits for space on a full disk.
   * @throws CodedError `store.write_failed`; `store.full` after `stopWaiting`
   */
  write(operations: readonly Operation[]): Promise<void>
  /** Makes writes that wait for space on the disk fail from now on. */
  stopWaiting(): void
  /** Deletes the keys from `from` to `to` inclusive, in the background and without a sync. Only for obsolete records, because a crash may bring them back. */
  discard(from: Uint8Array, to: Uint8Array): void
  close(): Promise<void>
}

/** The read-only part of a storage engine. */
export interface RecordSource {
  /** The location shown in error messages. */
  readonly path: string
  /**
   * Visits every record whose key starts with the byte `prefix`, in ascending order of key.
   * @throws CodedError `store.corrupt`, and every error of the visitor.
   */
  scan(prefix: number, visit: StoreRecordVisitor): Promise<void>
}

/**
 * The number of the last acknowledged batch, kept outside the database. A database that lost its newest batches
 * together with their ledgers looks like an older one; the mark shows that batches are missing.
 */
export interface HighWaterMark {
  /** The batch number read from the mark when the store was opened; `undefined` if there was no mark. A corrupt mark fails the open instead. */
  readonly found: number | undefined
  /** Set when writing the mark has failed. From then on no batch may be acknowledged. */
  readonly failure: CodedError | undefined
  /**
   * Sets the mark to `batch`. Called once, after `found` was checked and before the first batch. Resolves when the mark
   * is on the disk. @throws CodedError `store.write_failed`
   */
  start(batch: number): Promise<void>
  /** Records that `batch` was acknowledged. Returns at once; the mark is written later. */
  advance(batch: number): void
}
