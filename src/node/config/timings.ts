/**
 * The timing presets for the authority: for Raft, which counts time in ticks, and for the autopilot. `membership/` has
 * its own values under the same names. People choose a preset and not its numbers, because the numbers only work
 * together. test/node/config/timings.test.ts holds them to these rules:
 *
 *     heartbeat interval ≥ the usual round trip                   otherwise heartbeats queue up
 *     election timeout   ≥ 4 heartbeat intervals + a slow fsync   a late heartbeat or a slow disk is no failure
 *
 * The rules assume a round trip of 10 ms and a slow fsync of 50 ms for `lan`, and 250 ms and 100 ms for `wan`. The
 * lease TTL is not part of a preset, because even a WAN round trip is short compared with a third of it.
 */
export interface AuthorityTimings {
  /** Length of one Raft tick, the unit in which Raft measures time. */
  readonly raftTickMs: number
  /** Ticks between two heartbeats of a leader. */
  readonly raftHeartbeatTicks: number
  /** Ticks between two heartbeats to an up-to-date learner. `populi status` on a learner reports a lost leader after three missed ones. */
  readonly raftLearnerHeartbeatTicks: number
  /** The factor by which followers lengthen their election timeout after two idle seconds (`RaftOptions.idlePace`). */
  readonly raftIdlePace: number
  /** Ticks between two heartbeats while the authority is idle. */
  readonly raftIdleHeartbeatTicks: number
  /**
   * A follower waits between this and twice this many ticks before it starts an election, chosen at random each time
   * (Raft thesis, section 3.4).
   */
  readonly raftElectionTicks: number
  /** How long a voter may be unreachable before the autopilot replaces it with a healthy learner. */
  readonly deadVoterMs: number
  /** How long a learner must be reachable and caught up before it may become a voter. Longer than a brief outage or a node restart. */
  readonly stableLearnerMs: number
  /** How long an unreachable voter keeps its vote if no learner can replace it. Long, since it may only be off overnight, and fewer voters tolerate fewer failures. */
  readonly shrinkVotersMs: number
}

/**
 * The election timeout is 300 to 600 ms. When two voters remain, the first wakes after 390 ms in the median (300 +
 * 300·(1 − 1/√2)), less half a heartbeat interval, because the last heartbeat came before the crash. Two rounds of
 * votes with one synced write follow, which makes about 450 ms without a leader. A node may stall for 300 ms (garbage
 * collection, a full disk queue) without an election, and longer once it has found the mesh slow (`RaftCore.setSlowness`).
 */
const LAN = {
  raftTickMs: 25,
  raftHeartbeatTicks: 2,
  raftLearnerHeartbeatTicks: 40,
  raftIdlePace: 4,
  raftIdleHeartbeatTicks: 16,
  raftElectionTicks: 12,
  deadVoterMs: 60_000,
  stableLearnerMs: 2_000,
  shrinkVotersMs: 24 * 3_600_000,
} as const satisfies AuthorityTimings

export type TimingPresetName = keyof typeof TIMING_PRESETS

export const TIMING_PRESETS = {
  lan: LAN,
  /** etcd recommends ten round trips for the election timeout: 2.5 s, here rounded up to 3 to 6 s. */
  wan: {
    raftTickMs: 100,
    raftHeartbeatTicks: 5,
    raftLearnerHeartbeatTicks: 20,
    raftIdlePace: 1,
    raftIdleHeartbeatTicks: 5,
    raftElectionTicks: 30,
    deadVoterMs: 300_000,
    stableLearnerMs: 10_000,
    shrinkVotersMs: 24 * 3_600_000,
  },
  /**
   * For trials and tests with all nodes on one machine. Consensus uses the values of `lan`; membership has its own.
   */
  local: LAN,
} as const satisfies Record<string, AuthorityTimings>
