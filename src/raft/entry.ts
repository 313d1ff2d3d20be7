import type { LogIndex, PeerId, Term } from '../base/index.ts'

/**
 * The meaning of an entry's data. `empty` is the entry that a new leader appends to commit an entry of its own term;
 * `command` is opaque to consensus; `configuration` is an encoded `Configuration`, whole (not a difference).
 */
export type EntryKind = 'empty' | 'command' | 'configuration'

/** One entry of the replicated log. It never changes. */
export interface Entry {
  readonly index: LogIndex
  readonly term: Term
  readonly kind: EntryKind
  readonly data: Uint8Array
}

/** The state that must be on disk before any message that depends on it leaves (figure 2, "persistent state"). */
export interface HardState {
  readonly term: Term
  readonly vote: PeerId | undefined
  readonly commitIndex: LogIndex
  /**
   * Set only after the store was rebuilt and so lost votes and entries. The server neither votes nor campaigns until its log reaches this
   * index (ADR 0009). The index is that of a committed entry of `term` by which the group had removed the server, so no decision depends
   * on the lost state.
   */
  readonly votesFrom?: LogIndex
}
