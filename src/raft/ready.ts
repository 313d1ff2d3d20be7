/**
 * The duties of the driver. It takes a `Ready` whenever `hasReady()` is true, even while the work of earlier ones is
 * still under way:
 *
 * - `messages` are sent now. None of them depends on data that is not on the disk yet. Those that do (votes, every
 *   acknowledgement) come in a later `Ready`, after `writeDone()`.
 * - `write` is started in parallel. At most one is outstanding: no other comes before `writeDone()` says that it is
 *   durable. Proposals and entries that arrive meanwhile go into the next write together (group commit). A leader
 *   continues to replicate, and to commit with its followers, during its own disk write (thesis §10.2.1).
 * - `committedEntries` are applied. No others come before `applied()` says that this is done.
 * - `compaction` goes to the store. The driver makes sure that a state commit which covers it comes first.
 * - `snapshotsWanted` are answered with `provideSnapshot`, now or later.
 *
 * After a failed write the driver never calls `writeDone()` and stops, so no message that depends on the write is sent.
 */
import type { PeerId, Term } from '../base/index.ts'
import type { Configuration } from './configuration.ts'
import type { Entry } from './entry.ts'
import type { LogBase } from './log-base.ts'
import type { LogWrite } from './log-store.ts'
import type { RaftMessage } from './messages.ts'
import type { ConfirmedRead } from './proposal.ts'
import type { Snapshot } from './snapshot.ts'

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

export interface RoleChange {
  readonly role: Role
  readonly term: Term
  /** The leader, as far as this server knows. */
  readonly leader: PeerId | undefined
}

/**
 * A write that the driver must persist. It has `hardState` if term or vote changed, with a snapshot, or with entries if the commit index
 * has moved. A new commit index alone causes no write, because after a restart it is relearned from the leader or an election.
 */
export interface ReadyWrite extends LogWrite {
  /**
   * A snapshot to install atomically with `hardState`, replacing the whole log and all state machine records. If set, `entries` is empty
   * and no apply is running. The state machine must load it before `writeDone()` is called.
   */
  readonly snapshot: Snapshot | undefined
}

export interface Ready {
  readonly messages: readonly RaftMessage[]
  readonly write: ReadyWrite | undefined
  /**
   * Entries that are committed and on this server's disk, in order, each delivered once between restarts of the core. All kinds are
   * included, so indexes have no gaps (except where a snapshot replaced entries). At most about `LIMITS.raftReadyBytesMax` bytes; the
   * rest comes in a later `Ready`.
   */
  readonly committedEntries: readonly Entry[]
  /** The new base of the log. The store may drop the entries up to it. */
  readonly compaction: LogBase | undefined
  /** The followers that need a snapshot, because the entries that they lack have been compacted. */
  readonly snapshotsWanted: readonly PeerId[]
  /** Reads that are confirmed: no other leader had been elected when they were accepted. See `ReadResult`. */
  readonly reads: readonly ConfirmedRead[]
  /** Present when role, term or leader have changed since the last report. */
  readonly roleChange: RoleChange | undefined
  /** Set when a new cluster configuration has taken effect (see `configuration.ts`). The core is already using it. */
  readonly configuration: Configuration | undefined
}
