/**
 * Decides which voter should lead, from the round trips between the voters. Each commit takes a round trip from the leader to the
 * nearest voters that form a majority with it. With two machines on one LAN and a rented one 80 ms away, one of the two should lead.
 */
import type { PeerId } from '../base/index.ts'

/** For each voter that answered, its round trips in ms to the other voters that it reaches. */
type VoterDistances = ReadonlyMap<PeerId, readonly number[]>

/**
 * The minimum latency gain for moving the leader. A smaller gain is not worth an election, during which no lease can be granted for a
 * round trip or two.
 */
const GAIN_MS_MIN = 20

/** The round-trip time in which a voter reaches a majority of the voters; infinite when too few answer. */
export function majorityRoundTripMs(roundTripsMs: readonly number[], voters: number): number {
  const others = Math.floor(voters / 2)
  if (others === 0) return 0
  return roundTripsMs.toSorted((left, right) => left - right)[others - 1] ?? Number.POSITIVE_INFINITY
}

/** Whether a leader's round trip to a majority is long enough that another voter could save `GAIN_MS_MIN`. */
export const isFarFromMajority = (distanceMs: number): boolean =>
  Number.isFinite(distanceMs) && distanceMs >= GAIN_MS_MIN

/**
 * The voter that is nearest to a majority, if its commit latency would be at most half the leader's, and at least `GAIN_MS_MIN` lower. No
 * voter can beat the new leader by the same margin, so leadership does not move back and forth.
 */
export function findNearerVoter(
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
