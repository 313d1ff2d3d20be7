/** Schedules in the replicated state, and the commands that change them. */
import { z } from 'zod'
import { decode, encode, LIMITS, type ScopeKey, type TaskId } from '../base/index.ts'
import {
  boundedBytesSchema,
  boundedTextSchema,
  count,
  peer,
  positiveIntSchema,
  ttlMs,
  unixMs,
} from './fields.ts'

const name = boundedTextSchema(LIMITS.scheduleNameBytesMax)
const word = boundedTextSchema(LIMITS.idBytesMax)
const taskId = word.transform((value) => value as TaskId)
const why = z.string().max(LIMITS.scheduleWhyCharsMax)

/** The signed schedule definition. Replicas do not parse `json`, so they need no clock or time zone table. */
const signed = z.object({
  json: boundedTextSchema(LIMITS.scheduleBytesMax),
  signature: boundedBytesSchema(LIMITS.credentialBytesMax),
})

/** A signed schedule definition with its author: the machine that submitted it to the log. */
export const signedScheduleDefinitionSchema = signed.extend({ author: peer })
export type SignedScheduleDefinition = z.output<typeof signedScheduleDefinitionSchema>

const version = z.object({
  number: positiveIntSchema,
  atUnixMs: unixMs,
  text: signedScheduleDefinitionSchema,
})
export type ScheduleVersion = z.output<typeof version>

/** The machine that a run is assigned to, and the run's task id on that machine. */
const place = z.object({ peer, taskId })
export type RunAssignment = z.output<typeof place>

export const runResultSchema = z.object({
  state: z.enum(['completed', 'failed', 'cancelled', 'missed']),
  exitCode: z.int().optional(),
  signal: word.optional(),
  /** A code from the reason registry; `errorCode` is from the error registry. */
  reason: word.optional(),
  errorCode: word.optional(),
  why: why.optional(),
  /** The run's duration, measured by the machine that executed it. */
  tookMs: count.optional(),
})
export type RunResult = z.output<typeof runResultSchema>

const run = z.object({
  number: positiveIntSchema,
  version: positiveIntSchema,
  /** The time for which the run was scheduled. Absent for a manual run. */
  dueUnixMs: unixMs.optional(),
  beganUnixMs: unixMs,
  place: place.optional(),
  /** The number of leases granted for this run. 0 means that the run has never started. */
  leases: count,
})

const openRun = run.extend({ text: signedScheduleDefinitionSchema, isCancelled: z.boolean() })
export type UnfinishedScheduleRun = z.output<typeof openRun>

/** A finished or missed run. Consecutive misses share one entry: `times` counts them, and `dueUnixMs` is the latest. */
const endedRun = run.extend({ result: runResultSchema, times: positiveIntSchema.optional() })
export type EndedRun = z.output<typeof endedRun>

const schedule = z.object({
  name,
  /** The newest first. */
  versions: z.tuple([version], version),
  isPaused: z.boolean(),
  /** Every due time up to this time has been run, missed or skipped. */
  doneUntilUnixMs: unixMs,
  /** The time of the last takeover. The log may lack entries that the previous leader wrote before it (ADR 0050). */
  takenOverUnixMs: unixMs.optional(),
  /** The machine that may start this schedule's runs on its own, without the leader (ADR 0062). */
  anchor: peer.optional(),
  /** The number of the newest run. */
  runs: count,
  open: openRun.optional(),
  /** The newest first. */
  ended: z.array(endedRun),
})
export type Schedule = z.output<typeof schedule>

export const scheduleFormat = {
  encode: (row: Schedule): Uint8Array => encode(row),
  decode: (value: Uint8Array): Schedule => decode(schedule, value, 'schedule record'),
}

export const leaseKeyOfRun = (at: RunAssignment): ScopeKey => `task:${at.taskId}` as ScopeKey

/** Whether the unfinished run began before the last takeover. If so, lost log entries may have reassigned or ended it. */
export const isRunFromBeforeTakeover = ({ open, takenOverUnixMs }: Schedule): boolean =>
  open !== undefined && takenOverUnixMs !== undefined && open.beganUnixMs <= takenOverUnixMs

/** The latest due time of any recorded run, ignoring missed runs; 0 if there is none. */
export const findLastRunDueTime = ({ open, ended, doneUntilUnixMs }: Schedule): number =>
  Math.max(
    open?.dueUnixMs ?? 0,
    ...ended.map(({ dueUnixMs = 0, result }) =>
      result.state === 'missed' || dueUnixMs > doneUntilUnixMs ? 0 : dueUnixMs,
    ),
  )

export const SCHEDULE_COMMANDS = [
  /** Creates or updates a schedule. `replaces`: the current version, or 0 if new. `pauses`: also pauses it atomically, so no run starts. */
  z.object({
    type: z.literal('schedule.put'),
    name,
    replaces: count,
    signed,
    pauses: z.boolean().optional(),
    /** Set if the update leaves the timetable unchanged, so that overdue runs can still start. */
    keepsDue: z.literal(true).optional(),
    /** Overdue runs to record as missed, because the update changes the timetable. */
    missed: z.object({ dueUnixMs: unixMs, times: positiveIntSchema }).optional(),
  }),
  z.object({ type: z.literal('schedule.remove'), name }),
  z.object({ type: z.literal('schedule.pause'), name, on: z.boolean() }),
  /** Starts a manual run. */
  z.object({ type: z.literal('schedule.run'), name, version: positiveIntSchema, signed }),
  z.object({ type: z.literal('schedule.cancel'), name }),
  /** Requests a lease for a scheduled run. Granted only if `taskId` is the schedule's unfinished run and is assigned to the requester. */
  z.object({ type: z.literal('schedule.lease'), name, taskId, ttlMs }),
] as const

/** Identifies a due time of one schedule version. */
const due = { name, version: positiveIntSchema, dueUnixMs: unixMs }
/** The open run as the proposing leader saw it. The command is refused if the run has changed since. */
const seen = { name, run: positiveIntSchema, leases: count }

/** The schedule commands that only the leader proposes. */
export const LEADER_SCHEDULE_COMMANDS = [
  z.object({ type: z.literal('schedule.begin'), ...due, place }),
  z.object({ type: z.literal('schedule.miss'), ...due, times: positiveIntSchema, why }),
  z.object({ type: z.literal('schedule.move'), ...seen, place }),
  z.object({ type: z.literal('schedule.end'), ...seen, result: runResultSchema }),
  z.object({ type: z.literal('schedule.anchor'), name, peer: peer.optional() }),
  /** Lets due times after `toUnixMs` count again, which a clock that was ahead has passed. */
  z.object({ type: z.literal('schedule.rewind'), name, toUnixMs: unixMs }),
  /** Records a run that the anchor machine started without the leader. Without `result`, the run is still in progress. */
  z.object({
    type: z.literal('schedule.report'),
    ...due,
    beganUnixMs: unixMs,
    place,
    result: runResultSchema.optional(),
  }),
] as const

export type LeaderScheduleCommand = z.output<(typeof LEADER_SCHEDULE_COMMANDS)[number]>
export type ScheduleCommand = z.output<(typeof SCHEDULE_COMMANDS)[number]> | LeaderScheduleCommand

export const isScheduleCommand = (command: { readonly type: string }): command is ScheduleCommand =>
  command.type.startsWith('schedule.')
