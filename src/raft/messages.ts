/**
 * The messages between servers (paper, figures 2 and 13; pre-vote: thesis §9.6, transfer: §3.10, reads: §6.4). `term`
 * is always the sender's current term at the time of sending. This includes pre-vote messages, whose sender would
 * campaign in the next term. So the rule "if a message's term is newer, step to it" has no exception.
 */
import type { LogIndex, PeerId, Term } from '../base/index.ts'
import type { Entry } from './entry.ts'
import type { Snapshot } from './snapshot.ts'

export interface RaftMessageHeader {
  readonly from: PeerId
  readonly to: PeerId
  readonly term: Term
}

/** The end of a log, which voters compare (§5.4.1). */
interface LogEnd {
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
}

/** "Would you vote for me if I campaigned in the next term?" Changes no state at either server. */
export interface PreVoteRequest extends RaftMessageHeader, LogEnd {
  readonly type: 'pre-vote-request'
}

export interface PreVoteResponse extends RaftMessageHeader {
  readonly type: 'pre-vote-response'
  readonly granted: boolean
}

export interface VoteRequest extends RaftMessageHeader, LogEnd {
  readonly type: 'vote-request'
  /** The leader requested this election, so voters take part even while the leader lease is in force. */
  readonly isTransfer: boolean
}

export interface VoteResponse extends RaftMessageHeader {
  readonly type: 'vote-response'
  readonly granted: boolean
}

export interface AppendRequest extends RaftMessageHeader {
  readonly type: 'append-request'
  /** The entry right before `entries`; 0 with term 0 before the first one. */
  readonly prevIndex: LogIndex
  readonly prevTerm: Term
  /** The leader's commit index, which may lie after the last entry of this message. */
  readonly commitIndex: LogIndex
  /** Contiguous from `prevIndex + 1`. Empty in a probe, and in a message that only tells the commit index. */
  readonly entries: readonly Entry[]
}

/** A follower's confirmation that its log matches the leader's up to `matchIndex` and is on disk that far. */
export interface AppendAccepted extends RaftMessageHeader {
  readonly type: 'append-accepted'
  readonly matchIndex: LogIndex
}

/** A follower's report that its log does not match at `rejectedIndex`. The logs may match at `hintIndex`, where its entry has `hintTerm`. */
export interface AppendRejected extends RaftMessageHeader {
  readonly type: 'append-rejected'
  /** `prevIndex` of the refused request. */
  readonly rejectedIndex: LogIndex
  readonly hintIndex: LogIndex
  readonly hintTerm: Term
}

export interface HeartbeatRequest extends RaftMessageHeader {
  readonly type: 'heartbeat-request'
  /** The leader's commit index, capped at this follower's match index. */
  readonly commitIndex: LogIndex
  /** The heartbeat's sequence number within the term. A response proves that the follower still accepted this leader after the round was sent. */
  readonly round: number
  /** The slowdown factor for the next heartbeats: `RaftOptions.idlePace`, or 1. */
  readonly pace: number
}

export interface HeartbeatResponse extends RaftMessageHeader {
  readonly type: 'heartbeat-response'
  readonly round: number
}

/** Sent instead of entries that the leader has compacted. Answered like an append, once it is durable. */
export interface InstallSnapshot extends RaftMessageHeader {
  readonly type: 'install-snapshot'
  readonly snapshot: Snapshot
}

/** Tells the target of a leadership transfer to start an election immediately. Sent once its log has caught up with the leader's. */
export interface TimeoutNow extends RaftMessageHeader {
  readonly type: 'timeout-now'
}

export type RaftMessage =
  | PreVoteRequest
  | PreVoteResponse
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendAccepted
  | AppendRejected
  | HeartbeatRequest
  | HeartbeatResponse
  | InstallSnapshot
  | TimeoutNow

/**
 * The result of a message. `ignored`: the message is of no use now, which is normal because messages are late, lost and
 * repeated. `refused`: no correct server sends this message. It changed nothing except, perhaps, the term, and the
 * caller should count and report it.
 */
export type StepResult =
  | { readonly outcome: 'handled' }
  | { readonly outcome: 'ignored'; readonly reason: IgnoreReason }
  | { readonly outcome: 'refused'; readonly reason: RaftProtocolViolation }

type IgnoreReason =
  /** The message belongs to an earlier term. A request was answered with the current term. */
  | 'stale-term'
  /** A request for a (pre-)vote within an election timeout after the last message of the leader (§6, thesis §4.2.3). */
  | 'leader-lease'
  /** A response to a request that is no longer pending. */
  | 'not-expected'
  /** An answer from a server that the configuration does not name. */
  | 'unknown-peer'
  /**
   * Too many answers wait for a disk write (`LIMITS.raftWaitingAnswersMax`), or too many bytes wait to be applied
   * (twice `maxUncommittedBytes`). The sender will repeat the message.
   */
  | 'overloaded'
  /** A snapshot is being written, and the log accepts no entries until it is durable. */
  | 'installing-snapshot'

export type RaftProtocolViolation =
  /** The message is addressed to another server, or claims to come from this one. */
  | 'misaddressed'
  /** Entries with gaps, terms that fall or are newer than the leader's, or a configuration that cannot be read. */
  | 'malformed-entries'
  /** A snapshot at index 0, of a term newer than the leader's, or with a configuration that cannot be read. */
  | 'malformed-snapshot'
  /** A leader's message in a term that already has another leader. */
  | 'second-leader'
  /** The message would replace a committed entry. */
  | 'conflicts-with-committed'
  /** The message refers to a log index or a heartbeat round that does not exist. */
  | 'beyond-log'
