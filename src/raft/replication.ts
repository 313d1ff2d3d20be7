/**
 * How a leader sends the log to its followers (§5.3, §7). `core.ts` handles their responses.
 *
 * Appends are created when a `Ready` is taken, not when an entry is proposed. Each contains the entries that the follower lacks at that
 * moment, so all proposals since the last `Ready` are sent together.
 */
import { type LogIndex, logIndex, type PeerId, present } from '../base/index.ts'
import { encodeConfiguration } from './configuration-codec.ts'
import type { LeaderState } from './leadership.ts'
import { entryBytes } from './log.ts'
import type { FollowerProgress } from './progress.ts'
import type { RaftState } from './state.ts'

/**
 * The heartbeat slowdown factor: `idlePace` while the leader is idle, otherwise 1. Slower failure detection is harmless then, because the
 * first new entry is sent at once and restores the usual pace.
 */
export function heartbeatSlowdownFactor(state: RaftState, leadership: LeaderState): number {
  const { idleAfterTicks, idlePace } = state.options
  const isIdle = leadership.idleElapsed >= idleAfterTicks && !hasLeaderWork(state, leadership)
  return isIdle ? idlePace : 1
}

/**
 * Ticks between two rounds of heartbeats. The longer interval begins only after a heartbeat has announced it, because
 * followers must know that they have to wait longer.
 */
export function heartbeatInterval(state: RaftState, leadership: LeaderState): number {
  const pace = Math.min(heartbeatSlowdownFactor(state, leadership), leadership.toldPace.voters)
  return pace > 1 ? state.options.idleHeartbeatTicks : state.options.heartbeatTicks
}

/** Whether the leader has new entries since it became idle, pending reads, or a transfer in progress. */
export function hasLeaderWork({ log }: RaftState, { idleIndex, reads, transfer }: LeaderState): boolean {
  return log.lastIndex !== idleIndex || reads.length > 0 || transfer !== undefined
}

export function hasMessagesToSend(state: RaftState, leadership: LeaderState): boolean {
  if (leadership.isHeartbeatDue) return leadership.progress.size > 0
  for (const progress of leadership.progress.values()) if (progress.next(state.log) !== 'nothing') return true
  return false
}

/** Queues the due heartbeats and appends for all followers, to be sent with the next `Ready`. */
export function sendMessages(state: RaftState, leadership: LeaderState): void {
  if (leadership.isHeartbeatDue) sendHeartbeats(state, leadership)
  sendAppends(state, leadership)
}

export function sendAppends(state: RaftState, leadership: LeaderState): void {
  for (const [peer, progress] of leadership.progress) {
    let next = progress.next(state.log)
    while (next === 'append') {
      sendAppend(state, peer, progress)
      leadership.toldPace = { voters: 1, learners: 1 }
      next = progress.next(state.log)
    }
    if (next === 'snapshot') {
      progress.askForSnapshot()
      state.snapshotsWanted.push(peer)
    }
  }
}

/**
 * Sends a round of heartbeats. Caught-up learners get them rarely: only voters count for elections, CheckQuorum, commits and reads, and
 * learners find out about new entries and leaders from appends.
 */
function sendHeartbeats(state: RaftState, leadership: LeaderState): void {
  const pace = heartbeatSlowdownFactor(state, leadership)
  const { toldPace } = leadership
  const learnerInterval = state.options.learnerHeartbeatTicks * Math.min(pace, toldPace.learners)
  const isForAll = leadership.learnerHeartbeatElapsed >= learnerInterval
  if (isForAll) leadership.learnerHeartbeatElapsed = 0
  leadership.toldPace = { voters: pace, learners: isForAll ? pace : toldPace.learners }
  leadership.isHeartbeatDue = false
  leadership.heartbeatElapsed = 0
  // New reads need a new heartbeat round, because a follower may have answered the last round before the reads arrived.
  leadership.heartbeatRound = leadership.reads.at(-1)?.round ?? leadership.heartbeatRound
  const isForSilent =
    state.options.heartbeats === 'when-silent' && pace === 1 && leadership.reads.length === 0
  for (const [peer, progress] of leadership.progress) {
    if (progress.beginRound() === 'in-touch' && isForSilent) continue
    const isLearner = !state.configurations.mayCampaign(peer)
    if (isLearner && !isForAll && progress.isCaughtUp(state.log)) continue
    state.messages.push({
      type: 'heartbeat-request',
      ...state.envelopeTo(peer),
      commitIndex: logIndex(Math.min(progress.matchIndex, state.log.commitIndex)),
      round: leadership.heartbeatRound,
      pace,
    })
  }
}

function sendAppend(state: RaftState, peer: PeerId, progress: FollowerProgress): void {
  const { log } = state
  const snapshot = progress.snapshotUnderWay
  const prevIndex = snapshot?.index ?? logIndex(progress.nextIndex - 1)
  const entries = progress.mayCarryEntries(log.lastIndex)
    ? log.slice(progress.nextIndex, state.options.maxAppendBytes)
    : []
  state.messages.push({
    type: 'append-request',
    ...state.envelopeTo(peer),
    prevIndex,
    prevTerm: snapshot?.term ?? present(log.termAt(prevIndex), 'term before what is sent'),
    commitIndex: log.commitIndex,
    entries,
  })
  const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry.data), 0)
  progress.sent(entries.length, bytes, log.commitIndex)
}

/** Sends the snapshot that the driver has provided for `peer`, unless the peer no longer needs it. */
export function sendSnapshot(
  state: RaftState,
  leadership: LeaderState,
  peer: PeerId,
  snapshot: { readonly index: LogIndex; readonly data: Uint8Array },
): void {
  const progress = leadership.progress.get(peer)
  if (progress?.wantsSnapshot !== true) return
  const { index, data } = snapshot
  const term = present(state.log.termAt(index), 'term of a snapshot')
  const configuration = encodeConfiguration(state.configurations.at(index))
  state.messages.push({
    type: 'install-snapshot',
    ...state.envelopeTo(peer),
    snapshot: { index, term, configuration, data },
  })
  progress.snapshotSent({ index, term })
  leadership.toldPace = { voters: 1, learners: 1 }
}
