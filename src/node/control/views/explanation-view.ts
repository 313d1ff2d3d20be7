/** The result of `populi explain` and `populi run --dry-run`: a task's status, and the current placement verdict for each node. */
import { z } from 'zod'
import { absent, list, nodeIdField, number, optional, text } from './fields.ts'

const verdictSchema = z.object({
  node: nodeIdField,
  eligible: z.boolean(),
  /** Codes of the reason vocabulary. */
  reasons: list(text),
  /** The changes that would let the node take the task: one clause per rejection reason. */
  conditions: list(text),
  /** Penalty points of an eligible node; lower is better. One point equals one running task. */
  score: absent(z.object({ load: number, link: number, fit: number, owner: number })),
})
export type NodeVerdictView = z.infer<typeof verdictSchema>

export const explanationSchema = z.object({
  /** The task's status and its cause, in one sentence. Absent when no task was submitted. */
  now: absent(text),
  /** The number of tasks ahead in the queue. Absent if the task is not queued. */
  ahead: absent(number),
  /** Where the task would be placed now; `none`: nowhere. */
  surface: z.enum(['local', 'lan', 'overlay', 'cloud', 'none']),
  node: absent(nodeIdField),
  /** All machines of a task that needs several, by rank. */
  machines: optional(list(nodeIdField)),
  /** A code of the reason vocabulary. */
  reason: text,
  /** True if the unmet constraints are temporary, so that waiting can help. */
  mayWait: z.boolean(),
  nodes: list(verdictSchema),
})
export type ExplanationView = z.infer<typeof explanationSchema>
