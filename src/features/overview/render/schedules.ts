/** Describes schedules with their next and last runs. Like the overview, it quotes neither command nor error. */

import { formatDuration as duration } from '../../../base/values/index.ts'
import { ago, type Colour, stateColour } from '../../../cli/render/index.ts'
import type { ScheduleRunView, ScheduleView } from '../../schedules/spec.ts'

export interface ScheduleSummary {
  readonly name: string
  /** The cron pattern and time zone. */
  readonly when: string
  /** Such as `next in 5 h 10 min on attic`. */
  readonly next: string
  readonly isPaused: boolean
  /** Why the schedule does not run as intended. */
  readonly problem: string | undefined
  /** The schedule's recent runs, newest first. */
  readonly runs: readonly RunSummary[]
}

export interface RunSummary extends Pick<ScheduleRunView, 'run' | 'taskId'> {
  readonly colour: Colour
  /** Such as `failed on attic with exit code 3, 2 h ago`. */
  readonly text: string
}

const MINUTE_MS = 60_000

export function scheduleSummary(schedule: ScheduleView, nowUnixMs: number): ScheduleSummary {
  const { name, settings, obstacle: blocker, warning, runs } = schedule
  return {
    name,
    when: settings === undefined ? '' : `${settings.cron} ${settings.zone}`,
    next: nextText(schedule, nowUnixMs),
    isPaused: schedule.paused,
    problem: blocker ?? warning,
    runs: runs.map((run) => runSummary(run, nowUnixMs)),
  }
}

function nextText({ paused, nextUnixMs, dueSinceUnixMs, machines }: ScheduleView, nowUnixMs: number): string {
  if (paused) return 'paused'
  if (dueSinceUnixMs !== undefined) return `was due ${ago(nowUnixMs - dueSinceUnixMs)}`
  if (nextUnixMs === undefined) return 'no next run'
  const inMs = Math.max(1, Math.ceil((nextUnixMs - nowUnixMs) / MINUTE_MS)) * MINUTE_MS
  return `next in ${duration(inMs)}${machines.length === 1 ? ` on ${machines[0]}` : ''}`
}

function runSummary(view: ScheduleRunView, nowUnixMs: number): RunSummary {
  const { run, taskId, state, node, exitCode = 0, times = 1, beganUnixMs } = view
  const result = [
    state,
    ...(times === 1 ? [] : [`${times} times`]),
    ...(node === undefined ? [] : [`on ${node}`]),
    ...(state === 'failed' && exitCode !== 0 ? [`with exit code ${exitCode}`] : []),
  ]
  const colour = state === 'missed' || state === 'waiting' ? 'yellow' : stateColour(state)
  return { run, taskId, colour, text: `${result.join(' ')}, ${ago(nowUnixMs - beganUnixMs)}` }
}

export const NO_SCHEDULES_MESSAGE =
  'There are no schedules. `populi schedule add --help` shows how to add one.'
