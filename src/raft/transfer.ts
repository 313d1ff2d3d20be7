/**
 * Transfer of leadership (thesis §3.10): the leader stops accepting proposals, brings the other server's log up to
 * date, and tells that server to campaign at once. If there is no new leader within an election timeout, the old one
 * continues.
 */
import type { PeerId } from '../base/index.ts'
import type { LeaderState } from './leadership.ts'
import type { TransferResult } from './proposal.ts'
import type { RaftState } from './state.ts'

export function startLeadershipTransfer(
  state: RaftState,
  leadership: LeaderState,
  to: PeerId,
): TransferResult {
  if (leadership.transfer !== undefined) return { accepted: false, reason: 'transferring' }
  if (to === state.self || !state.configuration.voters.includes(to))
    return { accepted: false, reason: 'not-a-voter' }
  leadership.transfer = { to, ticksLeft: state.options.electionTicks, isAsked: false }
  advanceLeadershipTransfer(state, leadership)
  return { accepted: true }
}

/** Sends `timeout-now` to the target of a leadership transfer, if its log has caught up with the leader's. */
export function advanceLeadershipTransfer(state: RaftState, leadership: LeaderState): void {
  const { transfer } = leadership
  if (transfer === undefined || transfer.isAsked) return
  if (leadership.matchOf(transfer.to) < state.log.lastIndex) return
  transfer.isAsked = true
  state.messages.push({ type: 'timeout-now', ...state.envelopeTo(transfer.to) })
}

/** Abandons a transfer whose time is over. */
export function tickLeadershipTransfer(leadership: LeaderState): void {
  if (leadership.transfer === undefined) return
  leadership.transfer.ticksLeft--
  if (leadership.transfer.ticksLeft <= 0) leadership.transfer = undefined
}
