import { type LogIndex, logIndex, type PeerId } from '../base/index.ts'
import { type AppendFlowOptions, FollowerProgress } from './progress.ts'
import type { ReadId } from './proposal.ts'

/** A read that waits until a quorum has answered heartbeat `round`. */
interface WaitingRead {
  readonly id: ReadId
  readonly index: LogIndex
  readonly round: number
}

interface Transfer {
  readonly to: PeerId
  ticksLeft: number
  /** Whether `timeout-now` has been sent to the target. */
  isAsked: boolean
}

/** The state that a server has only while it leads (figure 2, "volatile state on leaders"). */
export class LeaderState {
  /** The replication progress of every other member. */
  readonly progress = new Map<PeerId, FollowerProgress>()
  /**
   * The index that must be committed before the next configuration change: initially the term's first entry, then the last proposed
   * configuration. This allows one change at a time, and none before the leader has committed an entry of its own term.
   */
  configurationBarrier: LogIndex
  heartbeatElapsed = 0
  /** Ticks since there was last work for any follower. */
  idleElapsed = 0
  /** The index of the last entry when the idle time began. */
  idleIndex = logIndex(0)
  learnerHeartbeatElapsed = 0
  /** The heartbeat slowdown factor as of the last tick. Above 1 only while the leader is idle. */
  pace = 1
  /** The heartbeat slowdown factor last announced to voters and to learners. Any message other than a heartbeat resets it to 1. */
  toldPace = { voters: 1, learners: 1 }
  /** Heartbeats are sent with the next `Ready`. A flag is used so that heartbeats do not pile up while the `Ready` is delayed. */
  isHeartbeatDue = false
  /** The newest heartbeat round that was started. */
  heartbeatRound = 0
  /** Linearizable reads that wait for a quorum of heartbeat responses, ordered by heartbeat round. */
  reads: WaitingRead[] = []
  transfer: Transfer | undefined

  constructor(configurationBarrier: LogIndex) {
    this.configurationBarrier = configurationBarrier
  }

  matchOf(peer: PeerId): LogIndex {
    return this.progress.get(peer)?.matchIndex ?? logIndex(0)
  }

  /** Tracks added servers and drops removed ones. `isActive`: whether added servers start as active for CheckQuorum. */
  trackMembers(
    others: ReadonlySet<PeerId>,
    nextIndex: LogIndex,
    isActive: boolean,
    rules: AppendFlowOptions,
  ): void {
    for (const peer of this.progress.keys()) if (!others.has(peer)) this.progress.delete(peer)
    for (const peer of others)
      if (!this.progress.has(peer)) this.progress.set(peer, new FollowerProgress(nextIndex, isActive, rules))
  }
}
