/** The part of the limits about `populi rollout`. */
export const ROLLOUT_LIMITS = {
  /** Sessions that a stage names. More are refused with `limit.exceeded`; a share covers any number. */
  canarySessionsMax: 256,
  /** Stages that `populi rollout compare` shows. Above the limit, the oldest one after the time before the rollout is dropped. */
  rolloutStagesMax: 16,
  /** The most recent cancellations of a stage that are kept to compute its 95th percentile. */
  stageCancelsMax: 200,
} as const
