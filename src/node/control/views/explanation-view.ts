/** The result of `populi explain` and `populi run --dry-run`: a task's status, and the current placement verdict for each node. */
import { z } from 'zod'
import { absent, list, nodeIdField, number, optional, text } from './fields.ts'
import { leftOutSchema } from './task-view.ts'

const verdictSchema = z.lazy(() =>
  z.object({
    node: nodeIdField,
    eligible: z.boolean(),
    /** True if the node is rejected only for now. */
    mayWait: optional(z.boolean()),
    /** The reason codes behind the verdict (docs/reference/reasons.md). */
    reasons: list(text),
    /** For each reason why the node is rejected, a description of what must change for it to take the task. */
    conditions: list(text),
    /** Penalty points of an eligible node; lower is better. One point equals one running task. */
    score: absent(
      z.object({ load: number, link: number, fit: number, owner: number, speed: optional(number) }),
    ),
  }),
)
export type NodeVerdictView = z.infer<typeof verdictSchema>

const placeSchema = z.object({
  /** The number of tasks ahead in the queue. Absent if the task is not queued. */
  ahead: absent(number),
  /** The machines and sessions of those that other submitters have queued. Only the first few tasks of each are counted. */
  aheadFrom: optional(list(text)),
})
export type QueuePlace = z.infer<typeof placeSchema>

export const placementExplanationSchema = z.object({
  /** The task's status and its cause, in one sentence. Absent when no task was submitted. */
  now: absent(text),
  /** For a dry run with a folder: what would be uploaded, and what would not. A path that ends with a slash stands for its files. */
  folder: optional(
    z.object({
      uploaded: optional(list(z.object({ path: text, files: number, bytes: number }))),
      leftOut: list(leftOutSchema),
    }),
  ),
  ...placeSchema.shape,
  /** The kind of connection to the node that would get the task now, or `none` if no node would. */
  surface: z.enum(['local', 'lan', 'overlay', 'cloud', 'none']),
  node: absent(nodeIdField),
  /** For a multi-machine task: the chosen machines, ordered by rank. */
  machines: optional(list(nodeIdField)),
  /** The reason code for the placement decision (docs/reference/reasons.md). */
  reason: text,
  /** True if the unmet constraints are temporary, so that waiting can help. */
  mayWait: z.boolean(),
  nodes: list(verdictSchema),
})
export type PlacementExplanationView = z.infer<typeof placementExplanationSchema>
