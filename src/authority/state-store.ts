// biome-ignore-all lint/style/noRestrictedGlobals: a port, which holds only types.
import type { LogIndex } from '../base/index.ts'

/** One changed record of the state machine. `undefined` deletes it. `key` is e.g. `lease/task:42`. */
export interface RecordChange {
  readonly key: string
  readonly value: Uint8Array | undefined
}

export interface SavedAuthorityState {
  /** The last log index whose effects are in `records`; 0 for a new store. */
  readonly appliedIndex: LogIndex
  readonly records: ReadonlyMap<string, Uint8Array>
}

/** The storage interface of the replicated state machine. State changes and the applied index are committed atomically. */
export interface StateStore {
  /** @throws CodedError `store.corrupt` */
  load(): Promise<SavedAuthorityState>
  /**
   * Writes all changes together with the applied index, or nothing. The write need not be synced, because after a crash
   * the log, which is synced, is applied again from `appliedIndex`.
   */
  commit(appliedIndex: LogIndex, changes: readonly RecordChange[]): Promise<void>
}
