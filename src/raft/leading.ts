/**
 * The leader's side: the start of its term, proposals, the commit rule (§5.3, §5.4.2) and the check of its quorum
 * (thesis §6.2). `replication.ts` sends the log to the followers.
 */
import { type LogIndex, logIndex, type PeerId } from '../base/index.ts'
import {
  type Configuration,
  isJoint,
  isVoter,
  planNextConfiguration,
  type TargetRaftConfiguration,
  toFinalConfiguration,
} from './configuration.ts'
import { encodeConfiguration } from './configuration-codec.ts'
import type { Entry, EntryKind } from './entry.ts'
import { LeaderState } from './leadership.ts'
import { entryBytes } from './log.ts'
import type { ProposalRefusal, ProposeResult } from './proposal.ts'
import { hasQuorum, quorumIndex } from './quorum.ts'
import { hasLeaderWork, heartbeatInterval, heartbeatSlowdownFactor, sendAppends } from './replication.ts'
import type { RaftState } from './state.ts'
import { tickLeadershipTransfer } from './transfer.ts'

const NO_DATA = new Uint8Array(0)

/** Called when the election is won. */
export function becomeLeader(state: RaftState): void {
  const next = logIndex(state.log.lastIndex + 1)
  const leadership = new LeaderState(next)
  trackEverybody(state, leadership, next, false)
  state.role = { role: 'leader', leadership }
  state.electionElapsed = 0
  // A leader can commit earlier entries only together with an entry of its own term (§5.4.2, §8).
  appendEntry(state, 'empty', NO_DATA)
}

export function tickLeader(state: RaftState, leadership: LeaderState): void {
  countIdleness(state, leadership)
  state.electionElapsed = quorumElapsed(state, leadership) + 1
  leadership.pace = heartbeatSlowdownFactor(state, leadership)
  if (state.electionElapsed >= state.stretched(state.options.electionTicks, leadership.pace)) {
    state.electionElapsed = 0
    const isHeard = (peer: PeerId): boolean =>
      peer === state.self || leadership.progress.get(peer)?.active === true
    if (!hasQuorum(state.configuration, isHeard)) {
      state.becomeFollower(state.term, undefined)
      return
    }
    for (const progress of leadership.progress.values()) progress.active = false
  }
  for (const progress of leadership.progress.values())
    if (progress.awaitsCommitUpdate(state.log)) progress.tellCommit()
  tickLeadershipTransfer(leadership)
  leadership.heartbeatElapsed++
  leadership.learnerHeartbeatElapsed++
  if (leadership.heartbeatElapsed >= heartbeatInterval(state, leadership)) leadership.isHeartbeatDue = true
}

/** Ticks since the last CheckQuorum. Resets to 0 when an idle period ends, so that followers get a full timeout after the rare idle heartbeats. */
function quorumElapsed(state: RaftState, leadership: LeaderState): number {
  return heartbeatSlowdownFactor(state, leadership) < leadership.pace ? 0 : state.electionElapsed
}

function countIdleness(state: RaftState, leadership: LeaderState): void {
  const { progress } = leadership
  // Only responsive followers that lag keep the leader from going idle. An unresponsive one may be switched off for the night.
  const isSomeoneBehind = [...progress.values()].some((each) => each.active && !each.isCaughtUp(state.log))
  if (hasLeaderWork(state, leadership) || isSomeoneBehind) {
    leadership.idleElapsed = 0
    leadership.idleIndex = state.log.lastIndex
  } else leadership.idleElapsed++
}

/** The number of ticks until `tickLeader` has something to send; at least 1. */
export function ticksUntilLeaderSends(state: RaftState, leadership: LeaderState): number {
  const { progress, heartbeatElapsed } = leadership
  if ([...progress.values()].some((each) => each.awaitsCommitUpdate(state.log))) return 1
  if (progress.size === 0) return Number.POSITIVE_INFINITY
  return Math.max(1, heartbeatInterval(state, leadership) - heartbeatElapsed)
}

/** The number of ticks until the leader checks for silent servers: its quorum, or the target of a transfer. */
export function ticksUntilLeaderTimeout(state: RaftState, leadership: LeaderState): number {
  const electionTicks = state.stretched(
    state.options.electionTicks,
    heartbeatSlowdownFactor(state, leadership),
  )
  const toTransferEnd = leadership.transfer?.ticksLeft ?? Number.POSITIVE_INFINITY
  return Math.min(electionTicks - quorumElapsed(state, leadership), toTransferEnd)
}

export function proposeCommand(state: RaftState, leadership: LeaderState, data: Uint8Array): ProposeResult {
  const bytes = entryBytes(data)
  if (leadership.transfer !== undefined) return refused('transferring')
  if (bytes > state.options.maxEntryBytes) return refused('too-large')
  if (state.log.unappliedBytes + bytes > state.options.maxUncommittedBytes)
    return refused('too-many-uncommitted')
  const entry = appendEntry(state, 'command', data)
  return { accepted: true, index: entry.index, term: entry.term }
}

export function proposeMembershipChange(
  state: RaftState,
  leadership: LeaderState,
  wanted: TargetRaftConfiguration,
): ProposeResult {
  if (isJoint(state.configuration)) return refused('configuration-pending')
  return propose(state, leadership, () => planNextConfiguration(state.configuration, wanted))
}

/** Proposes leaving a joint configuration that was entered with `leave: 'explicit'`. */
export function proposeLeaveJoint(state: RaftState, leadership: LeaderState): ProposeResult {
  const { configuration } = state
  return propose(state, leadership, () =>
    isJoint(configuration) ? toFinalConfiguration(configuration) : 'nothing-to-change',
  )
}

function propose(
  state: RaftState,
  leadership: LeaderState,
  next: () => Configuration | 'nothing-to-change' | 'invalid-change',
): ProposeResult {
  if (leadership.transfer !== undefined) return refused('transferring')
  if (state.log.commitIndex < leadership.configurationBarrier) return refused('configuration-pending')
  const configuration = next()
  if (typeof configuration === 'string') return refused(configuration)
  const index = appendConfiguration(state, leadership, configuration)
  return { accepted: true, index, term: state.term }
}

/**
 * "If there exists an N such that N > commitIndex, a majority of matchIndex[i] ≥ N, and log[N].term == currentTerm: set
 * commitIndex = N" (§5.3, §5.4). The leader's own match is the part of its log that is on its disk, and counts only if
 * the leader is a voter.
 */
export function advanceCommit(state: RaftState, leadership: LeaderState): void {
  const { log } = state
  while (state.role.role === 'leader') {
    const quorum = quorumIndex(state.configuration, (peer) =>
      peer === state.self ? log.persistedIndex : leadership.matchOf(peer),
    )
    if (quorum <= log.commitIndex || log.termAt(quorum) !== state.term) return
    log.commitTo(quorum)
    const hasAdvanced = state.configurations.commitTo(quorum)
    if (isJoint(state.configuration)) {
      // Once the joint configuration is committed, append the final one automatically, even if an earlier leader began the change.
      if (state.configuration.leave === 'auto' && quorum >= leadership.configurationBarrier)
        appendConfiguration(state, leadership, toFinalConfiguration(state.configuration))
      // Removed learners stop receiving the log as soon as the joint configuration is committed.
      else if (hasAdvanced) trackEverybody(state, leadership, logIndex(log.lastIndex + 1), true)
    } else if (hasAdvanced && state.configurations.currentIndex <= quorum) {
      endChange(state, leadership)
    }
  }
}

/** Finishes a membership change once the final configuration (C_new) is committed. */
function endChange(state: RaftState, leadership: LeaderState): void {
  // Send the commit index to all servers right away. This is the last contact with removed servers, which may include this leader.
  for (const progress of leadership.progress.values()) progress.tellCommit()
  sendAppends(state, leadership)
  trackEverybody(state, leadership, logIndex(state.log.lastIndex + 1), true)
  // §6: a leader that is not part of the new configuration steps down at this point.
  if (!isVoter(state.configuration, state.self)) state.becomeFollower(state.term, undefined)
}

function appendEntry(state: RaftState, kind: EntryKind, data: Uint8Array): Entry {
  return state.log.append(state.term, kind, data)
}

/** Appends a configuration entry. As on every server, it takes effect immediately, before it is committed. */
function appendConfiguration(state: RaftState, leadership: LeaderState, next: Configuration): LogIndex {
  const { index } = appendEntry(state, 'configuration', encodeConfiguration(next))
  state.configurations.append(index, next)
  leadership.configurationBarrier = index
  // A new server starts as active, so that CheckQuorum does not make the leader step down before that server can answer.
  trackEverybody(state, leadership, index, true)
  return index
}

function trackEverybody(
  state: RaftState,
  leadership: LeaderState,
  nextIndex: LogIndex,
  isActive: boolean,
): void {
  const others = new Set(state.configurations.everybody())
  others.delete(state.self)
  leadership.trackMembers(others, nextIndex, isActive, state.options)
}

function refused(reason: ProposalRefusal): ProposeResult {
  return { accepted: false, reason }
}
