import { expect, test, vi } from 'vitest'
import { LIMITS, taskId, unixMs } from '../../src/base/index.ts'
import type { NodeView } from '../../src/node/control/index.ts'
import { ATTIC, DESK, DONE, FakeControl, NO_ORDERS, NODES, NOW } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const ASKED = { node: 'attic', on: true, reason: undefined, until: undefined, drainMs: undefined }

/** The state of attic at each poll; the last one stays. */
function seen(views: readonly Partial<NodeView>[]): FakeControl {
  const control = new FakeControl()
  let at = 0
  control.nodes = async () => {
    const view = views[Math.min(at++, views.length - 1)]
    return NODES.map((node) => (node.nodeId === ATTIC ? { ...node, status: 'alive', ...view } : node))
  }
  return control
}

const FOLLOWED = { ...NO_ORDERS, maintenance: true, isFollowed: true }
const UNCONFIRMED = { ...FOLLOWED, isFollowed: false }

test('quarantine, maintenance and retire ask the node, and say what holds now', async () => {
  const control = new FakeControl()
  const said = async (...argv: string[]) => (await cli(['admin', ...argv], { control })).out
  expect(await said('quarantine', 'attic', '--reason', 'smoke')).toBe(
    'attic is in quarantine: it gets no new tasks, and its leases are not renewed.\n',
  )
  expect(await said('quarantine', 'attic', '--off')).toBe('attic is not in quarantine any more.\n')
  expect(await said('maintenance', 'attic', '--for', '2h', '--deadline', '30m')).toBe(
    'attic is in maintenance until 2026-11-18 13:06 UTC: it gets no new tasks, and tasks that still run at 2026-11-18 11:36 UTC are ended.\n',
  )
  expect(await said('maintenance', 'attic')).toBe(
    'attic is in maintenance: it gets no new tasks, and its running tasks may finish.\n',
  )
  expect(await said('maintenance', 'attic', '--off')).toBe('attic is not in maintenance any more.\n')
  expect(await said('retire', 'attic', '--yes')).toBe('attic is retired: it gets no tasks and has no vote.\n')
  expect(await said('retire', 'attic', '--off')).toBe('attic is in service again.\n')
  expect(control.ordered).toStrictEqual([
    { ...ASKED, field: 'quarantine', reason: 'smoke' },
    { ...ASKED, field: 'quarantine', on: false },
    { ...ASKED, field: 'maintenance', until: { inMs: 7_200_000 }, drainMs: 1_800_000 },
    { ...ASKED, field: 'maintenance' },
    { ...ASKED, field: 'maintenance', on: false },
    { ...ASKED, field: 'retire' },
    { ...ASKED, field: 'retire', on: false },
  ])
})

test('the orders can be typed as for the legacy server', async () => {
  const control = new FakeControl()
  const revoke = vi.spyOn(control, 'revoke')
  for (const line of [
    'maintenance --node attic --state on --for-minutes 90',
    `maintenance attic --until-unix-ms ${NOW + 1000}`,
    'quarantine --node attic --state off',
    'exec-lease-revoke --lease-id 17',
    'exec-lease-revoke 18',
  ])
    expect(await cli(['admin', ...line.split(' ')], { control })).toMatchObject({ code: 0 })
  expect(control.ordered).toStrictEqual([
    { ...ASKED, field: 'maintenance', until: { inMs: 5_400_000 } },
    { ...ASKED, field: 'maintenance', until: { atUnixMs: NOW + 1000 } },
    { ...ASKED, field: 'quarantine', on: false },
  ])
  expect(revoke.mock.calls).toEqual([17, 18].map((leaseId) => [{ leaseId, force: false }]))
  for (const words of [['admin'], ['admin', 'maintenance']])
    expect((await cli([...words, '--help'])).out).not.toMatch(/exec-lease|-minutes|-ms|--state|--node/)
})

test('a quarantine names the shells, tasks and array members that it ends', async () => {
  const control = new FakeControl()
  const running = { ...DONE, state: 'running', node: ATTIC, endedUnixMs: undefined } as const
  control.tasks = () =>
    [{ terminal: true }, { name: 'train' }, { name: 'sweep[1]', partOf: taskId('7') }, { node: DESK }].map(
      (task, at) => ({ ...running, ...task, taskId: taskId(`${81 + at}`) }),
    )
  const said = async (...argv: string[]) => (await cli(['admin', ...argv, 'attic'], { control })).out
  expect(await said('quarantine')).toContain(
    '\nThis ends 81 (shell), 82 (train) and 83 (sweep[1]) on attic.\n',
  )
  expect((await said('quarantine', '--off')) + (await said('maintenance'))).not.toContain('81')
})

test('maintenance --until: a time with a zone is that moment, one without is local', async () => {
  const control = new FakeControl()
  for (const time of ['2026-11-22T08:00Z', '2026-11-22T08:00:30+01:00', '2026-11-22T08:00', '2026-11-22'])
    expect((await cli(['admin', 'maintenance', 'attic', '--until', time], { control })).code).toBe(0)
  expect(control.ordered.map(({ until }) => until)).toStrictEqual([
    { atUnixMs: Date.UTC(2026, 10, 22, 8) },
    { atUnixMs: Date.UTC(2026, 10, 22, 7, 0, 30) },
    { atUnixMs: new Date(2026, 10, 22, 8).getTime() },
    { atUnixMs: new Date(2026, 10, 22).getTime() },
  ])
})

test.each([
  [['maintenance', 'attic', '--until', 'tomorrow'], 'invalid --until "tomorrow"'],
  [['maintenance', 'attic', '--until', '2026-13-01T08:00'], 'invalid --until "2026-13-01T08:00"'],
  [['maintenance', 'attic', '--for', '2 moons'], 'invalid --for "2 moons"'],
  [['maintenance', 'attic', '--deadline', '400d'], 'invalid --deadline "400d"'],
  [['maintenance', 'attic', '--until', '2026-11-01'], ' ago)'],
  [['maintenance', 'attic', '--for', '1h', '--until', '2026-11-22'], "'--for <duration>'"],
  [['maintenance', 'attic', '--off', '--for', '1h'], 'invalid --off "with --until, --for or --deadline"'],
  [['quarantine', 'attic', '--reason', ''], 'invalid --reason ""'],
  [['quarantine', 'attic', '--reason', 'x'.repeat(LIMITS.orderReasonCharsMax + 1)], 'invalid --reason "xxx'],
  [['maintenance', 'attic', '--for-minutes', '5', '--until-unix-ms', `${NOW + 1}`], 'cannot be used with'],
  [['maintenance', 'attic', '--until-unix-ms', `${NOW / 1000}`], 'invalid --until-unix-ms'],
  [['maintenance', 'attic', '--state', 'off', '--for-minutes', '5'], 'invalid --off'],
  [['quarantine', 'attic', '--node', 'desk'], 'invalid --node'],
  [['quarantine'], "missing required argument 'node'"],
  [['retire', 'attic'], 'invalid order to retire "attic"'],
])('admin %j: wrong use is told before anything is asked', async (argv, message) => {
  const control = new FakeControl()
  const { code, err } = await cli(['admin', ...argv], { control })
  expect(err).toContain(message)
  expect(code).toBe(2)
  expect(control.ordered).toEqual([])
})

test('admin orders: the last word on each node, lifted ones included', async () => {
  expect((await cli(['admin', 'orders'])).out).toBe(
    `NODE   ORDER        STATE   UNTIL  DEADLINE  BY     GIVEN      REASON
attic  quarantine   on      -      -         desk   1 min ago  smoke
nas    maintenance  lifted  -      -         attic  5 s ago    -
`,
  )
  const control = new FakeControl()
  control.orders = () => []
  expect((await cli(['admin', 'orders'], { control })).out).toBe('No orders.\n')
})

test('nodes: a column for orders when there is one, and whether the node has confirmed it', async () => {
  const orders = { ...UNCONFIRMED, quarantined: true, maintenanceUntilUnixMs: unixMs(NOW + 3_600_000) }
  const { out } = await cli(['nodes'], { control: seen([{ orders }]) })
  const [head = '', desk = '', attic = ''] = out.split('\n')
  expect(head).toContain('REMOTE  ORDERS ')
  expect(desk).toMatch(/off {5}- +0/)
  expect(attic).toContain('quarantined, maintenance until 2026-11-18 12:06 UTC (not confirmed)')
})

test('drain: gives the order and returns', async () => {
  const control = new FakeControl()
  const { code, out, err } = await cli(['drain', 'attic', '--deadline', '30m'], { control })
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toContain('attic is in maintenance: it gets no new tasks, and tasks that still run at')
  expect(control.ordered).toStrictEqual([{ ...ASKED, field: 'maintenance', drainMs: 1_800_000 }])
})

test('drain --wait: tells each change, believes no count from before the order, and ends when nothing runs', async () => {
  const control = seen([
    { orders: UNCONFIRMED, runningTasks: 0 },
    { orders: FOLLOWED, runningTasks: 2 },
    { orders: FOLLOWED, runningTasks: 2 },
    { orders: FOLLOWED, runningTasks: 1 },
    { orders: FOLLOWED, runningTasks: 0 },
  ])
  const { code, out, err } = await cli(['drain', 'attic', '--wait'], { control })
  expect(err).toBe(`attic is in maintenance: it gets no new tasks, and its running tasks may finish.
attic: it has not confirmed the order yet.
attic: 2 tasks are still running.
attic: 1 task is still running.
`)
  expect({ code, out }).toEqual({ code: 0, out: 'attic is drained.\n' })
  expect(control.pausedMs).toBe(1000)
})

test('drain --wait: a node that is empty only after the deadline has ended a task', async () => {
  const control = seen([
    { orders: FOLLOWED, runningTasks: 1 },
    { orders: FOLLOWED, runningTasks: 0 },
  ])
  const { code, err } = await cli(['drain', 'attic', '--deadline', '250ms', '--wait'], { control })
  expect({ code, err }).toEqual({
    code: 1,
    err: expect.stringContaining('the deadline has ended the last ones'),
  })
})

test('drain --wait: the deadline comes first, and the exit code says so', async () => {
  const control = seen([{ orders: FOLLOWED, runningTasks: 3 }])
  const { code, out, err } = await cli(['drain', 'attic', '--deadline', '10s', '--wait'], { control })
  expect(err).toContain('attic: 3 tasks are still running, 10 s until the deadline.\n')
  expect(err).toContain('the deadline has passed, but attic is not drained yet: 3 tasks are still running')
  expect({ code, out }).toEqual({ code: 1, out: '' })
  expect(control.pausedMs).toBe(10_000)
})

test('drain --wait: a node that is away is waited for, one that is taken back is not', async () => {
  const control = seen([{ status: 'dead', orders: UNCONFIRMED }, { orders: NO_ORDERS }])
  const { code, err } = await cli(['drain', 'attic', '--wait'], { control })
  expect(err).toContain('attic: it is dead, and receives the order when it is back.\n')
  expect(err).toContain('the drain of attic was cancelled')
  expect(code).toBe(1)
})
