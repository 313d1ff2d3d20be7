import type { LogIndex, PeerId, Term } from '../base/index.ts'

export interface NotLeader {
  readonly accepted: false
  readonly reason: 'not-leader'
  /** The current leader, to which the request should go instead. `undefined` if unknown. */
  readonly leader: PeerId | undefined
}

/**
 * `accepted` means only that the entry is in the leader's log at `index` and `term`. The proposal is committed when `committedEntries`
 * delivers an entry with that index and term, and lost if it delivers a different term at that index.
 */
export type ProposeResult =
  | { readonly accepted: true; readonly index: LogIndex; readonly term: Term }
  | NotLeader
  | { readonly accepted: false; readonly reason: ProposalRefusal }

export type ProposalRefusal =
  /** The entry, including its overhead, exceeds `maxEntryBytes`. */
  | 'too-large'
  /** Would exceed `maxUncommittedBytes`. Try again after entries were committed and applied. */
  | 'too-many-uncommitted'
  /** Leadership is being handed over. Try again soon, at the next leader. */
  | 'transferring'
  /** Another change is under way, or the leader has not committed an entry of its own term yet. Try again. */
  | 'configuration-pending'
  /** The group already has this configuration. */
  | 'nothing-to-change'
  /** The configuration has no voters, more than `LIMITS.raftVotersMax`, too many learners, or a peer that is both voter and learner. */
  | 'invalid-change'

/** `accepted`: the transfer has begun. A role change in a later `Ready` shows that the target has taken over. */
export type TransferResult =
  | { readonly accepted: true }
  | NotLeader
  /** Only another voter of the new configuration can take over, and only one transfer runs at a time. */
  | { readonly accepted: false; readonly reason: 'not-a-voter' | 'transferring' }

/**
 * The result of requesting a linearizable read. An accepted read later appears in `Ready.reads` with its id. If a `Ready` reports a new
 * role or term first, the read is lost.
 */
export type ReadResult =
  | { readonly accepted: true; readonly id: ReadId }
  | NotLeader
  /**
   * `nothing-committed-in-term`: a new leader may not know all committed entries yet (§8). Try again soon.
   * `too-many-reads`: `LIMITS.raftReadsPendingMax` reads wait for their confirmation.
   */
  | { readonly accepted: false; readonly reason: 'nothing-committed-in-term' | 'too-many-reads' }

/** Identifies a linearizable read. The counter increases with each read and resets when the core restarts. */
export type ReadId = number

/** The state machine may answer the read once it has applied `index`. */
export interface ConfirmedRead {
  readonly id: ReadId
  readonly index: LogIndex
}
