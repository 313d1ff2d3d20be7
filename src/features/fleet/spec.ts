/** The control calls of `populi depends` and `populi absence`. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  absent,
  call,
  count,
  list,
  NO_AUDIT,
  nodeIdField,
  optional,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN, ALL } from '../../node/roles/index.ts'

const fleetText = text.max(LIMITS.fleetTextCharsMax)

export const needSchema = z.object({
  kind: z.enum(['vote', 'schedule', 'task', 'results', 'invite', 'client', 'model', 'rules']),
  /** Such as the name of the schedule or the id of the task. */
  name: fleetText,
  /** `off`: it stops or waits as soon as the machine is off. `removed`: it suffers only if the machine never comes back. */
  when: z.enum(['off', 'removed']),
  /** A sentence for the user, and the remedy. */
  message: fleetText,
  hint: fleetText,
})
export type Need = z.infer<typeof needSchema>

const dependsSchema = z.object({
  node: nodeIdField,
  needs: list(needSchema),
  /** The number of needs that were left out. */
  more: count,
  /** Machines that are off or too old to answer. Their tasks, results and clients are missing in the list. */
  unasked: list(nodeIdField),
})
export type DependsView = z.infer<typeof dependsSchema>

const dependsRequestSchema = z.object({ node: text })
export type DependsRequest = z.infer<typeof dependsRequestSchema>

export const absenceSpan = z.int().min(LIMITS.absenceMsMin).max(LIMITS.absenceMsMax)

/** The report of the machine when it is back. */
export const returnSchema = z.object({
  /** From opening its connections until it was up to date. Absent if it has reached no leader. */
  tookMs: optional(count),
  /** Tasks that ran and ended on it while it was away. */
  ranOffline: count,
  /** Tasks that were unfinished at its return, and those of them that have started exactly once. */
  kept: count,
  startedOnce: count,
  troubles: z.array(fleetText).max(LIMITS.absenceProblemsMax).readonly(),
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
  /** Sentences that say why it has failed or will fail. */
  failures: list(text),
})
export type AbsenceView = z.infer<typeof absenceSchema>

const absenceRequestSchema = z.discriminatedUnion('does', [
  z.object({ does: z.literal('begin'), node: text, forMs: absenceSpan, anyway: z.boolean() }),
  z.object({ does: z.enum(['show', 'end']), node: text }),
])
export type AbsenceRequest = z.infer<typeof absenceRequestSchema>

export const FLEET_CALLS = {
  /** Lists what needs a machine. It works without a leader, and for a machine that is off. */
  depends: call({
    route: 'POST /v1/depends',
    roles: ADMIN,
    input: dependsRequestSchema,
    output: dependsSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Every machine may end its own absence. The rest needs the role of the request `absence.observe`. */
  absence: call({
    route: 'POST /v1/absence',
    roles: ALL,
    input: absenceRequestSchema,
    output: absenceSchema,
    isSlow: true,
    audit: ({ does, node }) => (does === 'show' ? undefined : { action: `absence.${does}`, subject: node }),
  }),
}
