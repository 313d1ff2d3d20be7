/** The part of the limits about `populi depends` and `populi absence`. */
export const FLEET_LIMITS = {
  /** Dependencies that one machine reports to `populi depends`: two screens. The others are only counted. */
  fleetNeedsMax: 50,
  /** One sentence in a report for `populi depends`. A longer one is cut. */
  fleetTextCharsMax: 500,
  /** Machines that are asked at the same time. The others wait for their turn. */
  fleetAskedAtOnceMax: 32,
  /** Addresses of HTTP clients that a node remembers. The one that was silent longest is forgotten. */
  fleetClientsMax: 20,
  /** An HTTP client that is silent for this long no longer counts as depending on the node. Clients poll far more often. */
  fleetClientSilentMsMax: 600_000,
  /** The shortest absence: long enough for a trial lease to fail. */
  absenceMsMin: 30_000,
  /** The longest absence. No other machine can call an absent one back, so a typing mistake must not last for months. */
  absenceMsMax: 7 * 86_400_000,
  /** How long the observer may be offline: enough for a reboot. If it is offline for longer, or for half of the absence, the absence fails. */
  absenceUnwatchedMsMax: 600_000,
  /** Problems that the verdict lists for the absence itself, and as many for the return. One problem is enough to fail. */
  absenceProblemsMax: 20,
  /** Machines whose newest absence an observer keeps. At the limit the oldest verdict is deleted; if no absence has a verdict yet, a new one is refused. */
  absencesKeptMax: 32,
} as const
