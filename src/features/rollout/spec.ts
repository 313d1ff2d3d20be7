/** The stages and gates of `populi rollout`. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  list,
  type NodeEvent,
  number,
  optional,
  SWITCH_NAMES,
  text,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

export const GATED_FEATURES = ['remote', 'queues', 'reactions', 'companions', 'artifacts', 'speech'] as const
export type GatedFeature = (typeof GATED_FEATURES)[number]

/** The channels through which a task for another machine can be submitted. */
export const TASK_CHANNELS = ['cli', 'program'] as const

/** Selects the tasks that may run on other machines during a rollout stage. */
export const canarySchema = z.object({
  sessions: list(text.min(1).max(LIMITS.sessionCharsMax)),
  /** The percentage of all sessions to include. */
  share: count.max(100),
  channels: list(z.enum(TASK_CHANNELS)),
})
export type CanarySelection = z.infer<typeof canarySchema>

const wishSchema = canarySchema.extend({ share: optional(canarySchema.shape.share) })
/** The options of `rollout start` and `rollout next`. An empty list means that the option was not given. */
export type CanaryOptions = z.infer<typeof wishSchema>

const rolloutRequestSchema = z.lazy(() =>
  z.discriminatedUnion('does', [
    /** If `feature` is omitted, checks remote work and every other feature in use. */
    z.object({ does: z.literal('check'), feature: optional(z.enum(GATED_FEATURES)) }),
    z.object({ does: z.literal('start'), wish: wishSchema }),
    /** `anyway` is the user's reason for proceeding although a gate's verdict is not `go`. */
    z.object({
      does: z.literal('next'),
      wish: wishSchema,
      anyway: optional(text.max(LIMITS.orderReasonCharsMax)),
    }),
    z.object({ does: z.literal('end') }),
    /** Marks a reaction as wrong. Its id is the `sequence` of its entry in the audit log. */
    z.object({ does: z.literal('wrong'), id: count }),
  ]),
)
export type RolloutRequest = z.infer<typeof rolloutRequestSchema>

const verdict = z.enum(['go', 'not_yet', 'no_go'])
export type GateVerdict = z.infer<typeof verdict>

const gateSchema = z.lazy(() =>
  z.object({
    gate: text,
    feature: z.enum(GATED_FEATURES),
    verdict,
    limit: text,
    /** The facts behind the verdict, as text for the user, including anything that is missing or wrong. */
    evidence: text,
    /** Whether a no-go at this gate switches remote work off during a rollout. */
    takesBack: z.boolean(),
  }),
)
export type GateView = z.infer<typeof gateSchema>

export const failureTallySchema = z.object({ ended: count, failed: count })

const stageSchema = z.lazy(() =>
  z.object({
    /** Absent for the baseline entry, which covers the week before the rollout. */
    canary: absent(canarySchema),
    sinceUnixMs: number,
    anyway: absent(text),
    remote: failureTallySchema,
    home: failureTallySchema,
    cancelP95Ms: absent(number),
    violations: list(text),
  }),
)
export type StageView = z.infer<typeof stageSchema>

const rolloutSchema = z.lazy(() =>
  z.object({
    verdict,
    gates: list(gateSchema),
    /** Absent while no rollout is under way. */
    canary: absent(canarySchema),
    /** The sessions of recent tasks. The empty name stands for all tasks without a session. */
    sessions: list(z.object({ name: text, isIn: z.boolean(), fromShare: count })),
    /** The rollout's stages, oldest first. */
    stages: list(stageSchema),
    /** The reasons why the switch `remote` is off; empty while it is on. */
    offBecause: list(text),
  }),
)
export type RolloutView = z.infer<typeof rolloutSchema>

/** Whether an audit entry is a message or action of a rule, including a watch-only rule. */
export const isRuleActionAuditEntry = ({ type, detail }: NodeEvent): boolean =>
  type === 'control:done' &&
  String(detail['who']).startsWith('rule ') &&
  !['message.speak', 'rules.mute'].includes(String(detail['action']))

/** The ids of the reactions that were marked as wrong in these entries of the audit log. */
export const findWrongReactionIds = (entries: readonly NodeEvent[]): ReadonlySet<number> =>
  new Set(
    entries
      .filter(({ type, detail }) => type === 'control:done' && detail['action'] === 'reaction.wrong')
      .map(({ detail }) => Number(detail['subject'])),
  )

export const ROLLOUT_CALLS = {
  /** Performs the requested step, and returns the gates and stages of the rollout. */
  rollout: defineCall({
    route: 'POST /v1/rollout',
    roles: ALL,
    input: rolloutRequestSchema,
    output: rolloutSchema,
    audit: (asked) => {
      if (asked.does === 'wrong') return { action: 'reaction.wrong', subject: `${asked.id}` }
      const subject = asked.does === 'next' && asked.anyway ? `remote, anyway: ${asked.anyway}` : 'remote'
      return asked.does === 'check' ? undefined : { action: `rollout.${asked.does}`, subject }
    },
  }),
}

/** The drill result, in the data directory. The CLI writes it, because the drill needs no running node. */
export const DRILL_FILE = 'drill.json'

const trialSchema = z.lazy(() =>
  z.object({
    name: z.enum([...SWITCH_NAMES, 'defaults', 'cancel', 'lost worker', 'secrets']),
    passed: z.boolean(),
    /** The counter values while the kill switch was on. Absent if the trial does not test a switch. */
    whileOn: absent(text),
    /** The counter values that the trial observed. For a kill switch trial, the values while the switch was off. */
    seen: text,
  }),
)
export type DrillTrialView = z.infer<typeof trialSchema>

export const drillSchema = z.lazy(() =>
  z.object({
    version: text,
    atUnixMs: number,
    trials: list(trialSchema),
    /** The time from each cancel until all processes of its task were confirmed gone. */
    cancelsMs: list(number),
  }),
)
export type DrillView = z.infer<typeof drillSchema>
