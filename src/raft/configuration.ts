/**
 * Which servers vote and which are learners (§6; thesis chapter 4).
 *
 * Voters change by joint consensus only. A change from C_old to C_new takes two log entries: the joint configuration,
 * in which every decision needs a majority of both, and, once that is committed, C_new alone. The leader proposes the
 * second entry by itself (`auto`) or on request (`explicit`). The first entry says which, so a leader that inherits the
 * change ends it in the same way. Learners get the log but count for no decision. A change of learners alone is one
 * plain entry, because it changes no majority. Each entry holds the whole configuration, not a difference. As in the
 * paper, a server uses the newest configuration *in its log*, committed or not, and returns to the previous one when
 * the entry is replaced (`ConfigurationHistory`).
 *
 * Rejected: letting a configuration take effect when it is committed or applied, as etcd does. A member of C_new may
 * hold the last entry without knowing that it is committed. It then still needs votes of C_old. But the members of
 * C_old may have longer logs and no reason to campaign, or may be switched off because they were told that they are
 * removed. Random tests reach this deadlock within a hundred runs. Under the paper's rule the members of C_new are
 * enough. Also rejected: changes of one voter without a joint phase (a second path with its own traps; the joint phase
 * costs one entry), and differences as entries (a restart would have to replay them all, which a compacted log does not
 * allow).
 *
 * A voter that becomes a learner is listed in `learners` from the first entry on, and votes as one of `votersOutgoing`
 * until the second. This is safe here, although etcd had to avoid it ("learners next"): only the lists of voters decide
 * whether a peer votes, and no code concludes from `learners` that it does not.
 */
import { LIMITS, type PeerId } from '../base/index.ts'

export interface Configuration {
  /** The voting servers, sorted and unique. Empty only on a server that has not received a configuration yet. */
  readonly voters: readonly PeerId[]
  /** The old voters during a joint configuration; otherwise empty. */
  readonly votersOutgoing: readonly PeerId[]
  /** The servers that receive the log without voting. Sorted, and disjoint from `voters`. */
  readonly learners: readonly PeerId[]
  /** Whether the leader leaves the joint configuration automatically or on request. Always `auto` in a non-joint configuration. */
  readonly leave: Leave
}

type Leave = 'auto' | 'explicit'

/** The complete target of a membership change. The lists may be unsorted and contain duplicates. */
export interface TargetRaftConfiguration {
  readonly voters: readonly PeerId[]
  readonly learners: readonly PeerId[]
  /** How the joint configuration is left. Defaults to `auto`, and has no effect if only learners change. */
  readonly leave?: Leave
}

export const NO_CONFIGURATION: Configuration = { voters: [], votersOutgoing: [], learners: [], leave: 'auto' }

export function isJoint(configuration: Configuration): boolean {
  return configuration.votersOutgoing.length > 0
}

/** Whether the peer is a voter in C_old or C_new. */
export function isVoter(configuration: Configuration, peer: PeerId): boolean {
  return configuration.voters.includes(peer) || configuration.votersOutgoing.includes(peer)
}

/** Whether `peer` alone is the quorum, so that it need not wait for other servers. */
export function isSoleVoter(configuration: Configuration, peer: PeerId): boolean {
  return !isJoint(configuration) && configuration.voters.length === 1 && configuration.voters[0] === peer
}

/** The voters of both C_old and C_new. */
export function allVoters(configuration: Configuration): ReadonlySet<PeerId> {
  return new Set([...configuration.voters, ...configuration.votersOutgoing])
}

export function votersAndLearners(configuration: Configuration): ReadonlySet<PeerId> {
  return new Set([...configuration.voters, ...configuration.votersOutgoing, ...configuration.learners])
}

/** Computes the next configuration to append in order to reach `wanted`, or the reason why there is none. `current` must not be joint. */
export function planNextConfiguration(
  current: Configuration,
  wanted: TargetRaftConfiguration,
): Configuration | 'nothing-to-change' | 'invalid-change' {
  const voters = [...new Set(wanted.voters)].sort()
  const learners = [...new Set(wanted.learners)].sort()
  if (voters.length === 0 || voters.length > LIMITS.raftVotersMax) return 'invalid-change'
  if (learners.length > LIMITS.rosterMax || learners.some((peer) => voters.includes(peer)))
    return 'invalid-change'
  if (!isSame(voters, current.voters))
    return { voters, votersOutgoing: current.voters, learners, leave: wanted.leave ?? 'auto' }
  if (isSame(learners, current.learners)) return 'nothing-to-change'
  return { voters, votersOutgoing: [], learners, leave: 'auto' }
}

/** Returns the configuration that ends joint consensus: only the new voters (C_new), without the outgoing ones. */
export function toFinalConfiguration(current: Configuration): Configuration {
  return { voters: current.voters, votersOutgoing: [], learners: current.learners, leave: 'auto' }
}

function isSame(left: readonly PeerId[], right: readonly PeerId[]): boolean {
  return left.length === right.length && left.every((peer, at) => peer === right[at])
}
