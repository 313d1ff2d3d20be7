/**
 * Decides which voter should lead. First comes the one that reaches the most machines directly, because each machine needs a connection
 * to the leader. Among equals, the round trips decide: each commit takes one from the leader to the nearest voters that form a majority
 * with it. With two machines on one LAN and a rented one 80 ms away, one of the two should lead.
 */
import type { PeerId } from '../base/index.ts'

/** The round-trip times and direct connections of a voter. */
export interface VoterPaths {
  /** To the other voters that it reaches directly. */
  readonly roundTripsMs: readonly number[]
  /** The numbers of alive machines to which it has a direct connection, and to which it has failed to get one. */
  readonly reach: { readonly direct: number; readonly missed: number }
}

/** For each voter that answered, its round trips in ms to the other voters that it reaches. */
type VoterDistances = ReadonlyMap<PeerId, readonly number[]>

/**
 * The minimum latency gain for moving the leader. A smaller gain is not worth an election, during which no lease can be granted for a
 * round trip or two.
 */
const GAIN_MS_MIN = 20

/** The round-trip time in which a voter reaches a majority of the voters; infinite when too few answer. */
function majorityRoundTripMs(roundTripsMs: readonly number[], voters: number): number {
  const others = Math.floor(voters / 2)
  if (others === 0) return 0
  return roundTripsMs.toSorted((left, right) => left - right)[others - 1] ?? Number.POSITIVE_INFINITY
}

/** Whether a leader's round trip to a majority is long enough that another voter could save `GAIN_MS_MIN`. */
const isFarFromMajority = (distanceMs: number): boolean =>
  Number.isFinite(distanceMs) && distanceMs >= GAIN_MS_MIN

/**
 * The voter that is nearest to a majority, if its commit latency would be at most half the leader's, and at least `GAIN_MS_MIN` lower. No
 * voter can beat the new leader by the same margin, so leadership does not move back and forth.
 */
function findNearerVoter(
  leaderDistanceMs: number,
  others: VoterDistances,
  voters: number,
): PeerId | undefined {
  const [best] = [...others]
    .map(([peer, roundTripsMs]) => ({ peer, distanceMs: majorityRoundTripMs(roundTripsMs, voters) }))
    .sort((left, right) => left.distanceMs - right.distanceMs)
  if (best === undefined || best.distanceMs > leaderDistanceMs / 2) return undefined
  return leaderDistanceMs - best.distanceMs >= GAIN_MS_MIN ? best.peer : undefined
}

/** Whether another voter could be better. If not, the leader asks nobody. */
export const mayHaveBetterLeader = ({ reach, roundTripsMs }: VoterPaths, voters: number): boolean =>
  reach.missed > 0 || isFarFromMajority(majorityRoundTripMs(roundTripsMs, voters))

/**
 * The voter that should lead instead. A gain in latency never costs a direct path, so the two rules do not undo each other. A gain in
 * reach must show in both numbers, because in a large mesh only the leader tries to connect to everybody.
 */
export function findBetterLeader(
  leader: VoterPaths,
  others: ReadonlyMap<PeerId, VoterPaths>,
  voters: number,
): PeerId | undefined {
  const { direct, missed } = leader.reach
  const distanceMs = ({ roundTripsMs }: VoterPaths): number => majorityRoundTripMs(roundTripsMs, voters)
  const [widest] = [...others]
    .filter(([, { reach }]) => reach.direct > direct && reach.missed < missed)
    .sort(([, a], [, b]) => b.reach.direct - a.reach.direct || distanceMs(a) - distanceMs(b))
  if (widest !== undefined) return widest[0]
  const equals = [...others].filter(([, { reach }]) => reach.missed <= missed)
  return findNearerVoter(
    distanceMs(leader),
    new Map(equals.map(([peer, one]) => [peer, one.roundTripsMs])),
    voters,
  )
}
