/**
 * A follower's side of replication (§5.3). A server follows the leader of its term, even when its own configuration
 * does not name that leader.
 */
import { type LogIndex, logIndex, present, term } from '../base/index.ts'
import { isSoleVoter } from './configuration.ts'
import type { Entry } from './entry.ts'
import type { RaftLog } from './log.ts'
import type { AppendRequest, HeartbeatRequest, InstallSnapshot, StepResult } from './messages.ts'
import { HANDLED, type RaftState } from './state.ts'

type LeaderRequest = AppendRequest | HeartbeatRequest | InstallSnapshot

/** The caller has made sure that `request.term` equals `state.term`. */
export function onAppendRequest(state: RaftState, request: AppendRequest): StepResult {
  const { log } = state
  // After two concurrent takeovers, the later one has the longer log and wins.
  if (leadsAlone(state) && request.prevIndex > log.lastIndex) state.becomeFollower(state.term, undefined)
  if (isSecondLeader(state, request)) return { outcome: 'refused', reason: 'second-leader' }
  if (state.pendingSnapshot !== undefined) {
    follow(state, request)
    return { outcome: 'ignored', reason: 'installing-snapshot' }
  }
  const { prevIndex, entries } = request
  if (contradicts(log, entries)) {
    state.becomeFollower(state.term, undefined)
    return { outcome: 'refused', reason: 'conflicts-with-committed' }
  }
  if (prevIndex < log.commitIndex) {
    // A late or repeated request. The committed part of this log equals the leader's, so the answer reports the commit
    // index.
    follow(state, request)
    return acceptUpTo(state, request, log.commitIndex)
  }
  if (log.termAt(prevIndex) !== request.prevTerm) {
    if (prevIndex === log.commitIndex) return { outcome: 'refused', reason: 'conflicts-with-committed' }
    follow(state, request)
    return reject(state, request)
  }
  follow(state, request)
  // The log must not grow without limit while the state machine hangs.
  if (log.unappliedBytes > 2 * state.options.maxUncommittedBytes && entries.length > 0)
    return { outcome: 'ignored', reason: 'overloaded' }
  const missing = log.missing(entries)
  if (missing.length > 0) state.replaceFrom(missing)
  const lastNew = logIndex(prevIndex + entries.length)
  state.learnCommit(logIndex(Math.min(request.commitIndex, lastNew)))
  return acceptUpTo(state, request, lastNew)
}

/** Detects a leader whose log predates a takeover (`outdated-log.ts`). Terms never decrease along a log, so no entry before a committed one can have a higher term. */
function contradicts(log: RaftLog, entries: readonly Entry[]): boolean {
  const last = entries.at(-1)
  if (last === undefined || last.index > log.commitIndex) return false
  return last.term > present(log.termAt(log.commitIndex), 'term of what is committed')
}

/** The caller has made sure that `request.term` equals `state.term`. */
export function onHeartbeatRequest(state: RaftState, request: HeartbeatRequest): StepResult {
  if (isSecondLeader(state, request)) {
    // A heartbeat does not show whose log is longer. Move to the next term, where the leader's first message will show it.
    if (leadsAlone(state)) state.becomeFollower(term(state.term + 1), undefined)
    return { outcome: 'refused', reason: 'second-leader' }
  }
  // The leader has seen this log match its own up to `request.commitIndex`. If the entry is missing, one of the two servers has lost its
  // log.
  if (request.commitIndex > state.log.lastIndex) return { outcome: 'refused', reason: 'beyond-log' }
  follow(state, request, request.pace)
  state.learnCommit(request.commitIndex)
  state.messagesAfterPersist.push({
    type: 'heartbeat-response',
    ...state.envelopeTo(request.from),
    round: request.round,
  })
  return HANDLED
}

/**
 * The caller has made sure that `request.term` equals `state.term`. If everything in the snapshot is committed here, it is not needed.
 * If the log has the snapshot's last entry, all entries before it are the same too (Log Matching), and only the commit index is new.
 * Otherwise the whole log is dropped before the snapshot is stored (figure 13, 7), because it conflicts with the leader's log or ends
 * before that begins.
 */
export function onInstallSnapshot(state: RaftState, request: InstallSnapshot): StepResult {
  if (isSecondLeader(state, request)) return { outcome: 'refused', reason: 'second-leader' }
  const { log } = state
  const { index, term } = request.snapshot
  const ownTerm = log.termAt(index)
  if (index <= log.commitIndex && ownTerm !== undefined && ownTerm !== term)
    return { outcome: 'refused', reason: 'conflicts-with-committed' }
  follow(state, request)
  if (state.pendingSnapshot !== undefined) return { outcome: 'ignored', reason: 'installing-snapshot' }
  if (index <= log.commitIndex) return acceptUpTo(state, request, log.commitIndex)
  if (ownTerm === term) state.learnCommit(index)
  else state.takeSnapshot(request.snapshot)
  return acceptUpTo(state, request, index)
}

/** Whether this server leads as the sole voter. A second leader in its term can then only come from a near-simultaneous takeover (`outdated-log.ts`). */
function leadsAlone({ role, configuration, self }: RaftState): boolean {
  return role.role === 'leader' && isSoleVoter(configuration, self)
}

/**
 * There is one leader per term (§5.2, Election Safety). A message of a second one comes from a broken or malicious
 * server.
 */
function isSecondLeader(state: RaftState, request: LeaderRequest): boolean {
  return state.leader !== undefined && state.leader !== request.from
}

function follow(state: RaftState, request: LeaderRequest, pace = 1): void {
  if (state.leader !== request.from) state.becomeFollower(request.term, request.from)
  state.delayElection(pace)
}

/**
 * If several answers wait for the same write, only the one with the highest index is sent: within a term a leader's log
 * only grows.
 */
function acceptUpTo(state: RaftState, request: LeaderRequest, matchIndex: LogIndex): StepResult {
  const { messagesAfterPersist: waiting, self, term } = state
  const last = waiting.at(-1)
  const repeats = last?.type === 'append-accepted' && last.to === request.from && last.term === term
  if (repeats) waiting.pop()
  waiting.push({
    type: 'append-accepted',
    from: self,
    to: request.from,
    term,
    matchIndex: repeats ? logIndex(Math.max(last.matchIndex, matchIndex)) : matchIndex,
  })
  return HANDLED
}

/** The answer contains a hint that skips a whole term of conflicting entries at a time (§5.3, last paragraphs). */
function reject(state: RaftState, request: AppendRequest): StepResult {
  const hintIndex = state.log.lastNotAfter(request.prevIndex, request.prevTerm)
  state.messagesAfterPersist.push({
    type: 'append-rejected',
    ...state.envelopeTo(request.from),
    rejectedIndex: request.prevIndex,
    hintIndex,
    hintTerm: present(state.log.termAt(hintIndex), 'term of the hint'),
  })
  return HANDLED
}
