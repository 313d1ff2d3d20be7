/** `populi files`: what a node keeps of the folders and results of tasks. */
import { z } from 'zod'
import { absent, count, list, nodeIdField, optional, taskIdField, text } from './fields.ts'

export const keptRequestSchema = z.object({
  /** Absent: this node. */
  on: absent(text),
  /** Whether copies of folders in which no command runs are deleted. */
  deletes: z.boolean(),
})
export type KeptRequest = z.infer<typeof keptRequestSchema>

const size = { files: count, bytes: count }

/** Times are spans, because the clocks of two machines differ. */
export const keptSchema = z.object({
  node: nodeIdField,
  /** Copies of folders in which commands run. */
  copies: list(
    z.object({ name: text, of: optional(nodeIdField), ...size, unusedMs: count, isTaken: z.boolean() }),
  ),
  /** Results that wait for the node that submitted the task. */
  results: list(z.object({ taskId: taskIdField, ...size, ageMs: count, leftMs: count })),
  /** What else may be kept without deleting anything. */
  roomBytes: count,
  deleted: optional(z.object({ copies: count, bytes: count })),
})
export type KeptView = z.infer<typeof keptSchema>

/** What to do with the results of a task that wait at its worker. */
export const resultsRequestSchema = z.object({ does: z.enum(['get', 'delete']), attempt: optional(count) })
export type ResultsRequest = z.infer<typeof resultsRequestSchema>
