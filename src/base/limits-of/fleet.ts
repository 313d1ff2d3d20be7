/** The part of the limits about `populi depends` and `populi absence`. */
export const FLEET_LIMITS = {
  /** Needs that one machine reports to `populi depends`: two screens. The others are only counted. */
  fleetNeedsMax: 50,
  /** One sentence in such a report. A longer one is cut. */
  fleetTextCharsMax: 500,
  /** Machines that are asked at the same time. The others wait for their turn. */
  fleetAskedAtOnceMax: 32,
  /** Addresses of HTTP clients that a node remembers. The one that was silent longest is forgotten. */
  fleetClientsMax: 20,
  /** An HTTP client that is silent for this long does not need the node. Clients poll far more often. */
  fleetClientSilentMsMax: 600_000,
  /** The shortest absence, in which a trial lease can still fail. */
  absenceMsMin: 30_000,
  /** The longest absence. No other machine can call an absent one back, so a typing mistake must not last for months. */
  absenceMsMax: 7 * 86_400_000,
  /** The time for which the observer may be off, which is enough for a reboot. After more, or after half of the absence, it fails. */
  absenceUnwatchedMsMax: 600_000,
  /** Problems that the verdict names for the time away, and as many for the return. The first one already makes it fail. */
  absenceProblemsMax: 20,
  /** Machines whose newest absence an observer keeps. The oldest verdict is deleted; without one, a new absence is refused. */
  absencesKeptMax: 32,
} as const
