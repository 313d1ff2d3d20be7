import { assert, KiB, LIMITS, MiB } from '../base/index.ts'

/**
 * The settings of one server. Times are in ticks; the driver decides how long a tick is. PreVote and CheckQuorum are
 * always on: without them a server that was cut off disturbs a healthy group, and a leader that was cut off does not
 * step down.
 */
export interface RaftOptions {
  /**
   * A follower that hears from no leader for `electionTicks … 2·electionTicks − 1` ticks (drawn anew for each campaign)
   * asks for pre-votes. A leader that hears from no quorum for `electionTicks` steps down. At least `heartbeatTicks` ·
   * 3, so that lost heartbeats alone start no election. Fail-over takes about `1.5 · electionTicks` ticks plus two
   * round trips and two disk writes. A smaller value makes fail-over faster, but needless elections more frequent.
   */
  readonly electionTicks: number
  /**
   * Ticks between heartbeats. A smaller value detects lost messages sooner; idle traffic is `voters − 1` messages each
   * way per interval.
   */
  readonly heartbeatTicks: number
  /**
   * Ticks between heartbeats to a learner that has the whole log. No election depends on them: they only repair losses,
   * such as that of the last commit index, and show that the leader is still there. After three of these intervals of
   * silence a learner names no leader. At least `heartbeatTicks`; idle traffic is `learners` messages each way per
   * interval.
   */
  readonly learnerHeartbeatTicks: number
  /**
   * A leader that has been idle for `idleAfterTicks` announces this factor in its heartbeats. It multiplies the followers' election
   * timeout and the leader's CheckQuorum interval, until a server receives a new entry. A larger factor makes an idle group cheaper; a
   * smaller one detects a silent leader sooner (a closed connection is always noticed at once). 1 turns this off.
   */
  readonly idlePace: number
  /** Ticks between heartbeats while the leader is idle. At most a third of `electionTicks` × `idlePace`. */
  readonly idleHeartbeatTicks: number
  readonly idleAfterTicks: number
  /**
   * Bytes of entries in one append message; a larger entry travels alone. A larger value needs fewer messages when a
   * follower catches up; a smaller one delays other messages on the same stream less.
   */
  readonly maxAppendBytes: number
  /** Bytes of the largest proposal. The frame limit of the wire must be above it. */
  readonly maxEntryBytes: number
  /**
   * Bytes of entries that the leader holds without having them committed and applied; further proposals are refused.
   * About `throughput · time to commit`. The limit keeps a group without a quorum, or a state machine that hangs, from
   * filling the leader's memory. At least `maxEntryBytes`.
   */
  readonly maxUncommittedBytes: number
  /** The maximum of unacknowledged append messages per follower. Small ones are sent per proposal, so use about `round trip · messages per second`. */
  readonly maxInflightAppends: number
  /**
   * Bytes of entries on their way to one follower without an answer. This limits memory, where `maxInflightAppends`
   * limits the number of small messages. About `round trip · bandwidth`; at least `maxAppendBytes`.
   */
  readonly maxInflightBytes: number
  /**
   * When followers are told the commit index if no new entries carry it. `at-once`: immediately, at the cost of a message and response
   * per follower and commit. `each-tick`: with the next entries or the next tick. Neither delays a request, because a node that waits for
   * a commit asks the leader.
   */
  readonly commitUpdate: 'at-once' | 'each-tick'
  /**
   * Which followers get heartbeats. `always`: all. `when-silent`: those that acknowledged no entries since the last round, or all while a
   * read is pending. An acknowledgement proves as much as a heartbeat response, and a heartbeat to a busy follower triggers a needless
   * append about entries still in flight.
   */
  readonly heartbeats: 'always' | 'when-silent'
  /**
   * Applied entries that stay in the log for followers that are a little behind. Beyond this number, or beyond
   * `compactBytesMax`, the log is cut so that half of it stays. A larger value needs fewer snapshots, but more memory
   * and a longer restart.
   */
  readonly compactEntriesMax: number
  /** The size of applied entries above which the log is compacted. Sending a snapshot pays off once it is smaller than these entries. */
  readonly compactBytesMax: number
}

/** For a tick of about 50 ms on a LAN: fail-over takes about a second. */
export const RAFT_DEFAULTS: RaftOptions = {
  electionTicks: 10,
  heartbeatTicks: 2,
  learnerHeartbeatTicks: 20,
  idlePace: 1,
  idleHeartbeatTicks: 2,
  idleAfterTicks: 80,
  maxAppendBytes: 256 * KiB,
  maxEntryBytes: MiB,
  maxUncommittedBytes: 16 * MiB,
  maxInflightAppends: 256,
  maxInflightBytes: 4 * MiB,
  commitUpdate: 'at-once',
  heartbeats: 'always',
  compactEntriesMax: 20_000,
  compactBytesMax: 16 * MiB,
}

/** @throws InvariantError for options that cannot work. They come from the program, never from a peer. */
export function validateRaftOptions(options: RaftOptions): RaftOptions {
  const { electionTicks, heartbeatTicks, learnerHeartbeatTicks, idlePace, idleHeartbeatTicks } = options
  const { maxAppendBytes, maxEntryBytes, maxUncommittedBytes, maxInflightBytes } = options
  const { commitUpdate: _, heartbeats: __, ...counts } = options
  for (const value of Object.values(counts))
    assert(Number.isSafeInteger(value) && value > 0, 'positive whole options')
  assert(electionTicks >= 3 * heartbeatTicks, 'electionTicks is at least three heartbeatTicks')
  assert(learnerHeartbeatTicks >= heartbeatTicks, 'learners get no more heartbeats than voters')
  assert(idleHeartbeatTicks >= heartbeatTicks, 'an idle leader is not heard more often')
  assert(electionTicks * idlePace >= 3 * idleHeartbeatTicks, 'nor more rarely than three times per timeout')
  assert(idlePace <= LIMITS.raftIdlePaceMax, 'no slower than the others believe')
  assert(maxAppendBytes >= 1 * KiB, 'an append message has room for a configuration')
  assert(maxUncommittedBytes >= maxEntryBytes, 'a proposal of the largest size fits the uncommitted bytes')
  assert(maxInflightBytes >= maxAppendBytes, 'the largest append may be on its way')
  return options
}
