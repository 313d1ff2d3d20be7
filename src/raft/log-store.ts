// biome-ignore-all lint/style/noRestrictedGlobals: a port, which holds only types.
import type { Entry, HardState } from './entry.ts'
import type { LogBase } from './log-base.ts'

/** Everything that consensus needs after a restart. */
export interface SavedLog {
  /** `undefined` for a store that was never written. */
  readonly hardState: HardState | undefined
  readonly base: LogBase
  /** Contiguous, from `base.index + 1`. */
  readonly entries: readonly Entry[]
}

/** An atomic, durable write of Raft's hard state and log entries. */
export interface LogWrite {
  readonly hardState: HardState | undefined
  /** Consecutive entries to append. If they overlap the stored log, all stored entries from their first index on are replaced. */
  readonly entries: readonly Entry[]
}

/**
 * Port of the Raft log; `store/` implements it. There is one writer: the driver does not call `append` again before the
 * last call has settled.
 */
export interface LogStore {
  /** @throws CodedError `store.corrupt` when a record is damaged, missing or out of order. */
  load(): Promise<SavedLog>
  /**
   * Resolves when the write has reached the disk (fsync).
   * @throws CodedError `store.write_failed`. The store then refuses every later write, because the state of the disk
   * after a failed fsync is unknown.
   */
  append(write: LogWrite): Promise<void>
  /**
   * Drops every entry up to `base.index`. This is not durable by itself: it joins the next synced batch, after the
   * state commits that were accepted before it. So the records that replace the dropped entries are always on disk
   * first.
   * @throws CodedError as `append`
   */
  compact(base: LogBase): Promise<void>
}
