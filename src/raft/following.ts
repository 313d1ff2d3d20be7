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

/** Handles an AppendEntries request from the leader. Requires `request.term` to equal `state.term`. */
export function onAppendRequest(state: RaftState, request: AppendRequest): StepResult {
  const { log } = state
  // Step down for a rival leader with a longer log. This happens after two concurrent takeovers, of which the later one wins.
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

/** Handles a heartbeat from the leader. Requires `request.term` to equal `state.term`. */
export function onHeartbeatRequest(state: RaftState, request: HeartbeatRequest): StepResult {
  if (isSecondLeader(state, request)) {
    // Two takeovers have produced rival leaders, and a heartbeat does not reveal whose log is longer. Move to the next term, whose first message does.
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
 * Handles a snapshot from the leader. Requires `request.term` to equal `state.term`. A snapshot of entries already committed here is
 * skipped. If the log has its last entry, the earlier entries match too (Log Matching), so only the commit index advances. Otherwise the
 * log conflicts or is too short, and is dropped before the snapshot is stored (figure 13, 7).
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

/** Whether the request is from a different leader of this term. That violates Election Safety (§5.2), so the sender is broken or malicious. */
function isSecondLeader(state: RaftState, request: LeaderRequest): boolean {
  return state.leader !== undefined && state.leader !== request.from
}

function follow(state: RaftState, request: LeaderRequest, pace = 1): void {
  if (state.leader !== request.from) state.becomeFollower(request.term, request.from)
  state.delayElection(pace)
}

/** Queues an `append-accepted` response. Responses waiting for the same write merge into the highest index, as a leader's log only grows in its term. */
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

/** Queues an `append-rejected` response, with a hint that lets the leader skip a whole term of conflicting entries (§5.3, last paragraphs). */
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
