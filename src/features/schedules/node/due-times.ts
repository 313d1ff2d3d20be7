/** Decides whether an idle schedule's past due times start a run or are recorded as missed. Only the newest due time can start a run. */

import { createHash } from 'node:crypto'
import type {
  ClientCommand,
  LeaderScheduleCommand,
  RunAssignment,
  Schedule,
} from '../../../authority/index.ts'
import { CodedError, LIMITS, type TaskId, taskId, type UnixMs } from '../../../base/index.ts'
import { ON_TIME_TOLERANCE_MS } from '../spec.ts'
import type { ParsedSchedule, ScheduleSettings } from './schedule-text.ts'

/** Catch-up (late) runs of different schedules are staggered: each waits up to this long for the previous one to end. */
const STAGGER_MS = 60_000

export const startDeadlineOf = (dueUnixMs: UnixMs, { lateMs }: ScheduleSettings): number =>
  dueUnixMs + Math.max(lateMs, ON_TIME_TOLERANCE_MS)

/** Derives a run's task id from its due time. The leader and the pinned machine get the same id, so the run executes once even if both start it. */
export function deriveRunTaskId(schedule: string, dueUnixMs: number): TaskId {
  const hash = createHash('sha256').update(`${schedule}\n${dueUnixMs}`).digest()
  return taskId(String(hash.readUIntBE(0, 6) + 1))
}

/** The id under which a run queues for GPUs until it has a machine and a task. */
export const derivePlaceholderId = (schedule: string): TaskId => deriveRunTaskId(schedule, 0)

export const truncateRunReason = (text: string): string =>
  text.slice(0, LIMITS.scheduleWhyCharsMax).toWellFormed()

/** Whether this run delays the catch-up runs of other schedules. */
export const delaysCatchUpRuns = (
  { dueUnixMs, beganUnixMs }: { dueUnixMs?: UnixMs | undefined; beganUnixMs: UnixMs },
  now: UnixMs,
): boolean =>
  dueUnixMs !== undefined && beganUnixMs - dueUnixMs > ON_TIME_TOLERANCE_MS && now - beganUnixMs < STAGGER_MS

/** Decides what happens to pending due times when a schedule is replaced: kept if cron and zone are unchanged, otherwise recorded as missed. */
export function carryOverDueTimes(
  row: Schedule,
  before: ParsedSchedule | CodedError,
  next: Pick<ScheduleSettings, 'cron' | 'zone'>,
  now: number,
): Pick<Extract<ClientCommand, { type: 'schedule.put' }>, 'keepsDue' | 'missed'> {
  if (row.isPaused || before instanceof CodedError) return {}
  const { settings, timetable } = before
  if (settings.cron === next.cron && settings.zone === next.zone) return { keepsDue: true }
  const dueUnixMs = timetable.newest(row.doneUntilUnixMs, now)
  return dueUnixMs === undefined
    ? {}
    : { missed: { dueUnixMs, times: timetable.count(row.doneUntilUnixMs, now) } }
}

interface Situation {
  readonly now: UnixMs
  /** Why the schedule has not run, if this leader knows. */
  readonly blocker: string | undefined
  /** Whether this schedule must wait because another schedule has just started a catch-up (late) run. */
  readonly isHeldUp: () => boolean
  readonly findPlace: () => RunAssignment | undefined
}

export function decideRunOrMiss(
  row: Schedule,
  { settings, timetable }: ParsedSchedule,
  situation: Situation,
): LeaderScheduleCommand | undefined {
  const { now, blocker = 'the mesh had no leader that could begin it' } = situation
  const { name, doneUntilUnixMs: done, takenOverUnixMs = 0 } = row
  const version = row.versions[0].number
  const miss = (dueUnixMs: UnixMs, why: string): LeaderScheduleCommand => {
    const times = timetable.count(done, dueUnixMs)
    return { type: 'schedule.miss', name, version, dueUnixMs, times, why: truncateRunReason(why) }
  }
  const dueUnixMs = timetable.newest(done, now)
  if (dueUnixMs === undefined) return undefined
  if (dueUnixMs <= takenOverUnixMs)
    return miss(dueUnixMs, 'it was due before a takeover, so the former leader may have run it')
  if (row.ended.some((run) => run.dueUnixMs === dueUnixMs && run.result.state !== 'missed'))
    return miss(dueUnixMs, 'it had already run before the clock was set back')
  const leftMs = startDeadlineOf(dueUnixMs, settings) - now
  if (leftMs < 0) return miss(dueUnixMs, blocker)
  const older = timetable.newest(done, dueUnixMs - 1)
  if (older !== undefined) return miss(older, blocker)
  if (now - dueUnixMs > ON_TIME_TOLERANCE_MS && leftMs > STAGGER_MS && situation.isHeldUp()) return undefined
  const place = situation.findPlace()
  if (place === undefined) return undefined
  const task = place.peer === row.anchor ? deriveRunTaskId(name, dueUnixMs) : place.taskId
  return { type: 'schedule.begin', name, version, dueUnixMs, place: { ...place, taskId: task } }
}
