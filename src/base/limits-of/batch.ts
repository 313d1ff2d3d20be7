/** The part of the limits about retries, dependencies and arrays. */
export const BATCH_LIMITS = {
  /** Retries of one task, whose pauses add up to three hours. A higher number is refused. */
  retriesMax: 9,
  /** The pause before the first retry. Each further one is twice as long. */
  retryPauseMsMin: 30_000,
  /** The longest pause before a retry. */
  retryPauseMsMax: 3_600_000,
  /** Tasks that one task can wait for: as many as a node can have unfinished. More are refused. */
  dependenciesMax: 256,
  /** Members of one array. More are refused. */
  arrayMembersMax: 10_000,
  /** Unfinished members of one array: half of the unfinished tasks that a node can have. A higher number is refused. */
  arrayAtOnceMax: 128,
} as const
