/** The last values of a run, as they are recorded and sent to `populi best` (ADR 0143). */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { count, list, number, optional, taskSchema, text } from '../../node/control/index.ts'

const lastValueSchema = z.object({
  /** Absent if the latest value is NaN or infinite. */
  last: optional(number),
  /** The position of the last value, such as `step 200`. */
  at: optional(text),
  nanSince: optional(text),
  isEarly: optional(z.boolean()),
})
export type LastValue = z.infer<typeof lastValueSchema>

export const namedValuesSchema = list(z.tuple([text, lastValueSchema]).readonly())
type NamedValues = z.infer<typeof namedValuesSchema>

export const runValuesSchema = z.object({
  /** Only the fields that a ranking needs. */
  task: taskSchema,
  /** The usual metrics, and the one that was asked for. */
  metrics: namedValuesSchema,
  /** Why a metric may be missing although the task has printed it. */
  notice: optional(text),
  /** Output that is missing among the last lines, so that a printed value may not be the last. */
  lostBytes: optional(count),
  /** A table has arrived after the task had left the journal, so that a written value may not be the last. */
  lacksTable: optional(z.boolean()),
  /** Why a table, or a metric in it, is left out. */
  tableFlaw: optional(text),
  /** A sum of the digests of its words and variables, so that the same change adds the same amount in each member. */
  command: optional(count),
  /** A digest of its code and its other input files, if that is known. */
  code: optional(text),
  /** The task was submitted with `--checkpoint`, and whether it has left files with which a retry can continue. */
  checkpoint: optional(z.enum(['none', 'saved'])),
})
export type RunValues = z.infer<typeof runValuesSchema>

export const toLastValues = (curves: ReadonlyMap<string, LastValue>): NamedValues =>
  Array.from(curves, ([name, { last, at, nanSince, isEarly }]) => [
    name.slice(0, LIMITS.recordedNameCharsMax),
    nanSince ? { nanSince } : { last, ...(at && { at }), ...(isEarly && { isEarly }) },
  ])

/** The first value of each name stays. */
export const mergeValues = (...lists: readonly NamedValues[]): NamedValues =>
  Array.from(Map.groupBy(lists.flat(), ([name]) => name).values(), (same) => same.slice(0, 1)).flat()
