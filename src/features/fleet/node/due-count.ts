/** Counts how often schedules were due and ran during an absence test. A schedule lists only its latest runs, so each is counted as it ends. */

import type { EndedRun, Schedule } from '../../../authority/index.ts'
import { ON_TIME_TOLERANCE_MS, type ScheduleView } from '../../schedules/spec.ts'
import { type ObservedAbsence, withAbsenceTestFailure } from './verdict.ts'

export const newestRuns = (rows: readonly Schedule[]): ObservedAbsence['counted'] =>
  rows.map(({ name, ended: [newest] }) => ({ name, run: newest?.number ?? 0, times: newest?.times ?? 1 }))

export function tallyEndedScheduleRuns(before: ObservedAbsence, rows: readonly Schedule[]): ObservedAbsence {
  let watch = before
  for (const { name, ended, runs } of rows) {
    // A schedule that was removed and added again numbers its runs from the start.
    const counted = before.counted.find((one) => one.name === name && one.run <= runs) ?? { run: 0, times: 0 }
    const unseen = (ended.at(-1)?.number ?? 0) - counted.run - 1
    if (unseen > 0) watch = withTimes(watch, name, unseen, `had runs that ${watch.observer} did not see`)
    for (const run of ended.filter(({ number }) => number >= counted.run).reverse()) {
      // Consecutive missed due times share one entry.
      const times = (run.times ?? 1) - (run.number === counted.run ? counted.times : 0)
      if (times > 0) watch = withRun(watch, name, run, times)
    }
  }
  return { ...watch, counted: newestRuns(rows) }
}

function withRun(watch: ObservedAbsence, name: string, run: EndedRun, times: number): ObservedAbsence {
  const { number, dueUnixMs, beganUnixMs, place, result } = run
  if (dueUnixMs === undefined || result.state === 'cancelled') return watch
  if (result.state === 'missed') return withTimes(watch, name, times, `missed a due time (${result.why})`)
  if (result.state === 'failed') return withTimes(watch, name, 1, `failed in run ${number}`)
  if (place?.peer !== watch.peer) return withTimes(watch, name, 1)
  // The machine under test executed this run before it left or after it returned. A late start means that the schedule waited for it.
  return beganUnixMs - dueUnixMs > ON_TIME_TOLERANCE_MS
    ? withTimes(watch, name, 1, `waited for ${watch.node}`)
    : watch
}

/** Counts the schedule runs that are still due or running when the absence test ends. Runs that only just became due are ignored. */
export function tallyPendingScheduleRuns(
  before: ObservedAbsence,
  schedules: readonly ScheduleView[],
  nowUnixMs: number,
): ObservedAbsence {
  let watch = before
  for (const { name, runs, dueSinceUnixMs, obstacle: blocker, machines } of schedules) {
    const [newest] = runs
    if (newest?.state === 'running' && newest.node !== watch.node) {
      if (newest.dueUnixMs !== undefined) watch = withTimes(watch, name, 1)
      continue
    }
    const isOpen = newest?.state === 'running' || newest?.state === 'waiting'
    const due = isOpen ? newest.dueUnixMs : dueSinceUnixMs
    if (due === undefined) continue
    if (machines.join() === watch.node) watch = withTimes(watch, name, 1, `waited for ${watch.node}`)
    else if (blocker !== undefined && nowUnixMs - due > ON_TIME_TOLERANCE_MS)
      watch = withTimes(watch, name, 1, `could not run (${blocker})`)
  }
  return watch
}

function withTimes(watch: ObservedAbsence, name: string, times: number, problem?: string): ObservedAbsence {
  const { all, ran } = watch.dueTimes
  if (problem === undefined) return { ...watch, dueTimes: { all: all + times, ran: ran + times } }
  const schedule = `the schedule ${name}`
  return withAbsenceTestFailure(
    { ...watch, dueTimes: { all: all + times, ran } },
    schedule,
    `${schedule} ${problem}`,
  )
}
