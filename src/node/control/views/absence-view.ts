/** The question and the answer of `populi absence`. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { fleetText } from './depends-view.ts'
import { absent, count, list, nodeIdField, optional, text, unixMsField } from './fields.ts'

export const absenceSpan = z.int().min(LIMITS.absenceMsMin).max(LIMITS.absenceMsMax)

/** What the machine reports when it is back. */
export const returnSchema = z.object({
  /** From opening its connections until it was up to date. Absent if it has reached no leader. */
  tookMs: optional(count),
  /** Tasks that ran and ended on it while it was away. */
  ranOffline: count,
  /** Tasks that were unfinished at its return, and those of them that have started exactly once. */
  kept: count,
  startedOnce: count,
  troubles: z.array(fleetText).max(LIMITS.absenceTroublesMax).readonly(),
})
export type ReturnReport = z.infer<typeof returnSchema>

export const evidenceSchema = z.object({
  /** The time for which the machine has been away so far, and the part of it in which the observer did not run. */
  awayMs: count,
  unwatchedMs: count,
  dueTimes: z.object({ all: count, ran: count }),
  leases: z.object({ asked: count, granted: count }),
  back: optional(returnSchema),
})

export const absenceSchema = z.object({
  node: nodeIdField,
  /** The admin that collects the evidence. */
  observer: nodeIdField,
  fromUnixMs: unixMsField,
  forMs: absenceSpan,
  state: z.enum(['away', 'returning', 'passed', 'failed']),
  /** Absent on the machine itself while it cannot reach the observer. */
  evidence: absent(evidenceSchema),
  /** Why it has failed or will fail, for people. */
  failures: list(text),
})
export type AbsenceView = z.infer<typeof absenceSchema>

export const absenceRequestSchema = z.discriminatedUnion('does', [
  z.object({ does: z.literal('begin'), node: text, forMs: absenceSpan, anyway: z.boolean() }),
  z.object({ does: z.enum(['show', 'end']), node: text }),
])
export type AbsenceRequest = z.infer<typeof absenceRequestSchema>
