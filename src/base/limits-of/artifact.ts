import { KiB, MiB } from '../units.ts'

/** The part of the limits about the files that tasks write into `$POPULI_ARTIFACTS`. */
export const ARTIFACT_LIMITS = {
  /** One artifact: a large picture or a report. A larger file is not kept, and `populi artifacts` says so. */
  artifactBytesMax: 16 * MiB,
  /** All artifacts of one task. Further files are not kept, and `populi artifacts` says so. */
  artifactsOfTaskBytesMax: 64 * MiB,
  /** Artifacts of one task: a picture for each of a thousand epochs. Further files are not kept, and `populi artifacts` says so. */
  artifactsOfTaskMax: 1000,
  /** The artifacts of all tasks of a node. Above the limit, those of the task that wrote longest ago are deleted. */
  artifactsKeptBytesMax: 2048 * MiB,
  /** The part of an artifact in one message. It is small, so that requests for leases do not wait long behind it. */
  artifactPieceBytesMax: 128 * KiB,
  /** How long a worker keeps artifacts for an unreachable submitter: 30 days. Then it deletes them, and records `task:artifacts_lost`. */
  artifactsWaitMsMax: 30 * 86_400_000,
} as const
