/**
 * Reads without a log entry (thesis §6.4). The leader records its commit index and then checks that it still leads: when
 * a quorum has answered a heartbeat that was sent after the read arrived, no other leader can have been elected before
 * the read. So the read has to see nothing beyond the recorded index. Reads that arrive between two rounds share the next
 * one.
 *
 * Rejected: answering within a lease of the leader's clock. It saves one round trip but makes correctness depend on
 * clocks.
 */
import { LIMITS } from '../base/index.ts'
import { isSoleVoter } from './configuration.ts'
import type { LeaderState } from './leadership.ts'
import type { ReadResult } from './proposal.ts'
import { hasQuorum } from './quorum.ts'
import type { RaftState } from './state.ts'

export function requestRead(state: RaftState, leadership: LeaderState): ReadResult {
  if (!state.hasCommittedInTerm) return { accepted: false, reason: 'nothing-committed-in-term' }
  if (leadership.reads.length >= LIMITS.raftReadsPendingMax)
    return { accepted: false, reason: 'too-many-reads' }
  const id = state.newReadId()
  const index = state.log.commitIndex
  if (isSoleVoter(state.configuration, state.self)) {
    state.confirmedReads.push({ id, index })
  } else {
    leadership.reads.push({ id, index, round: leadership.heartbeatRound + 1 })
    leadership.isHeartbeatDue = true
  }
  return { accepted: true, id }
}

/** Confirms the pending reads whose heartbeat round a quorum has answered. Called on each heartbeat response. */
export function confirmReads(state: RaftState, leadership: LeaderState): void {
  const { reads } = leadership
  let confirmed = 0
  for (const { id, index, round } of reads) {
    // Skip the quorum check if the previous read belongs to the same heartbeat round.
    const isSameRound = confirmed > 0 && reads[confirmed - 1]?.round === round
    if (!isSameRound && !hasAnswered(state, leadership, round)) break
    state.confirmedReads.push({ id, index })
    confirmed++
  }
  if (confirmed > 0) leadership.reads = reads.slice(confirmed)
}

function hasAnswered(state: RaftState, { progress }: LeaderState, round: number): boolean {
  return hasQuorum(
    state.configuration,
    (peer) => peer === state.self || (progress.get(peer)?.answeredRound ?? 0) >= round,
  )
}
