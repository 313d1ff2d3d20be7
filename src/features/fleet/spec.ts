/** The control calls of `populi depends` and `populi absence`. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  list,
  NO_AUDIT,
  nodeIdField,
  optional,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN, ALL } from '../../node/roles/index.ts'

const fleetText = text.max(LIMITS.fleetTextCharsMax)

export const nodeDependentSchema = z.lazy(() =>
  z.object({
    kind: z.enum(['vote', 'schedule', 'task', 'results', 'invite', 'client', 'model', 'rules']),
    /** Identifies the dependent, such as a schedule name or a task id. */
    name: fleetText,
    /** When the dependent is affected. `off`: as soon as the machine is off. `removed`: only if the machine never comes back. */
    when: z.enum(['off', 'removed']),
    /** `message` describes the dependency to the user, and `hint` says how to remove it. */
    message: fleetText,
    hint: fleetText,
  }),
)
export type NodeDependent = z.infer<typeof nodeDependentSchema>

const dependsSchema = z.lazy(() =>
  z.object({
    node: nodeIdField,
    needs: list(nodeDependentSchema),
    /** The number of further dependencies that did not fit into `needs`. */
    more: count,
    /** Machines that did not answer. Their tasks, results and clients are missing in the list. */
    unasked: list(nodeIdField),
  }),
)
export type DependsView = z.infer<typeof dependsSchema>

const dependsRequestSchema = z.object({ node: text })
export type DependsRequest = z.infer<typeof dependsRequestSchema>

export const absenceDurationSchema = z.int().min(LIMITS.absenceMsMin).max(LIMITS.absenceMsMax)

/** The absent machine's report after it has reconnected. */
export const reconnectReportSchema = z.lazy(() =>
  z.object({
    /** How long the machine took to catch up after reconnecting. Absent if it could not reach a Raft leader. */
    tookMs: optional(count),
    /** Tasks that ran and ended on the machine while it was disconnected. */
    ranOffline: count,
    /** The number of tasks that were unfinished at the machine's return, and how many of them started exactly once. */
    kept: count,
    startedOnce: count,
    troubles: z.array(fleetText).max(LIMITS.absenceProblemsMax).readonly(),
  }),
)
export type AbsenceReconnectReport = z.infer<typeof reconnectReportSchema>

export const absenceEvidenceSchema = z.object({
  /** How long the machine has been disconnected so far, and for how much of that time the observer was not running. */
  awayMs: count,
  unwatchedMs: count,
  dueTimes: z.object({ all: count, ran: count }),
  leases: z.object({ asked: count, granted: count }),
  back: optional(reconnectReportSchema),
})

export const absenceSchema = z.object({
  node: nodeIdField,
  /** The admin that collects the evidence. */
  observer: nodeIdField,
  fromUnixMs: unixMsField,
  forMs: absenceDurationSchema,
  state: z.enum(['away', 'returning', 'passed', 'failed']),
  /** The observer's measurements. Absent when asked on the machine under test while it cannot reach the observer. */
  evidence: absent(absenceEvidenceSchema),
  /** The reasons why the absence test has failed or will fail, as sentences. */
  failures: list(text),
})
export type AbsenceView = z.infer<typeof absenceSchema>

const absenceRequestSchema = z.discriminatedUnion('does', [
  z.object({ does: z.literal('begin'), node: text, forMs: absenceDurationSchema, anyway: z.boolean() }),
  z.object({ does: z.enum(['show', 'end']), node: text }),
])
export type AbsenceRequest = z.infer<typeof absenceRequestSchema>

export const FLEET_CALLS = {
  /** Lists what needs a machine. It works without a leader, and for a machine that is off. */
  depends: defineCall({
    route: 'POST /v1/depends',
    roles: ADMIN,
    input: dependsRequestSchema,
    output: dependsSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Begins, shows or ends an absence test. Any machine may end its own; other actions need the role that `absence.observe` requires. */
  absence: defineCall({
    route: 'POST /v1/absence',
    roles: ALL,
    input: absenceRequestSchema,
    output: absenceSchema,
    isSlow: true,
    audit: ({ does, node }) => (does === 'show' ? undefined : { action: `absence.${does}`, subject: node }),
  }),
}
