/**
 * The Raft core of one server: messages, ticks and proposals go in, a `Ready` comes out. It is synchronous and has no other input, so the
 * same calls give the same results (the random stream is passed in). Its interface follows etcd-io/raft's `RawNode`. The rules are those of
 * figure 2 of the paper, with PreVote and CheckQuorum of the thesis. They are in `election.ts`, `following.ts` and `leading.ts`; this file
 * applies them in order.
 *
 * A server with an empty log has an empty configuration: it never campaigns, votes when it is asked to, and takes its log from any leader.
 * A machine that joins begins in this way.
 *
 * Peers may crash, repeat and reorder messages, and send nonsense, which is refused and changes nothing. A peer that lies consistently is
 * not handled (Raft is not Byzantine-tolerant); the connection gate keeps such peers out.
 */

import {
  assert,
  LIMITS,
  type LogIndex,
  logIndex,
  type PeerId,
  present,
  type Random,
  unreachable,
} from '../base/index.ts'
import type { Configuration, TargetRaftConfiguration } from './configuration.ts'
import { encodeConfiguration } from './configuration-codec.ts'
import {
  countOwnVote,
  onPreVoteRequest,
  onPreVoteResponse,
  onTimeoutNow,
  onVoteRequest,
  onVoteResponse,
  startPreVote,
} from './election.ts'
import type { Entry, HardState } from './entry.ts'
import { onAppendRequest, onHeartbeatRequest, onInstallSnapshot } from './following.ts'
import type { LeaderState } from './leadership.ts'
import {
  advanceCommit,
  proposeCommand,
  proposeLeaveJoint,
  proposeMembershipChange,
  tickLeader,
  ticksUntilLeaderSends,
  ticksUntilLeaderTimeout,
} from './leading.ts'
import type { LogBase } from './log-base.ts'
import type { SavedLog } from './log-store.ts'
import type {
  AppendAccepted,
  AppendRejected,
  HeartbeatResponse,
  RaftMessage,
  StepResult,
} from './messages.ts'
import { type RaftOptions, validateRaftOptions } from './options.ts'
import { DurabilityPledgeTable } from './pledges.ts'
import type { NotLeader, ProposeResult, ReadResult, TransferResult } from './proposal.ts'
import { confirmReads, requestRead } from './reading.ts'
import type { Ready, Role, RoleChange } from './ready.ts'
import { answerStaleTerm, findProtocolViolation } from './reception.ts'
import { hasMessagesToSend, sendMessages, sendSnapshot } from './replication.ts'
import { restoreRaftState } from './restore.ts'
import type { RaftState } from './state.ts'
import { HANDLED } from './state.ts'
import { buildRaftStatus, type RaftStatus } from './status.ts'
import { forceRaftTakeover, type Takeover } from './takeover.ts'
import { advanceLeadershipTransfer, startLeadershipTransfer } from './transfer.ts'
import { RaftWriteTracker } from './writes.ts'

interface RaftCoreInit {
  readonly self: PeerId
  /** The result of `LogStore.load()`. */
  readonly saved: SavedLog
  readonly options: RaftOptions
  /** The source of randomised election timeouts. Must not be shared with anything else. */
  readonly random: Random
  /** The last index that the state machine has already applied; `committedEntries` starts after it. At least the log's base, which is the default. */
  readonly appliedIndex?: LogIndex
}

const BEYOND_LOG: StepResult = { outcome: 'refused', reason: 'beyond-log' }

export class RaftCore {
  /** The term and last entry that each peer has reported as persisted. */
  readonly pledges = new DurabilityPledgeTable()
  private readonly init: RaftCoreInit
  private state: RaftState
  private writes: RaftWriteTracker
  private compaction: LogBase | undefined
  private reported: RoleChange
  private reportedConfiguration: Configuration

  /** @throws CodedError `store.corrupt` when `saved` cannot be the log of a server. */
  constructor(init: RaftCoreInit) {
    this.init = init
    const { self, saved, random, appliedIndex = saved.base.index } = init
    this.state = restoreRaftState({
      self,
      saved,
      options: validateRaftOptions(init.options),
      random,
      appliedIndex,
    })
    this.writes = new RaftWriteTracker(this.state, saved.hardState)
    this.reported = this.roleChange()
    this.reportedConfiguration = this.state.configuration
  }

  /** Steps down because this server's store has lost votes or entries. The caller must send no further input until `rejoined`. */
  resign(): void {
    this.state.becomeFollower(this.state.term, undefined)
  }

  /**
   * Resumes after the store lost votes or entries. Only `base` remains of the log, and no vote is granted until the log reaches
   * `hardState.votesFrom`. Both arguments must already be on disk.
   */
  rejoined(hardState: HardState, base: LogBase): void {
    const { self, options, random } = this.init
    const saved: SavedLog = { hardState, base, entries: [] }
    this.state = restoreRaftState({ self, options, random, saved, appliedIndex: base.index })
    this.writes = new RaftWriteTracker(this.state, hardState)
    this.compaction = undefined
  }

  /** Begins a new log with this server as the only voter (`takeover.ts`). Must not be called while a snapshot is being installed. */
  takeOver(takeover: Takeover): void {
    forceRaftTakeover(this.state, takeover)
  }

  /** Ticks until `tick` can next have an effect; at least 1. The driver may sleep and then deliver them all at once. Other input may change the value. */
  get ticksUntilDue(): number {
    const { state, leadership } = this
    const untilVerdict = this.ticksUntilVerdict
    if (leadership !== undefined) return Math.min(untilVerdict, ticksUntilLeaderSends(state, leadership))
    return state.isAlone ? 1 : untilVerdict
  }

  /** Ticks until the next timeout on a peer or on this server's disk. Unlike `ticksUntilDue`, ignores heartbeats and other sends. */
  get ticksUntilVerdict(): number {
    const { state, writes, leadership } = this
    if (leadership === undefined) return Math.max(1, state.ticksUntilTimeout)
    return Math.max(1, Math.min(ticksUntilLeaderTimeout(state, leadership), writes.ticksUntilHanging))
  }

  /**
   * Multiplies all peer and disk timeouts by `factor` while servers are slow, since an election would only add load. The heartbeat
   * interval is unchanged, so other servers need not know.
   */
  setSlowness(factor: number): void {
    this.state.slowness = factor
  }

  /** Advances the logical clock by one tick, the unit of all times in `RaftOptions`. */
  tick(): void {
    const { state, writes } = this
    writes.tick()
    if (state.role.role === 'leader') {
      tickLeader(state, state.role.leadership)
      // Step down if the disk hangs: followers that still get heartbeats would never elect a leader with a working disk.
      if (writes.isHanging) state.becomeFollower(state.term, undefined)
      return
    }
    state.electionElapsed++
    if (state.ticksUntilTimeout > 0 && !state.isAlone) return
    if (!state.mayCampaign) {
      // This server cannot campaign, so it only forgets the leader that timed out.
      state.becomeFollower(state.term, undefined)
      state.restartElectionTimer()
    } else if (!writes.isUnderWay) {
      // Start an election only when no disk write is pending, because the server could not persist a new term otherwise.
      startPreVote(state)
    }
  }

  /** Handles a message from a peer. The caller has authenticated `message.from`. */
  step(message: RaftMessage): StepResult {
    const { state } = this
    const refusal = findProtocolViolation(state, message)
    if (refusal !== undefined) return { outcome: 'refused', reason: refusal }
    this.pledges.hear(message)
    if (state.isOverloaded) return { outcome: 'ignored', reason: 'overloaded' }
    if (message.term < state.term) return answerStaleTerm(state, message)
    const asksForVote =
      message.type === 'pre-vote-request' || (message.type === 'vote-request' && !message.isTransfer)
    if (asksForVote && state.isLeaderLeaseInForce) return { outcome: 'ignored', reason: 'leader-lease' }
    if (message.term > state.term) state.becomeFollower(message.term, undefined)
    return this.dispatch(message)
  }

  /** Hints that the connection to `peer` closed. A follower that lost its leader starts a pre-vote early, and a leader treats in-flight messages as lost. */
  loseContact(peer: PeerId): void {
    const { state } = this
    if (state.role.role === 'leader') state.role.leadership.progress.get(peer)?.startOver()
    else if (state.leader === peer) state.leaderLost()
  }

  /** Appends `data` as a command to the log, if this server leads. O(1); nothing is written or sent before `ready()`. */
  propose(data: Uint8Array): ProposeResult {
    const { leadership } = this
    return leadership === undefined ? this.notLeader() : proposeCommand(this.state, leadership, data)
  }

  /**
   * Begins a change to the wanted configuration, if this server leads; `configuration.ts` describes how it continues. Added voters count at
   * once, so they should be reachable: otherwise the group may lose its quorum until they are.
   */
  proposeConfiguration(wanted: TargetRaftConfiguration): ProposeResult {
    const { leadership } = this
    return leadership === undefined
      ? this.notLeader()
      : proposeMembershipChange(this.state, leadership, wanted)
  }

  /** Ends a joint configuration with `leave: 'explicit'`, once it is committed. */
  leaveJoint(): ProposeResult {
    const { leadership } = this
    return leadership === undefined ? this.notLeader() : proposeLeaveJoint(this.state, leadership)
  }

  /** Hands leadership over to `to`. Proposals are refused until `to` leads or an election timeout has passed. */
  transferLeadership(to: PeerId): TransferResult {
    const { leadership } = this
    return leadership === undefined ? this.notLeader() : startLeadershipTransfer(this.state, leadership, to)
  }

  /** Sends `peer` the commit index without waiting for the next tick, because a request on that peer is waiting for it. */
  tellCommit(peer: PeerId): void {
    this.leadership?.progress.get(peer)?.tellCommit()
  }

  /** All entries after `index`, including uncommitted ones. `index` must not be before the base of the log. */
  entriesAfter(index: LogIndex): readonly Entry[] {
    return this.state.log.slice(logIndex(index + 1), Number.POSITIVE_INFINITY)
  }

  /** Starts a linearizable read (ReadIndex). The index that the state machine must reach is delivered later in `Ready.reads`. */
  readIndex(): ReadResult {
    const { leadership } = this
    return leadership === undefined ? this.notLeader() : requestRead(this.state, leadership)
  }

  /**
   * Provides a snapshot for a peer of `Ready.snapshotsWanted`. `index` is the applied index of the state machine when the snapshot was
   * made, at least the base of the log. If the peer no longer needs a snapshot, nothing happens.
   */
  provideSnapshot(peer: PeerId, snapshot: { readonly index: LogIndex; readonly data: Uint8Array }): void {
    const { state, leadership } = this
    if (leadership === undefined) return
    const { baseIndex, handedOutIndex } = state.log
    assert(snapshot.index >= baseIndex && snapshot.index <= handedOutIndex, 'a snapshot of what is applied')
    sendSnapshot(state, leadership, peer, snapshot)
  }

  /** The snapshot for `peer` could not be made or delivered. If the peer still needs one, it is requested again. */
  snapshotFailed(peer: PeerId): void {
    const progress = this.leadership?.progress.get(peer)
    if (progress?.mode === 'snapshot') progress.startOver()
  }

  /** Whether `ready()` has anything to return. */
  hasReady(): boolean {
    const { state, leadership } = this
    return (
      state.messages.length > 0 ||
      this.writes.hasUpdate ||
      state.log.hasCommittedToHandOut ||
      this.compaction !== undefined ||
      state.snapshotsWanted.length > 0 ||
      state.confirmedReads.length > 0 ||
      state.configuration !== this.reportedConfiguration ||
      this.isRoleUnreported() ||
      (leadership !== undefined && hasMessagesToSend(state, leadership))
    )
  }

  /** Returns the work that the driver has to do now (`ready.ts`). */
  ready(): Ready {
    const { state, leadership } = this
    if (leadership !== undefined) sendMessages(state, leadership)
    const write = this.writes.begin()
    const roleChange = this.isRoleUnreported() ? this.roleChange() : undefined
    if (roleChange !== undefined) this.reported = roleChange
    const configuration = state.configuration === this.reportedConfiguration ? undefined : state.configuration
    this.reportedConfiguration = state.configuration
    const ready: Ready = {
      messages: state.messages,
      write,
      committedEntries: state.log.handOutCommitted(LIMITS.raftReadyBytesMax),
      compaction: this.compaction,
      snapshotsWanted: state.snapshotsWanted,
      reads: state.confirmedReads,
      roleChange,
      configuration,
    }
    state.messages = []
    state.snapshotsWanted = []
    state.confirmedReads = []
    this.compaction = undefined
    return ready
  }

  /** Reports that the pending write is on disk. If it contained a snapshot, the state machine must have loaded it already. */
  writeDone(): void {
    const { state } = this
    const { hardState } = this.writes.done()
    if (hardState !== undefined) countOwnVote(state, hardState.term, hardState.vote)
    if (state.role.role === 'leader') advanceCommit(state, state.role.leadership)
  }

  /** Reports that entries up to `index` are applied and that the store has accepted the changes. May trigger a log compaction. */
  applied(index: LogIndex): void {
    const { state } = this
    const { log, options } = state
    log.applyTo(index)
    const cut = log.cutIndex(options.compactEntriesMax, options.compactBytesMax)
    if (cut === undefined) return
    const configuration = encodeConfiguration(state.configurations.at(cut))
    const base = { index: cut, term: present(log.termAt(cut), 'term of what is applied'), configuration }
    log.cutTo(base)
    state.configurations.compactTo(cut)
    for (const progress of this.leadership?.progress.values() ?? []) progress.logWasCut(cut)
    this.compaction = base
  }

  /** Equals `status.role`, but is cheap enough to be read with every request. */
  get role(): Role {
    return this.state.role.role
  }

  /** Equals `status.leader`, but is cheap enough to be read with every request. */
  get leader(): PeerId | undefined {
    return this.state.leader
  }

  get status(): RaftStatus {
    return buildRaftStatus(this.state, this.leadership)
  }

  private get leadership(): LeaderState | undefined {
    const { role } = this.state
    return role.role === 'leader' ? role.leadership : undefined
  }

  private dispatch(message: RaftMessage): StepResult {
    const { state } = this
    switch (message.type) {
      case 'pre-vote-request':
        return onPreVoteRequest(state, message)
      case 'pre-vote-response':
        return onPreVoteResponse(state, message)
      case 'vote-request':
        return onVoteRequest(state, message)
      case 'vote-response':
        return onVoteResponse(state, message)
      case 'append-request':
        return onAppendRequest(state, message)
      case 'heartbeat-request':
        return onHeartbeatRequest(state, message)
      case 'install-snapshot':
        return onInstallSnapshot(state, message)
      case 'timeout-now':
        return onTimeoutNow(state, message)
      case 'append-accepted':
      case 'append-rejected':
      case 'heartbeat-response':
        return this.dispatchToLeader(message)
      default:
        return unreachable(message)
    }
  }

  /** Handles a follower's answer to the leader (§5.3). */
  private dispatchToLeader(message: AppendAccepted | AppendRejected | HeartbeatResponse): StepResult {
    const { state, leadership } = this
    if (leadership === undefined) return { outcome: 'ignored', reason: 'not-expected' }
    if (message.type === 'append-accepted') this.trackPledge(message)
    const progress = leadership.progress.get(message.from)
    if (progress === undefined) return { outcome: 'ignored', reason: 'unknown-peer' }
    const { log } = state
    switch (message.type) {
      case 'append-accepted':
        if (message.matchIndex > log.lastIndex) return BEYOND_LOG
        progress.active = true
        if (progress.accepted(message.matchIndex, log.baseIndex)) {
          advanceLeadershipTransfer(state, leadership)
          advanceCommit(state, leadership)
        }
        return HANDLED
      case 'append-rejected':
        if (message.rejectedIndex > log.lastIndex) return BEYOND_LOG
        progress.active = true
        progress.rejected(message.rejectedIndex, log.lastNotAfter(message.hintIndex, message.hintTerm))
        return HANDLED
      case 'heartbeat-response':
        if (message.round > leadership.heartbeatRound) return BEYOND_LOG
        progress.active = true
        progress.answeredHeartbeat(log.lastIndex, message.round)
        confirmReads(state, leadership)
        return HANDLED
      default:
        return unreachable(message)
    }
  }

  private trackPledge({ from, term, matchIndex: index }: AppendAccepted): void {
    const entryTerm = this.state.log.termAt(index)
    if (entryTerm !== undefined) this.pledges.track(from, { term, index, entryTerm })
  }

  private notLeader(): NotLeader {
    return { accepted: false, reason: 'not-leader', leader: this.state.leader }
  }

  private roleChange(): RoleChange {
    return { role: this.state.role.role, term: this.state.term, leader: this.state.leader }
  }

  private isRoleUnreported(): boolean {
    const { state, reported } = this
    return (
      state.role.role !== reported.role || state.term !== reported.term || state.leader !== reported.leader
    )
  }
}
