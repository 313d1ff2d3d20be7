import { z } from 'zod'
import { LIMITS, type NodeId, type TaskId, type UnixMs } from '../base/index.ts'
import type { Attempt, TaskRecord } from './task-record.ts'

const id = <Id extends string>() =>
  z
    .string()
    .max(LIMITS.idBytesMax)
    .transform((value) => value as Id)

/**
 * Task metadata that a worker shows to admins while the submitter is offline. An offer without it is private: its submitter does
 * not share tasks.
 */
export const sharedTaskMetadataSchema = z.object({
  name: z
    .string()
    .max(LIMITS.idBytesMax * 2)
    .optional(),
  part_of: id<TaskId>().optional(),
  typed_on: id<NodeId>().optional(),
  created_unix_ms: z.number().transform((value) => value as UnixMs),
  /** Where the output of this attempt begins in the log of the task. */
  output_base: z.int().nonnegative(),
  /** The task has a retry left if the command fails. */
  has_retry: z.boolean(),
})
type SharedFacts = z.output<typeof sharedTaskMetadataSchema>

export const buildSharedTaskMetadata = (
  { name, partOf, typedOn, createdUnixMs, retries }: TaskRecord,
  { outputBase }: Attempt,
): SharedFacts => ({
  name,
  part_of: partOf,
  typed_on: typedOn,
  created_unix_ms: createdUnixMs,
  output_base: outputBase,
  has_retry: retries !== undefined && retries.failedOn.length < retries.max,
})
