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
} as const
