/** The rules of `populi.toml` and their channels, as `populi reactions` shows them. No view exposes a channel's URL. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { formatDuration } from '../../base/values/index.ts'
import {
  type AuditEntry,
  absent,
  count,
  defineCall,
  list,
  NO_AUDIT,
  number,
  optional,
  text,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

/** A count per outcome, since the node started. */
const counts = z.record(text, count).readonly()

const reactionsSchema = z.lazy(() =>
  z.object({
    /** The file with the rules. */
    path: text,
    rules: list(z.object({ name: text, when: text, does: text, counts })),
    channels: list(z.object({ name: text, type: text, waiting: count, counts })),
    /** Other machines that have rules. */
    others: list(text),
    /** The names defined in the `[paths]` table, which is reloaded together with the rules. */
    paths: optional(list(text)),
    mutedUntilUnixMs: absent(number),
    /** Warnings for the user, as full sentences that include the fix. */
    warnings: list(text),
  }),
)
export type ReactionsView = z.infer<typeof reactionsSchema>

const reactionsRequestSchema = z.lazy(() =>
  z.discriminatedUnion('does', [
    z.object({ does: z.enum(['show', 'reload']) }),
    /** `forMs: 0` unmutes the rules. */
    z.object({ does: z.literal('mute'), forMs: count.max(LIMITS.ruleSpanMsMax) }),
    /** Sends a test message through the channel as it is currently configured in the file. */
    z.object({ does: z.literal('send'), channel: text, text: absent(text) }),
  ]),
)
export type ReactionsRequest = z.infer<typeof reactionsRequestSchema>

const replayRequestSchema = z.object({ sinceUnixMs: number })
export type RuleReplayRequest = z.infer<typeof replayRequestSchema>

const replaySchema = z.object({
  rules: count,
  events: count,
  matches: list(z.object({ atUnixMs: number, rule: text, outcome: text, text })),
})
export type RuleReplayView = z.infer<typeof replaySchema>

export const buildMuteAuditEntry = (forMs: number): AuditEntry =>
  forMs === 0
    ? { action: 'rules.unmute', subject: '' }
    : { action: 'rules.mute', subject: formatDuration(forMs) }

export const REACTIONS_CALLS = {
  /** Shows, reloads or mutes the rules, or sends a test message. */
  reactions: defineCall({
    route: 'POST /v1/reactions',
    roles: ALL,
    input: reactionsRequestSchema,
    output: reactionsSchema,
    isSlow: ({ does }) => does === 'send',
    audit: (asked) => {
      if (asked.does === 'mute') return buildMuteAuditEntry(asked.forMs)
      return asked.does === 'reload' ? { action: 'rules.reload', subject: '' } : undefined
    },
  }),
  /** Says what the rules in the file would have done with past events. */
  replayRules: defineCall({
    route: 'POST /v1/reactions/test',
    roles: ALL,
    input: replayRequestSchema,
    output: replaySchema,
    audit: NO_AUDIT,
  }),
}

/** The tables of `populi.toml` with channels and rules. */
export const RULE_TABLES = ['notify', 'reaction']
