import type { LogIndex, PeerId, Term } from '../base/index.ts'
import type { Configuration } from './configuration.ts'
import type { LeaderState } from './leadership.ts'
import type { FollowerProgressView } from './progress.ts'
import type { Role } from './ready.ts'
import type { RaftState } from './state.ts'

/** A point-in-time view of the Raft core. Cheap to create, and stale after the next call into the core. */
export interface RaftStatus {
  readonly self: PeerId
  readonly role: Role
  readonly term: Term
  readonly leader: PeerId | undefined
  readonly commitIndex: LogIndex
  /** The last index that the driver reported as applied. */
  readonly appliedIndex: LogIndex
  /** The index before the first entry of the log. */
  readonly baseIndex: LogIndex
  readonly lastIndex: LogIndex
  /** The term of the last entry, or of the base. */
  readonly lastTerm: Term
  readonly persistedIndex: LogIndex
  /**
   * The configuration in effect at this server. It is final when it is not joint and `configurationIndex` is committed;
   * before that it may still be replaced.
   */
  readonly configuration: Configuration
  readonly configurationIndex: LogIndex
  /** The newest configuration that is known to be committed. A newer one may be under way. */
  readonly committedConfiguration: Configuration
  /**
   * Whether this server has applied an entry of the current term. Until then a leader may not know all entries that
   * were committed before its term (§8), so it must not answer from its state machine.
   */
  readonly appliedInTerm: boolean
  /** True if another server has forced a takeover of the group, and this server is waiting for the new log. */
  readonly isOutdated: boolean
  /** A snapshot is being written, which then replaces the whole log. */
  readonly isInstalling: boolean
  /** The server to which this leader is handing over leadership. */
  readonly transferTo: PeerId | undefined
  /** On the leader, the replication progress of every other server. Empty on other servers. */
  readonly progress: ReadonlyMap<PeerId, FollowerProgressView>
}

const NO_PROGRESS: RaftStatus['progress'] = new Map()

/** @param leadership present when this server leads. */
export function buildRaftStatus(state: RaftState, leadership: LeaderState | undefined): RaftStatus {
  const { log } = state
  return {
    self: state.self,
    role: state.role.role,
    term: state.term,
    leader: state.leader,
    commitIndex: log.commitIndex,
    appliedIndex: log.appliedIndex,
    baseIndex: log.baseIndex,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    persistedIndex: log.persistedIndex,
    configuration: state.configuration,
    configurationIndex: state.configurations.currentIndex,
    committedConfiguration: state.configurations.at(log.commitIndex),
    appliedInTerm: log.appliedIndex > 0 && log.termAt(log.appliedIndex) === state.term,
    isOutdated: state.isOutdated,
    isInstalling: state.pendingSnapshot !== undefined,
    transferTo: leadership?.transfer?.to,
    progress: leadership?.progress ?? NO_PROGRESS,
  }
}
