/**
 * The leader's decisions and the state machine over a year, without a network: leaders come and go with clocks of their own, and
 * their proposals are lost, repeated and applied late. `npm run sim -- --scenario schedules` does the same with whole nodes.
 */
import { expect, it } from 'vitest'
import { applyScheduleCommand } from '../../../src/authority/schedule-commands.ts'
import type { ScheduleCommand } from '../../../src/authority/schedule-rows.ts'
import { AuthorityTables } from '../../../src/authority/tables.ts'
import { logIndex, type PeerId, present, Random, taskId, term, unixMs } from '../../../src/base/index.ts'
import { decideRunOrMiss } from '../../../src/features/schedules/node/due-times.ts'
import type { ScheduleSettings } from '../../../src/features/schedules/node/schedule-text.ts'
import { Timetable } from '../../../src/features/schedules/timetable.ts'

const [EVERY_MS, LATE_MS, START] = [300_000, 120_000, Date.UTC(2027, 0)]
const name = 'photos'
const place = { peer: 'attic' as PeerId, taskId: taskId('1') }
const reading = {
  settings: { lateMs: LATE_MS } as ScheduleSettings,
  timetable: new Timetable('*/5 * * * *', 'Europe/Berlin'),
}

it('100,000 due times under changing leaders: none begins two runs, and each that could run does', () => {
  const random = new Random(1)
  const tables = new AuthorityTables()
  const row = () => present(tables.schedules.get(name), name)
  const begun: number[] = []
  let missed = 0
  const apply = (command: ScheduleCommand): boolean => {
    const proposal = { requester: place.peer, atUnixMs: unixMs(START), command }
    const { ok } = applyScheduleCommand(
      { tables, index: logIndex(1), term: term(1), proposal, events: [] },
      command,
    )
    if (ok && command.type === 'schedule.begin') begun.push(command.dueUnixMs)
    if (ok && command.type === 'schedule.miss') missed += command.times
    return ok
  }
  apply({ type: 'schedule.put', name, replaces: 0, signed: { json: '{}', signature: new Uint8Array(1) } })
  const stepAt = (now: number) =>
    decideRunOrMiss(row(), reading, {
      now: unixMs(now),
      blocker: undefined,
      isHeldUp: () => false,
      findPlace: () => place,
    })
  const old: ScheduleCommand[] = []
  const couldRun: number[] = []
  for (let time = START, latest = START; time < START + 100_100 * EVERY_MS;) {
    const isOutage = random.float() < 0.01
    time += random.integer(0, isOutage ? 40 * EVERY_MS : EVERY_MS)
    const now = time + random.integer(-30_000, 30_000)
    latest = Math.max(latest, now)
    if (random.float() < 0.9)
      apply({ type: 'schedule.end', name, run: row().runs, leases: 0, result: { state: 'completed' } })
    const repeated = old[random.integer(0, 7)]
    if (repeated?.type === 'schedule.begin') apply(repeated)
    if (row().open !== undefined) continue
    const isCutOff = random.float() < 0.1
    for (let step = stepAt(now); step !== undefined; step = stepAt(now)) {
      old[random.integer(0, 7)] = step
      if (isCutOff || !apply(step) || step.type === 'schedule.begin') break
    }
    const due = now - (now % EVERY_MS)
    if (!isCutOff && due > START && latest - due <= LATE_MS) couldRun.push(due)
  }
  const runs = new Set(begun)
  expect(runs.size).toBe(begun.length)
  expect(couldRun.filter((due) => !runs.has(due))).toEqual([])
  expect(begun.length + missed).toBe((row().doneUntilUnixMs - START) / EVERY_MS)
  expect(begun.length + missed).toBeGreaterThanOrEqual(100_000)
  expect(Math.min(begun.length, missed)).toBeGreaterThan(10_000)
})
