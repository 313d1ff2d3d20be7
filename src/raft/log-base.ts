import { type LogIndex, logIndex, type Term, term } from '../base/index.ts'

/**
 * The beginning of a compacted log (§7). The effects of all entries up to `index` are in the state machine's own
 * records. The log keeps only the term, for the consistency check, and the configuration in effect at `index`.
 */
export interface LogBase {
  /** The index of the last compacted entry, or 0 if the log was never compacted. */
  readonly index: LogIndex
  readonly term: Term
  /** An encoded `Configuration`; empty at index 0. */
  readonly configuration: Uint8Array
}

export const INITIAL_LOG_BASE: LogBase = {
  index: logIndex(0),
  term: term(0),
  configuration: new Uint8Array(0),
}
