/** The rules of `populi.toml` and their channels, as `populi reactions` shows them. No view has the address of a channel. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, number, optional, text } from './fields.ts'

/** By outcome, since the start of the node. */
const counts = z.record(text, count).readonly()

export const reactionsSchema = z.object({
  /** The file with the rules. */
  path: text,
  rules: list(z.object({ name: text, when: text, does: text, counts })),
  channels: list(z.object({ name: text, type: text, waiting: count, counts })),
  /** Other machines that have rules. */
  others: list(text),
  /** The names in `[paths]`, which a reload puts in force too. */
  paths: optional(list(text)),
  mutedUntilUnixMs: absent(number),
  /** Whole sentences that say what to do. */
  warnings: list(text),
})
export type ReactionsView = z.infer<typeof reactionsSchema>

export const reactionsRequestSchema = z.discriminatedUnion('does', [
  z.object({ does: z.enum(['show', 'reload']) }),
  /** 0 ends the muting. */
  z.object({ does: z.literal('mute'), forMs: count.max(LIMITS.ruleSpanMsMax) }),
  /** A trial message, through the channel as the file has it now. */
  z.object({ does: z.literal('send'), channel: text, text: absent(text) }),
])
export type ReactionsRequest = z.infer<typeof reactionsRequestSchema>

export const replayRequestSchema = z.object({ sinceUnixMs: number })
export type ReplayRequest = z.infer<typeof replayRequestSchema>

export const replaySchema = z.object({
  rules: count,
  events: count,
  matches: list(z.object({ atUnixMs: number, rule: text, outcome: text, text })),
})
export type ReplayView = z.infer<typeof replaySchema>
