/** The part of the limits about guests. */
export const GUESTS_LIMITS = {
  /** A trial of the sandbox starts a few short processes. After this time it counts as refused, until the next trial. */
  sandboxTrialMsMax: 30_000,
  /** The line with which bubblewrap says why it has failed. The rest is cut off. */
  sandboxErrorCharsMax: 300,
} as const
