/** The control calls of schedules, with their requests and views. */

import { z } from 'zod'
import { demandSchema, LIMITS } from '../../base/index.ts'
import { Refused, wordKind } from '../../base/values/index.ts'
import {
  absent,
  call,
  count,
  type LogEvent,
  list,
  logEventSchema,
  logRequestSchema,
  NO_AUDIT,
  number,
  optional,
  runRequestSchema,
  streamCall,
  taskIdField,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN } from '../../node/roles/index.ts'

const runSchema = z.object({
  run: count,
  version: count,
  /** `waiting`: no machine has a lease for it at the moment. */
  state: z.enum(['waiting', 'running', 'completed', 'failed', 'cancelled', 'missed']),
  /** Absent for a manual run. */
  dueUnixMs: absent(unixMsField),
  /** The number of missed due times that this entry stands for. `dueUnixMs` is the newest of them. */
  times: absent(count),
  beganUnixMs: unixMsField,
  tookMs: absent(count),
  node: absent(text),
  /** The run is this task on its node. */
  taskId: absent(taskIdField),
  /** More than 1 when it had to begin again. */
  attempts: count,
  exitCode: absent(number),
  signal: absent(text),
  reason: absent(text),
  errorCode: absent(text),
  /** A sentence that says why it failed or was missed. */
  error: absent(text),
})
export type ScheduleRunView = z.infer<typeof runSchema>

const settingsSchema = z.object({
  cron: text,
  zone: text,
  lateMs: count,
  argv: list(text),
  /** Only the names, because values may be secret. */
  variables: list(text),
  /** The names of the secrets that its machine has stored. */
  secrets: optional(list(text)),
  cwd: absent(text),
  on: absent(text),
  demand: demandSchema,
  timeoutMs: absent(count),
  retries: optional(count),
})

const versionSchema = z.object({
  version: count,
  /** The machine on which it was typed. */
  author: text,
  atUnixMs: unixMsField,
  /** Absent when this node cannot read them. */
  settings: absent(settingsSchema),
})
export type ScheduleVersionView = z.infer<typeof versionSchema>

const scheduleSchema = versionSchema.extend({
  name: text,
  paused: z.boolean(),
  /** Its machine begins the runs by itself while there is no leader. */
  runsWithoutLeader: optional(z.literal(true)),
  /** Its author has left or was expelled, so it does not run. */
  isOrphaned: optional(z.literal(true)),
  /** Its pattern or zone was stored by an older version, and probably does not mean what its author thought. */
  warning: optional(text),
  nextUnixMs: absent(unixMsField),
  /** The next due times, from `nextUnixMs` on. Only in the answer to `add`. */
  comingUnixMs: optional(list(unixMsField)),
  /** The oldest due time that has passed and is neither a run nor missed yet. */
  dueSinceUnixMs: absent(unixMsField),
  /** The machines that can run it, now or when they are back. */
  machines: list(text),
  /** A sentence that says why no run can start now. */
  obstacle: absent(text),
  /** Both lists begin with the newest. */
  runs: list(runSchema),
  olderVersions: list(versionSchema),
})
export type ScheduleView = z.infer<typeof scheduleSchema>

/** A dry run of `add`. */
const planSchema = z.object({
  settings: settingsSchema,
  machines: list(text),
  /** `renews`: the settings are equal, but no machine runs them for their present author. */
  effect: z.enum(['adds', 'changes', 'renews', 'none']),
  /** The names of variables that get another value. */
  changedVariables: list(text),
})
export type SchedulePlanView = z.infer<typeof planSchema>

const schedulesSchema = z.object({
  schedules: list(scheduleSchema),
  /** In the answer to `plan`, beside the schedule as it is now. */
  plan: optional(planSchema),
  /** In the answer to a change: the machine that may be running the schedule by itself, and is out of reach. */
  unheardBy: optional(text),
  /** Present while this node reaches no leader. The schedules are then those of its own copy. */
  noLeaderSinceUnixMs: absent(unixMsField),
})
export type SchedulesView = z.infer<typeof schedulesSchema>

export const givenScheduleSchema = runRequestSchema
  .pick({
    argv: true,
    env: true,
    secrets: true,
    cwd: true,
    on: true,
    demand: true,
    timeoutMs: true,
    retries: true,
  })
  .extend({ cron: text, zone: text, lateMs: count.max(LIMITS.scheduleLateMsMax) })
export type GivenSchedule = z.infer<typeof givenScheduleSchema>

const name = text

const scheduleRequestSchema = z.discriminatedUnion('does', [
  z.object({ does: z.literal('list') }),
  z.object({ does: z.enum(['show', 'remove', 'pause', 'resume', 'cancel']), name }),
  /** `seen`: the version that a person has read. Without it, a version of a machine that has left is not adopted. */
  z.object({ does: z.literal('adopt'), name, seen: optional(count) }),
  z.object({
    does: z.literal('add'),
    name,
    settings: givenScheduleSchema,
    replaces: z.boolean(),
    pauses: optional(z.boolean()),
  }),
  /** Is refused for the same reasons as `add`, and changes nothing. */
  z.object({ does: z.literal('plan'), name, settings: givenScheduleSchema }),
  /** Without `version`: to the one before the present one. */
  z.object({ does: z.literal('rollback'), name, version: optional(count) }),
  z.object({ does: z.literal('run'), name, env: runRequestSchema.shape.env }),
])
export type ScheduleRequest = z.infer<typeof scheduleRequestSchema>

/** Without `run`: the newest one that has started, or with `follow` also one that waits. */
const scheduleLogRequestSchema = logRequestSchema.extend({ name, run: optional(count) })
export type ScheduleLogRequest = z.infer<typeof scheduleLogRequestSchema>

export const SCHEDULE_CALLS = {
  /** Lists the schedules, or shows or changes one, which is then the only one in the answer. */
  schedules: call({
    route: 'POST /v1/schedules',
    roles: ADMIN,
    input: scheduleRequestSchema,
    output: schedulesSchema,
    audit: (asked) =>
      asked.does === 'list' || asked.does === 'show' || asked.does === 'plan'
        ? undefined
        : { action: `schedule.${asked.does}`, subject: asked.name },
  }),
  /** As `logs`, for a run on any machine. */
  scheduleLogs: streamCall({
    route: 'POST /v1/schedules/logs',
    roles: ADMIN,
    input: scheduleLogRequestSchema,
    output: logEventSchema as z.ZodType<LogEvent>,
    about: (_, { name }) => ({ what: 'the output of the run', nextCommand: `populi schedule logs ${name}` }),
    audit: NO_AUDIT,
  }),
}

/** A run within this time counts as punctual, so that an election never makes a schedule miss one. */
export const PUNCTUAL_MS = 60_000

export const SCHEDULE_NAME = wordKind(
  `1 to ${LIMITS.taskNameCharsMax} letters, digits, dots, hyphens and underscores, such as nightly-backup`,
  (text) =>
    /^[\p{L}\p{N}][\p{L}\p{M}\p{N}._-]*$/u.test(text) && text.length <= LIMITS.taskNameCharsMax
      ? text
      : new Refused(),
)
