/**
 * Elections (§5.2, §5.4.1; PreVote: thesis §9.6). A server that hears from no leader first asks whether it *would* be
 * elected, which changes no state at any server. Only with a quorum of such answers does it raise its term and
 * campaign. Its own vote counts when it is on its disk, like every other vote.
 */
import { type PeerId, term } from '../base/index.ts'
import { allVoters, isVoter } from './configuration.ts'
import { becomeLeader } from './leading.ts'
import type {
  PreVoteRequest,
  PreVoteResponse,
  StepResult,
  TimeoutNow,
  VoteRequest,
  VoteResponse,
} from './messages.ts'
import { type Ballot, ballotOutcome } from './quorum.ts'
import { HANDLED, type RaftState } from './state.ts'

/** Called when the election timeout has passed and this server may campaign. */
export function startPreVote(state: RaftState): void {
  const ballot: Ballot = new Map([[state.self, true]])
  state.restartElectionTimer()
  state.role = { role: 'pre-candidate', ballot }
  for (const peer of otherVoters(state)) {
    state.messages.push({
      type: 'pre-vote-request',
      ...state.envelopeTo(peer),
      lastIndex: state.log.lastIndex,
      lastTerm: state.log.lastTerm,
    })
  }
  countPreVotes(state, ballot)
}

/**
 * Becomes a candidate and requests votes ("On conversion to candidate"). The requests are sent only once term and vote are on disk.
 * Otherwise the candidate could crash, have its log changed by a leader, campaign again in the same term, and win with votes given for
 * the old log.
 */
function startElection(state: RaftState, isTransfer: boolean): void {
  state.term = term(state.term + 1)
  state.vote = state.self
  state.restartElectionTimer()
  state.role = { role: 'candidate', ballot: new Map() }
  for (const peer of otherVoters(state)) {
    state.messagesAfterPersist.push({
      type: 'vote-request',
      ...state.envelopeTo(peer),
      lastIndex: state.log.lastIndex,
      lastTerm: state.log.lastTerm,
      isTransfer,
    })
  }
}

/** Counts a candidate's vote for itself, once the write with that vote and term is on disk. */
export function countOwnVote(state: RaftState, votedTerm: number, vote: PeerId | undefined): void {
  if (state.role.role !== 'candidate' || votedTerm !== state.term || vote !== state.self) return
  state.role.ballot.set(state.self, true)
  countVotes(state, state.role.ballot)
}

/** Leadership transfer (thesis §3.10). The leader has brought this log up to date, so no pre-vote is needed, and voters need not wait for their election timeout. */
export function onTimeoutNow(state: RaftState, message: TimeoutNow): StepResult {
  if (state.leader !== message.from || !state.mayCampaign)
    return { outcome: 'ignored', reason: 'not-expected' }
  startElection(state, true)
  return HANDLED
}

/** Answers a pre-vote request of the current term. The caller has already rejected older terms and adopted newer ones. */
export function onPreVoteRequest(state: RaftState, request: PreVoteRequest): StepResult {
  const granted = state.mayVote && state.log.isUpToDate(request.lastIndex, request.lastTerm)
  state.messagesAfterPersist.push({ type: 'pre-vote-response', ...state.envelopeTo(request.from), granted })
  return HANDLED
}

/**
 * Every server answers every candidate, even if it is a learner or the candidate is not in its configuration. That configuration may be
 * stale, and this vote may be the deciding one (thesis §4.2.1). The candidate knows which votes count.
 */
export function onVoteRequest(state: RaftState, request: VoteRequest): StepResult {
  const isFree = state.vote === undefined && state.leader === undefined
  const granted =
    state.mayVote &&
    (isFree || state.vote === request.from) &&
    state.log.isUpToDate(request.lastIndex, request.lastTerm)
  if (granted) {
    state.vote = request.from
    state.delayElection()
  }
  state.messagesAfterPersist.push({
    type: 'vote-response',
    ...state.envelopeTo(request.from),
    granted,
  })
  return HANDLED
}

export function onPreVoteResponse(state: RaftState, response: PreVoteResponse): StepResult {
  if (state.role.role !== 'pre-candidate') return { outcome: 'ignored', reason: 'not-expected' }
  if (!isVoter(state.configuration, response.from)) return { outcome: 'ignored', reason: 'unknown-peer' }
  state.role.ballot.set(response.from, response.granted)
  countPreVotes(state, state.role.ballot)
  return HANDLED
}

export function onVoteResponse(state: RaftState, response: VoteResponse): StepResult {
  if (state.role.role !== 'candidate') return { outcome: 'ignored', reason: 'not-expected' }
  if (!isVoter(state.configuration, response.from)) return { outcome: 'ignored', reason: 'unknown-peer' }
  state.role.ballot.set(response.from, response.granted)
  countVotes(state, state.role.ballot)
  return HANDLED
}

function countPreVotes(state: RaftState, ballot: Ballot): void {
  const outcome = ballotOutcome(state.configuration, ballot)
  if (outcome === 'won') startElection(state, false)
  if (outcome === 'lost') state.becomeFollower(state.term, undefined)
}

function countVotes(state: RaftState, ballot: Ballot): void {
  const outcome = ballotOutcome(state.configuration, ballot)
  if (outcome === 'won') becomeLeader(state)
  if (outcome === 'lost') state.becomeFollower(state.term, undefined)
}

function otherVoters(state: RaftState): readonly PeerId[] {
  return [...allVoters(state.configuration)].filter((peer) => peer !== state.self)
}
