/** The part of the limits about guests. */
export const GUESTS_LIMITS = {
  /** Timeout of the sandbox probe, which starts a few short processes. After it, the sandbox counts as refused until the next probe. */
  sandboxTrialMsMax: 30_000,
  /** The error line of bubblewrap. The rest is cut off. */
  sandboxErrorCharsMax: 300,
} as const
