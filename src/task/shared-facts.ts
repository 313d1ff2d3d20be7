import { z } from 'zod'
import { LIMITS, type NodeId, type TaskId, type UnixMs } from '../base/index.ts'
import type { Attempt, TaskRecord } from './task-record.ts'

const id = <Id extends string>() =>
  z
    .string()
    .max(LIMITS.idBytesMax)
    .transform((value) => value as Id)

/**
 * The facts with which a worker answers admins while the submitter is away. An offer without them is private: it comes from an
 * older version, which would take a cancel at the worker for a lost attempt, or from a machine that keeps its tasks to itself.
 */
export const sharedFactsSchema = z.object({
  name: z
    .string()
    .max(LIMITS.idBytesMax * 2)
    .optional(),
  part_of: id<TaskId>().optional(),
  typed_on: id<NodeId>().optional(),
  created_unix_ms: z.number().transform((value) => value as UnixMs),
  /** Where the output of this attempt begins in the log of the task. */
  output_base: z.int().nonnegative(),
  /** A failure of the command is not the end of the task. */
  has_retry: z.boolean(),
})
type SharedFacts = z.output<typeof sharedFactsSchema>

export const sharedFactsOf = (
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
