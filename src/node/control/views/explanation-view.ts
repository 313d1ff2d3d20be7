/** The answer of `populi explain` and `populi run --dry-run`: how a task stands, and what placement says of every node now. */
import { z } from 'zod'
import { absent, list, nodeIdField, number, optional, text } from './fields.ts'

const verdictSchema = z.object({
  node: nodeIdField,
  eligible: z.boolean(),
  /** Codes of the reason vocabulary. */
  reasons: list(text),
  /** The changes that would let the node take the task: one clause for each reason against it. */
  conditions: list(text),
  /** The points against an eligible node. One point is worth one running task. */
  score: absent(z.object({ load: number, link: number, fit: number, owner: number })),
})
export type NodeVerdictView = z.infer<typeof verdictSchema>

export const explanationSchema = z.object({
  /** How the task stands and why, in a sentence. Absent when no task was submitted. */
  now: absent(text),
  /** How many waiting tasks come before this one. Absent when it does not wait. */
  ahead: absent(number),
  /** Where the task would be placed now; `none`: nowhere. */
  surface: z.enum(['local', 'lan', 'overlay', 'cloud', 'none']),
  node: absent(nodeIdField),
  /** All machines of a task that needs several, by rank. */
  machines: optional(list(nodeIdField)),
  /** A code of the reason vocabulary. */
  reason: text,
  /** Waiting can help: what stands in the way can pass by itself. */
  mayWait: z.boolean(),
  nodes: list(verdictSchema),
})
export type ExplanationView = z.infer<typeof explanationSchema>
