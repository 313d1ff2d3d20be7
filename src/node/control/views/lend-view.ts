/** Whether this node runs tasks of other nodes (`populi lend`). */
import { z } from 'zod'
import { list, optional, text } from './fields.ts'

/** `on` turns lending on or off. If it is omitted, the call only reads the current state. */
export const lendRequestSchema = z.object({ on: optional(z.boolean()) })
export type LendRequest = z.infer<typeof lendRequestSchema>

export const lendingStatusSchema = z.object({
  lends: z.boolean(),
  /** The settings that override `populi lend`, each as a human-readable clause. Empty if there are none. */
  because: list(text),
})
export type LendingStatusView = z.infer<typeof lendingStatusSchema>
