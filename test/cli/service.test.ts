import { expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { FakeControl, NODES, NOW, STATUS } from '../node/control/fake-control.ts'
import { FakeService } from './service/fake-service.ts'
import { calling, cli } from './support.ts'

const HERE = ['--data-dir', STATUS.dataDir]

/** A node without tasks that follows its orders. */
function idle(): FakeControl {
  const control = new FakeControl()
  control.tasks = () => []
  control.nodes = async () =>
    NODES.map((node) => ({
      ...node,
      orders: { ...node.orders, maintenance: control.ordered.at(-1)?.on === true },
    }))
  return control
}

test('install: what runs, and where its log is', async () => {
  const service = new FakeService()
  const { out, err } = await cli(['service', 'install', ...HERE], { deps: { service } })
  expect(service.calls).toEqual([`install ${STATUS.dataDir}`])
  expect(out).toContain('log      journalctl --user -u populi\n')
  expect(err).toBe('')
})

test('a service that needs a login names the command that changes this', async () => {
  const service = new FakeService({ startsAtBoot: false })
  const { err } = await cli(['service', 'status'], { deps: { service }, env: { USER: 'ada' } })
  expect(err).toContain('`sudo loginctl enable-linger ada`')
})

test('status: the last failure, also after the node came back', async () => {
  const control = new FakeControl()
  const event = { sequence: 1, kind: 'node', node: undefined, reason: undefined } as const
  control.events = () =>
    [
      { ...event, atUnixMs: NOW - 9_000, type: 'node:failed', detail: { message: 'cannot write' } },
      { ...event, atUnixMs: NOW - 5_000, type: 'node:started', detail: { afterCrash: false } },
    ] as never
  const service = new FakeService({ restarts: 1 })
  const { out } = await cli(['service', 'status'], { control, deps: { service } })
  expect(out).toContain('restarts  1 after failures\nfailure   cannot write (9 s ago)\n')
  const failed = new FakeService({ state: 'failed', failure: 'no VPN', sinceUnixMs: NOW - 3000 })
  const json = await cli(['service', 'status', '--json'], { control, deps: { service: failed } })
  expect(JSON.parse(json.out)).toMatchObject({ lastFailure: { message: 'no VPN', atUnixMs: NOW - 3000 } })
  expect((await cli(['service', 'status'])).code).toBe(3)
})

test('restart gives the node no new tasks until it is back', async () => {
  const control = idle()
  const service = new FakeService({})
  const orders: unknown[] = []
  service.restart = async () => {
    orders.push(control.ordered.at(-1)?.on)
    return (await service.status()) as never
  }
  await cli(['service', 'restart', ...HERE], { control, deps: { service } })
  expect(orders).toEqual([true])
  expect(control.ordered.at(-1)).toMatchObject({ node: 'desk', field: 'maintenance', on: false })
  control.ordered.length = 0
  await cli(['service', 'restart', '--now', ...HERE], { control, deps: { service } })
  expect(control.ordered).toEqual([])
})

test('restart waits for the tasks of a node that is in maintenance already, and leaves it there', async () => {
  const control = idle()
  control.currentStatus = { ...STATUS, runningHere: 1 }
  control.nodes = async () =>
    NODES.map((node) => ({ ...node, orders: { ...node.orders, maintenance: true } }))
  control.pause = async () => {
    control.currentStatus = STATUS
  }
  const service = new FakeService({})
  await cli(['service', 'restart', ...HERE], { control, deps: { service } })
  expect([control.currentStatus, service.calls.at(-1), control.ordered]).toEqual([STATUS, 'restart', []])
})

test.for([
  ['does not wait for tasks that go on', { runningHere: 2, endedByRestart: [] }, /^$/, 'restart'],
  ['waits for an attached task', { runningHere: 3, endedByRestart: [7, 8] }, /^Waiting for task 8,/, 'later'],
  ['lets that task end first', { runningHere: 2, endedByRestart: [7] }, /^$/, 'later'],
  ['does so after an upgrade too', { runningHere: 1, endedByRestart: [], version: '0.0.9' }, /^$/, 'later'],
  ['drains a node that cannot keep tasks', { runningHere: 3 }, /^Waiting for 2 tasks, because/, 'later'],
  ['does not wait for itself on such a node', { runningHere: 1 }, /^$/, 'later'],
] as const)('restart inside task 7 %s', async ([, status, said, call]) => {
  const control = idle()
  control.currentStatus = { ...STATUS, ...status }
  control.pause = async () => {
    control.currentStatus = STATUS
  }
  const service = new FakeService({})
  const { err } = await cli(['service', 'restart'], {
    control,
    deps: { service, restartAfterTask: async () => void service.calls.push('later') },
    env: { POPULI_TASK_ID: '7' },
  })
  expect([err, service.calls]).toEqual([expect.stringMatching(said), [call]])
  // Until a later restart, the node takes no new tasks.
  expect(control.ordered.at(-1)?.on).toBe(call === 'later')
})

test('restart works on a machine whose role gives no orders', async () => {
  const control = idle()
  control.order = () =>
    Promise.reject(new CodedError('role.not_allowed', { node: 'desk', role: 'worker', needed: 'admin' }))
  const service = new FakeService({})
  expect(await cli(['service', 'restart'], { control, deps: { service } })).toMatchObject({
    code: 0,
    err: '',
  })
  expect(service.calls).toEqual(['restart'])
})

test('down and remove end the tasks of a node that has crashed', async () => {
  const control = new FakeControl()
  control.stop = () => {
    throw new CodedError('node.not_running', { path: STATUS.dataDir })
  }
  const folders: string[] = []
  const deps = {
    service: new FakeService({ state: 'failed' }),
    endSurvivingTasks: async (dataDir: string) => folders.push(dataDir),
  }
  expect((await cli(['down', '--data-dir', '/d'], { control, deps })).out).toContain('has ended 1 task.')
  await cli(['service', 'remove'], { control, deps })
  expect(folders).toEqual(['/d', STATUS.dataDir])
})

test('Ctrl-C while tasks finish: the node goes on as before', async () => {
  const control = idle()
  const waits = Promise.withResolvers<void>()
  control.pause = () => {
    waits.resolve()
    return new Promise<never>(() => undefined)
  }
  control.tasks = new FakeControl().tasks
  const service = new FakeService({})
  const call = calling(['service', 'restart', ...HERE], { control, deps: { service } })
  await waits.promise
  call.interrupt()
  expect((await call.ended).code).toBe(130)
  expect(service.calls).toEqual([])
  expect(control.ordered.at(-1)).toMatchObject({ on: false })
})

test('a mistake in populi.toml does not end a running node', async () => {
  const service = new FakeService({})
  service.refusal = new CodedError('config.unknown_key', { key: 'a', path: '/p', known: 'b' })
  const control = idle()
  expect((await cli(['service', 'restart', ...HERE], { control, deps: { service } })).code).toBe(2)
  expect([...service.calls, ...control.ordered]).toEqual([])
})

test('restart and remove refuse another data directory than that of the service', async () => {
  const service = new FakeService({})
  for (const command of ['restart', 'remove']) {
    const { code, err } = await cli(['service', command, '--data-dir', '/other'], { deps: { service } })
    expect(code).toBe(4)
    expect(err).toContain(STATUS.dataDir)
  }
  expect(service.calls).toEqual([])
  const { out } = await cli(['service', 'remove'], { deps: { service } })
  expect(out).toContain(`still in ${STATUS.dataDir}.`)
  expect(service.calls).toEqual(['remove'])
})

test('down stops a node of a terminal, and waits until its data are free', async () => {
  const control = new FakeControl()
  const uses = [true, true, false]
  const isInUse = async () => uses.shift() === true
  const { out } = await cli(['down', '--data-dir', '/d'], { control, deps: { isInUse } })
  expect(out).toBe('The node has stopped.\n')
  expect(control.stops).toBe(1)
  expect(uses).toEqual([])
})

test('down stops the service first, and says that it comes back', async () => {
  const control = new FakeControl()
  control.stop = () => {
    throw new CodedError('node.not_running', { path: STATUS.dataDir })
  }
  const service = new FakeService({})
  const { code, out } = await cli(['down', ...HERE], { control, deps: { service } })
  expect([code, service.calls]).toEqual([0, ['stop']])
  expect(out).toContain('It starts again with this machine.')
  const stopped = { control, deps: { service: new FakeService({ state: 'stopped' }) } }
  expect((await cli(['down', ...HERE], stopped)).code).toBe(5)
})

test('up --detach passes its options on, and returns when the node is ready', async () => {
  const started: unknown[] = []
  const startDetached = async (argv: readonly string[], log: string) => void started.push(argv, log)
  const argv = ['up', '--detach', '--data-dir', '/d', '--remote-execute', '--listen', '::', '--labels', 'a b']
  const { out } = await cli(argv, { deps: { startDetached } })
  const options = ['--peer-host=::', '--facade-host=::', '--remote-execute=true', '--labels=a b']
  expect(started).toEqual([['up', '--json', '--data-dir', '/d', ...options], '/d/node.log'])
  expect(out).toBe(
    'desk runs in the background until the next reboot. `populi down --data-dir /d` stops it. Its log is /d/node.log.\n',
  )
  const absent = new CodedError('store.absent', { path: '/d' })
  const refused = await cli(argv, { deps: { startDetached: () => Promise.reject(absent) } })
  expect(refused.code).toBe(3)
})
