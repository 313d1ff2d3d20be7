import type { LogIndex, Term } from '../base/index.ts'

/** The state machine at one committed index. It replaces the log up to there (§7). */
export interface Snapshot {
  readonly index: LogIndex
  readonly term: Term
  /** The encoded `Configuration` in effect at `index`. */
  readonly configuration: Uint8Array
  /** The serialised state machine. The Raft core does not interpret it. */
  readonly data: Uint8Array
}
