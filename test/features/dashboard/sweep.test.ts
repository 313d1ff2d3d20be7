import { expect, test } from 'vitest'
import { LIMITS, taskId, unixMs } from '../../../src/base/index.ts'
import { createMetricCaches } from '../../../src/features/dashboard/node/metric-cache.ts'
import { PAGE_CONTROL_CALLS } from '../../../src/features/dashboard/node/page-calls.ts'
import { collectSweepTable } from '../../../src/features/dashboard/node/sweep-table.ts'
import { listUnretriedMembers, readRetries } from '../../../src/features/dashboard/node/task-retries.ts'
import { dropOutliers } from '../../../src/features/dashboard/page/later/scale.ts'
import { sortByCell } from '../../../src/features/dashboard/page/later/sweep-order.ts'
import { readTaskFailure } from '../../../src/features/overview/index.ts'
import { toListedTask } from '../../../src/features/overview/render/index.ts'
import { AuditRecorder } from '../../../src/node/audit/audit.ts'
import type { TaskDetailView } from '../../../src/node/control/index.ts'
import { DESK, DETAIL, FakeControl } from '../../node/control/fake-control.ts'
import { controlOf } from '../../node/control/harness.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'

const FIRST = taskId('1000')

function buildSweep(states: readonly TaskDetailView['state'][], readMs = 0) {
  const failed = states.filter((state) => state === 'failed').length
  const counts = { size: states.length, completed: states.length - failed, failed, unfinished: 0 }
  const numbers = {
    all: [[1, states.length] as const],
    failed: states.flatMap((state, at) => (state === 'failed' ? [[at + 1, at + 1] as const] : [])),
  }
  const array: TaskDetailView = {
    ...DETAIL,
    taskId: FIRST,
    name: 'g',
    array: counts,
    numbers,
    state: failed ? 'failed' : DETAIL.state,
  }
  const members = states.map(
    (state, at): TaskDetailView => ({
      ...DETAIL,
      state,
      taskId: taskId(`${1001 + at}`),
      name: `g[${at + 1}]`,
      partOf: FIRST,
      values: { key: `hunter${at}` },
    }),
  )
  const tasks = [array, ...members]
  const [fake, clock, cache] = [new FakeControl(), new VirtualTime(), createMetricCaches().results]
  const reads: string[] = []
  fake.tasks = () => tasks
  fake.task = async (id) => tasks.find((one) => one.taskId === id) ?? DETAIL
  fake.onLogs = async (_, report) => {
    reads.push('read')
    await clock.run(readMs)
    await report({ type: 'output', stream: 'stdout', chunk: Buffer.from('hunter_loss 0.5\n') })
  }
  const audit = new AuditRecorder({ record: () => undefined, listen: () => () => undefined }, DESK)
  const control = controlOf(fake, audit).as('test', PAGE_CONTROL_CALLS)
  const poll = (may = { artifacts: true, output: true }) =>
    collectSweepTable({ control, clock, cache, may }, FIRST, {})
  return { array, tasks, control, reads, poll }
}

test('a second poll reads only the member that still runs', async () => {
  const { poll, reads } = buildSweep(['completed', 'failed', 'running', 'queued'])
  await poll()
  expect(reads).toHaveLength(3)
  expect((await poll()).rows.map(({ value }) => value)).toEqual([0.5, 0.5, 0.5, undefined])
  expect(reads).toHaveLength(4)
})

test('a poll that runs out of time says how many members are left, and the next one begins with those', async () => {
  const { poll } = buildSweep(Array(5).fill('running'), LIMITS.pageSweepReadMsMax / 2)
  expect([(await poll()).unread, (await poll()).unread, (await poll()).unread]).toEqual([3, 1, 0])
})

test('a sweep above the limit is cut, and tells its size', async () => {
  const { rows, size } = await buildSweep(Array(LIMITS.pageSweepMembersMax + 1).fill('queued')).poll()
  expect([rows.length, size]).toEqual([LIMITS.pageSweepMembersMax, LIMITS.pageSweepMembersMax + 1])
})

test('without the right output, neither values nor printed metrics are shown, even after another browser has read them', async () => {
  const { poll, control, array } = buildSweep(['failed'])
  expect(JSON.stringify(await poll())).toMatch(/hunter_loss.*hunter0/)
  expect(JSON.stringify(await poll({ artifacts: true, output: false }))).not.toContain('hunter')
  expect((await poll({ artifacts: false, output: true })).metrics).toEqual([])
  expect((await readTaskFailure(control, array, false)).members).toEqual(['g[1]'])
})

test('of two failed members one is retried: only the other is left to retry', async () => {
  const { control, array, tasks } = buildSweep(['failed', 'failed'])
  expect(await readRetries(control, array)).toBeUndefined()
  tasks.push({
    ...DETAIL,
    taskId: taskId('2000'),
    name: 'g[2]',
    state: 'running',
    retryOf: taskId('1002'),
    endedUnixMs: undefined,
  })
  expect(await readRetries(control, array)).toMatchObject({
    retries: { newest: '2000', hasUnretried: true },
    failedRuns: [{ name: 'g[1]' }],
  })
  expect(await listUnretriedMembers(control, array)).toEqual([1])
})

test('a task that has waited shows the time that it ran', () => {
  const task = {
    ...DETAIL,
    state: 'completed',
    createdUnixMs: unixMs(0),
    endedUnixMs: unixMs(360_000),
    ranMs: 31_000,
  } as const
  expect(toListedTask(task, DESK).now).toMatch(/ after 31 s$/)
})

test('numbers sort as numbers and before text, and empty cells stay last', () => {
  const rows = ['adam', '0.01', undefined, '1e-3', '16', '-2', '4'].map((cell) => ({ cell }))
  const sort = (isDescending: boolean) =>
    sortByCell(rows, ({ cell }) => cell, isDescending).map(({ cell }) => cell)
  expect(sort(false)).toEqual(['-2', '1e-3', '0.01', '4', '16', 'adam', undefined])
  expect(sort(true)).toEqual(['adam', '16', '4', '0.01', '1e-3', '-2', undefined])
})

test.each([
  ['two of three losses explode', 'lowest', '2 0.2, 2 900, 2 1e30', 1],
  ['a loss is merely worse', 'lowest', '0.5 0.2, 2.3 2.3', 2],
  ['a loss is 0 throughout', 'lowest', '0 0, 2 1', 2],
  ['one reward is far ahead', 'highest', '1 10, 1 9, 1 500', 3],
  ['one reward collapses', 'highest', '1 10, 1 -5000', 1],
] as const)('the scale leaves out only curves that are far worse: %s', (_, direction, text, kept) => {
  const curves = text.split(', ').map((curve) => curve.split(' ').map(Number))
  expect(dropOutliers(curves, direction).toSorted()).toEqual(curves.slice(0, kept).toSorted())
})
