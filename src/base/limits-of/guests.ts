/** The part of the limits about guests. */
export const GUESTS_LIMITS = {
  /** Timeout of the sandbox probe, which starts a few short processes. After it, the sandbox counts as refused until the next probe. */
  sandboxTrialMsMax: 30_000,
  /** The error line of bubblewrap. The rest is cut off. */
  sandboxErrorCharsMax: 300,
  /** Private files and folders that one sandbox covers. Each takes three of bubblewrap's 9,000 arguments. With more, the task is refused. */
  sandboxPrivatePathsMax: 1000,
  /** Levels of `/opt` that are searched for private files at each start. Deeper levels hold whole installations, such as conda. */
  sandboxOptDepthMax: 3,
  /** Files of a named path that the node checks for a guest's container, while it does nothing else. With more, the task is refused. */
  guestContainerFilesMax: 20_000,
} as const
