/**
 * The state for the rules of figure 2, and the transitions that all roles share. State that only one role needs exists
 * only in that role: a ballot while campaigning, a `Leadership` while leading. The rules are functions over this state:
 * `election.ts` (campaigns and votes), `following.ts` (a follower's side of replication), `leading.ts` and its
 * neighbours (a leader's side).
 */

import { assert, LIMITS, type LogIndex, type PeerId, present, type Random, type Term } from '../base/index.ts'
import { allVoters, type Configuration, isSoleVoter } from './configuration.ts'
import { decodeConfiguration } from './configuration-codec.ts'
import type { ConfigurationHistory } from './configuration-history.ts'
import type { Entry, HardState } from './entry.ts'
import type { LeaderState } from './leadership.ts'
import type { RaftLog } from './log.ts'
import type { RaftMessage, RaftMessageHeader, StepResult } from './messages.ts'
import type { RaftOptions } from './options.ts'
import { isLogOutdated } from './outdated-log.ts'
import type { ConfirmedRead, ReadId } from './proposal.ts'
import type { Ballot } from './quorum.ts'
import type { Snapshot } from './snapshot.ts'

type RoleState =
  | { readonly role: 'follower'; readonly leader: PeerId | undefined }
  | { readonly role: 'pre-candidate'; readonly ballot: Ballot }
  | { readonly role: 'candidate'; readonly ballot: Ballot }
  | { readonly role: 'leader'; readonly leadership: LeaderState }

export const HANDLED: StepResult = { outcome: 'handled' }

interface RaftStateInit {
  readonly self: PeerId
  readonly options: RaftOptions
  readonly random: Random
  readonly log: RaftLog
  readonly configurations: ConfigurationHistory
  readonly hardState: HardState
}

export class RaftState {
  readonly self: PeerId
  readonly options: RaftOptions
  readonly log: RaftLog
  private readonly random: Random
  /** The current term, which never decreases. A new term is persisted before any message that carries it is sent. */
  term: Term
  /** The server that got this server's vote in `term`. */
  vote: PeerId | undefined
  role: RoleState = { role: 'follower', leader: undefined }
  readonly configurations: ConfigurationHistory
  /** After losing its store, this server may not vote until its log reaches this index (see `HardState`). */
  private readonly votesFrom: LogIndex | undefined
  /**
   * Ticks since the last message of the leader, the last vote given or the start of the last campaign. At a leader:
   * since the last check of its quorum.
   */
  electionElapsed = 0
  private electionTimeout = 0
  /** The heartbeat slowdown factor from the leader's last heartbeat. The election timeout is multiplied by it. */
  private pace = 1
  /** A multiplier for peer and disk timeouts while servers are slow (see `RaftCore.setSlowness`). */
  slowness = 1
  /** A received snapshot that has already replaced the log but is not durable yet. */
  pendingSnapshot: Snapshot | undefined
  /** Messages that may be sent at once. */
  messages: RaftMessage[] = []
  /** Messages that may be sent only after the current term, vote and log are on disk. */
  messagesAfterPersist: RaftMessage[] = []
  /** The followers that need a snapshot, to be reported in the next `Ready`. */
  snapshotsWanted: PeerId[] = []
  confirmedReads: ConfirmedRead[] = []
  private lastReadId: ReadId = 0

  constructor(init: RaftStateInit) {
    this.self = init.self
    this.options = init.options
    this.random = init.random
    this.log = init.log
    this.configurations = init.configurations
    this.term = init.hardState.term
    this.vote = init.hardState.vote
    this.votesFrom = init.hardState.votesFrom
    this.restartElectionTimer()
  }

  get leader(): PeerId | undefined {
    if (this.role.role === 'leader') return this.self
    return this.role.role === 'follower' ? this.role.leader : undefined
  }

  /** The configuration in effect. */
  get configuration(): Configuration {
    return this.configurations.current
  }

  get hardState(): HardState {
    const { term, vote, votesFrom } = this
    const hardState = { term, vote, commitIndex: this.log.commitIndex }
    return this.mayVote || votesFrom === undefined ? hardState : { ...hardState, votesFrom }
  }

  /**
   * Whether this server may vote. A server that lost its store may vote again once its log has the entry at
   * `votesFrom`. The entry comes from a leader of the saved term or a later one, and all of these leaders have the
   * entries committed up to there (Leader Completeness). So no candidate without that entry gets this server's vote,
   * and none can be elected under the configuration in which the server had voted before.
   */
  get mayVote(): boolean {
    return this.votesFrom === undefined || this.log.lastIndex >= this.votesFrom
  }

  /**
   * Whether this server may start an election. It may not while a snapshot is being written, because its log is not on
   * the disk then. With an outdated log it waits for the server that has taken the group over.
   */
  get mayCampaign(): boolean {
    const isReady = this.mayVote && this.pendingSnapshot === undefined
    return isReady && this.configurations.mayCampaign(this.self) && !this.isOutdated
  }

  /** Whether this log is obsolete, because another server has started a new one in a takeover. */
  get isOutdated(): boolean {
    return isLogOutdated({ term: this.term, lastIndex: this.log.lastIndex })
  }

  /**
   * Whether this server is the sole voter and may elect itself at once. Not while it follows a leader whose entries of this term it still
   * lacks, as after a configuration change or takeover.
   */
  get isAlone(): boolean {
    const { role, configuration, self, log, term } = this
    if (role.role !== 'follower' || !isSoleVoter(configuration, self)) return false
    return (role.leader === undefined || log.lastTerm === term) && this.mayCampaign
  }

  /** §8: whether this leader knows all entries that were committed before its term. */
  get hasCommittedInTerm(): boolean {
    return this.log.commitIndex > 0 && this.log.termAt(this.log.commitIndex) === this.term
  }

  /** Ticks until the leader counts as lost; zero or less once it does. A learner waits for three of its longer heartbeat intervals. */
  get ticksUntilTimeout(): number {
    const isLearner = !this.configurations.mayCampaign(this.self)
    const timeout = isLearner ? 3 * this.options.learnerHeartbeatTicks : this.electionTimeout
    return this.stretched(timeout, this.pace) - this.electionElapsed
  }

  /**
   * Whether this server leads, or heard from a leader within the shortest election timeout. It then gives no vote, so
   * that a server that was cut off or removed cannot depose a working leader (§6, thesis §4.2.3).
   */
  get isLeaderLeaseInForce(): boolean {
    return (
      this.leader !== undefined &&
      this.electionElapsed < this.stretched(this.options.electionTicks, this.pace)
    )
  }

  /** Scales a timeout by the idle leader's `pace` or by `slowness`, whichever is larger. */
  stretched(ticks: number, pace = 1): number {
    return ticks * Math.max(pace, this.slowness)
  }

  get isOverloaded(): boolean {
    return this.messages.length + this.messagesAfterPersist.length >= LIMITS.raftWaitingAnswersMax
  }

  /** Each campaign gets a new random timeout, so that servers do not keep campaigning at the same time (§5.2). */
  restartElectionTimer(): void {
    const { electionTicks } = this.options
    this.electionElapsed = 0
    this.pace = 1
    this.electionTimeout = this.random.integer(electionTicks, 2 * electionTicks - 1)
  }

  /** Resets the election timer after a message from the leader or a granted vote. @param pace the leader's heartbeat slowdown factor. */
  delayElection(pace = 1): void {
    // Restore the full election timeout if `leaderLost` has shortened it.
    if (this.electionTimeout < this.options.electionTicks) this.restartElectionTimer()
    else this.electionElapsed = 0
    this.pace = pace
  }

  /**
   * Called when the connection to the leader closes. The leader may still be alive, but PreVote makes an early campaign harmless. Voters
   * are staggered two ticks apart, which is enough for a whole election. Random delays within so few ticks would often split the vote.
   */
  leaderLost(): void {
    if (this.role.role !== 'follower' || this.role.leader === undefined) return
    const rivals = [...allVoters(this.configuration)].filter((peer) => peer !== this.leader).sort()
    this.role = { role: 'follower', leader: undefined }
    this.electionElapsed = 0
    this.pace = 1
    this.electionTimeout = Math.min(1 + 2 * Math.max(rivals.indexOf(this.self), 0), this.electionTimeout)
  }

  /** The fields that every message from this server to `to` has. */
  envelopeTo(to: PeerId): RaftMessageHeader {
    return { from: this.self, to, term: this.term }
  }

  newReadId(): ReadId {
    this.lastReadId++
    return this.lastReadId
  }

  /**
   * Becomes a follower in `term`, under `leader` if one is known. Only a server that gives up another role restarts its
   * timer, because a higher term alone does not prove that there is a leader.
   */
  becomeFollower(term: Term, leader: PeerId | undefined): void {
    assert(term >= this.term, 'the term never falls')
    if (term > this.term) {
      this.term = term
      this.vote = undefined
    }
    if (this.role.role !== 'follower') this.restartElectionTimer()
    this.role = { role: 'follower', leader }
  }

  /** Writes the leader's entries into a follower's log, overwriting everything from their first index on. */
  replaceFrom(entries: readonly Entry[]): void {
    this.log.replaceFrom(entries)
    this.configurations.dropFrom(present(entries[0], 'first entry').index)
    // A configuration takes effect as soon as it is in the log.
    for (const { index, kind, data } of entries)
      if (kind === 'configuration') this.configurations.append(index, decodeConfiguration(data))
  }

  /** Replaces a follower's whole log by a snapshot, which is not durable yet. */
  takeSnapshot(snapshot: Snapshot): void {
    const { index, term, configuration } = snapshot
    this.log.reset({ index, term, configuration })
    this.configurations.reset(index, decodeConfiguration(configuration))
    this.pendingSnapshot = snapshot
  }

  /** The snapshot is durable, and the state machine has loaded it. */
  snapshotInstalled(): void {
    this.pendingSnapshot = undefined
    this.log.installed()
  }

  /** Advances a follower's commit index to `index`, unless it is already that far. */
  learnCommit(index: LogIndex): void {
    if (index <= this.log.commitIndex) return
    this.log.commitTo(index)
    this.configurations.commitTo(index)
  }
}
