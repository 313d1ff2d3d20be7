import { expect, test } from 'vitest'
import type { Schedule } from '../../../src/authority/index.ts'
import { tallyEndedScheduleRuns } from '../../../src/features/fleet/node/due-count.ts'
import { summarizeTasksAfterAbsence } from '../../../src/features/fleet/node/kept-work.ts'
import type { ObservedAbsence } from '../../../src/features/fleet/node/verdict.ts'
import type { TaskRecord } from '../../../src/task/index.ts'

const WATCH = {
  peer: 'absent',
  dueTimes: { all: 0, ran: 0 },
  counted: [{ name: 'job', run: 5, times: 1 }],
  troubles: [],
} as unknown as ObservedAbsence

test.each([
  ['the next run', { number: 6 }, 1, 1],
  ['a run by hand', { number: 6, dueUnixMs: undefined }, 0, 0],
  ['a run after three that the row has dropped', { number: 9 }, 4, 1],
  ['the first run of a schedule that was added again', { number: 1 }, 1, 1],
  ['an entry that has got two more missed times', { number: 5, times: 3, result: { state: 'missed' } }, 2, 0],
  [
    'a run that the absent machine has made up for',
    { number: 6, place: { peer: 'absent' }, beganUnixMs: 90_000 },
    1,
    0,
  ],
])('%s is counted once', (_, run, all, ran) => {
  const ended = [{ dueUnixMs: 0, beganUnixMs: 0, result: { state: 'completed' }, ...run }]
  const rows = [{ name: 'job', runs: run.number, ended } as unknown as Schedule]
  const { dueTimes, troubles } = tallyEndedScheduleRuns(tallyEndedScheduleRuns(WATCH, rows), rows)
  expect(dueTimes).toEqual({ all, ran })
  expect(troubles.length > 0).toBe(ran < all)
})

test.each([
  ['fails by itself', { state: 'failed', outcome: { exitCode: 1 } }, 0, true],
  ['is retried', { state: 'running', starts: 2, retries: { failedOn: ['box'] } }, 0, true],
  ['waits for a GPU', { state: 'queued', reason: 'gpu_leased' }, 0, true],
  ['waits for a connection', { state: 'queued', reason: 'worker_not_connected' }, 0, false],
  ['gets no lease', { state: 'leasing' }, 1, false],
  ['is lost', { state: 'failed', reason: 'worker_lost', error: 'secret' }, 1, true],
])('a kept task that %s', (_, fields, troubles, isSettled) => {
  const task = {
    taskId: '1',
    createdUnixMs: 5,
    starts: 1,
    history: [],
    demand: {},
    ...fields,
  } as unknown as TaskRecord
  const work = summarizeTasksAfterAbsence([task], 0, 10)
  expect([work.troubles.length, work.isSettled]).toEqual([troubles, isSettled])
  expect(work.troubles.join()).not.toContain('secret')
})
