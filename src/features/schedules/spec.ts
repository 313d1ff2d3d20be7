/** The control calls of schedules, with their requests and views. */

import { z } from 'zod'
import { LIMITS, taskRequirementsSchema } from '../../base/index.ts'
import { Refused, wordKind } from '../../base/values/index.ts'
import {
  absent,
  count,
  defineCall,
  defineStreamCall,
  type LogEvent,
  list,
  logEventSchema,
  logRequestSchema,
  NO_AUDIT,
  number,
  optional,
  runRequestSchema,
  taskIdField,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ADMIN } from '../../node/roles/index.ts'

const runSchema = z.lazy(() =>
  z.object({
    run: count,
    version: count,
    /** `waiting`: no machine currently holds a lease for the run. */
    state: z.enum(['waiting', 'running', 'completed', 'failed', 'cancelled', 'missed']),
    /** Absent for a manual run. */
    dueUnixMs: absent(unixMsField),
    /** The number of missed due times that this entry stands for. `dueUnixMs` is the newest of them. */
    times: absent(count),
    beganUnixMs: unixMsField,
    tookMs: absent(count),
    node: absent(text),
    /** The id of the run's task on `node`. */
    taskId: absent(taskIdField),
    /** The number of leases granted for the run; more than 1 if it was restarted. */
    attempts: count,
    exitCode: absent(number),
    signal: absent(text),
    reason: absent(text),
    errorCode: absent(text),
    /** Why the run failed or was missed, as a sentence. */
    error: absent(text),
  }),
)
export type ScheduleRunView = z.infer<typeof runSchema>

const settingsSchema = z.lazy(() =>
  z.object({
    cron: text,
    zone: text,
    lateMs: count,
    argv: list(text),
    /** The names of the environment variables. Their values are omitted, because they may be secret. */
    variables: list(text),
    /** Names of secrets stored on the machine named by `on`. */
    secrets: optional(list(text)),
    cwd: absent(text),
    on: absent(text),
    demand: taskRequirementsSchema,
    timeoutMs: absent(count),
    retries: optional(count),
  }),
)

const versionSchema = z.object({
  version: count,
  /** The machine on which this version was created. */
  author: text,
  atUnixMs: unixMsField,
  /** Absent when this node cannot parse the settings. */
  settings: absent(settingsSchema),
})
export type ScheduleVersionView = z.infer<typeof versionSchema>

const scheduleSchema = versionSchema.extend({
  name: text,
  paused: z.boolean(),
  /** The machine named by `on` starts the runs on its own while there is no leader. */
  runsWithoutLeader: optional(z.literal(true)),
  /** The author has left or was expelled, so the schedule does not run. */
  isOrphaned: optional(z.literal(true)),
  /** Set if the pattern or zone probably does not mean what the author intended. */
  warning: optional(text),
  nextUnixMs: absent(unixMsField),
  /** The next due times, from `nextUnixMs` on. Only in the answer to `add`. */
  comingUnixMs: optional(list(unixMsField)),
  /** The oldest past due time that has been neither run nor recorded as missed. */
  dueSinceUnixMs: absent(unixMsField),
  /** The machines that can run the schedule, now or once they are available again. */
  machines: list(text),
  /** A sentence that says why no run can start now. */
  obstacle: absent(text),
  /** The id under which an unfinished run stands in the queue for GPUs until it has a machine. */
  placeholderId: optional(taskIdField),
  /** `runs` and `olderVersions` are sorted newest first. */
  runs: list(runSchema),
  olderVersions: list(versionSchema),
})
export type ScheduleView = z.infer<typeof scheduleSchema>

/** A dry run of `add`. */
const planSchema = z.lazy(() =>
  z.object({
    settings: settingsSchema,
    machines: list(text),
    /** `renews`: the settings are unchanged, but no machine will run the schedule for its current author. */
    effect: z.enum(['adds', 'changes', 'renews', 'none']),
    /** The names of the variables whose value changes. */
    changedVariables: list(text),
  }),
)
export type SchedulePlanView = z.infer<typeof planSchema>

const schedulesSchema = z.lazy(() =>
  z.object({
    schedules: list(scheduleSchema),
    /** Only in the response to `plan`, where `schedules` holds the current schedule. */
    plan: optional(planSchema),
    /** In the response to a change: a machine that has not confirmed the change and may be running the schedule on its own. */
    unheardBy: optional(text),
    /** In the response to `adopt`: why the runs will fail, and what to do. */
    warning: optional(text),
    /** Present while this node cannot reach a leader. The schedules then come from its local replica. */
    noLeaderSinceUnixMs: absent(unixMsField),
  }),
)
export type SchedulesView = z.infer<typeof schedulesSchema>

export const scheduleInputSchema = runRequestSchema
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
export type ScheduleInput = z.infer<typeof scheduleInputSchema>

const name = text

const scheduleRequestSchema = z.lazy(() =>
  z.discriminatedUnion('does', [
    z.object({ does: z.literal('list') }),
    z.object({ does: z.enum(['show', 'remove', 'pause', 'resume', 'cancel']), name }),
    /** `seen`: the version that the user has reviewed. Required to adopt a schedule whose author has left the mesh. */
    z.object({ does: z.literal('adopt'), name, seen: optional(count) }),
    z.object({
      does: z.literal('add'),
      name,
      settings: scheduleInputSchema,
      replaces: z.boolean(),
      pauses: optional(z.boolean()),
    }),
    /** A dry run of `add`, with the same validation. */
    z.object({ does: z.literal('plan'), name, settings: scheduleInputSchema }),
    /** `version` defaults to the previous version. */
    z.object({ does: z.literal('rollback'), name, version: optional(count) }),
    z.object({ does: z.literal('run'), name, env: runRequestSchema.shape.env }),
  ]),
)
export type ScheduleRequest = z.infer<typeof scheduleRequestSchema>

/** `run` defaults to the newest started run. With `follow`, a waiting run counts too. */
const scheduleLogRequestSchema = logRequestSchema.extend({ name, run: optional(count) })
export type ScheduleLogRequest = z.infer<typeof scheduleLogRequestSchema>

export const SCHEDULE_CALLS = {
  /** Lists all schedules, or shows or changes one schedule and returns only that schedule. */
  schedules: defineCall({
    route: 'POST /v1/schedules',
    roles: ADMIN,
    input: scheduleRequestSchema,
    output: schedulesSchema,
    audit: (asked) =>
      asked.does === 'list' || asked.does === 'show' || asked.does === 'plan'
        ? undefined
        : { action: `schedule.${asked.does}`, subject: asked.name },
  }),
  /** Streams the output of a scheduled run from whichever machine has it, like `logs` does for a task. */
  scheduleLogs: defineStreamCall({
    route: 'POST /v1/schedules/logs',
    roles: ADMIN,
    input: scheduleLogRequestSchema,
    output: logEventSchema as z.ZodType<LogEvent>,
    about: (_, { name }) => ({ what: 'the output of the run', nextCommand: `populi schedule logs ${name}` }),
    audit: NO_AUDIT,
  }),
}

/** A run that starts within this delay counts as on time, so that an election never causes a missed run. */
export const ON_TIME_TOLERANCE_MS = 60_000

export const SCHEDULE_NAME_KIND = wordKind(
  `1 to ${LIMITS.taskNameCharsMax} letters, digits, dots, hyphens and underscores, such as nightly-backup`,
  (text) =>
    /^[\p{L}\p{N}][\p{L}\p{M}\p{N}._-]*$/u.test(text) && text.length <= LIMITS.taskNameCharsMax
      ? text
      : new Refused(),
)
