/** Whole nodes in virtual time, with the load of GPUs and processes given by the test. */

import { afterEach, beforeEach, expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { type ActivitySample, IdleClock, POLL_MS } from '../../../src/features/idle/core/idle-clock.ts'
import { IdleMonitor } from '../../../src/features/idle/node/idle-monitor.ts'
import { SilentTasks } from '../../../src/features/idle/node/silent-tasks.ts'
import { describeRuleEvent } from '../../../src/features/reactions/node/wording.ts'
import type { RunRequest } from '../../../src/node/control/index.ts'
import { VirtualMesh } from '../../node/support/virtual-mesh.ts'
import { gpu } from '../../placement/support.ts'

const MINUTE_MS = 60_000
const SILENT_MS = LIMITS.idleGpuTaskMsMax + POLL_MS

let mesh: VirtualMesh
let monitor: IdleMonitor
let card: { percent?: number; drawing?: object[]; computing?: object[] }
let processes: ActivitySample['processes']

function createMonitor() {
  const { node, events } = mesh.get('desk')
  const gpus = {
    uuidsOf: () => ['card'],
    get inventory() {
      const utilization =
        card.percent === undefined ? { missing: '' } : { value: { gpuPercent: card.percent } }
      return [{ ...card, uuid: 'card', facts: { utilization } }]
    },
  }
  const host = { node, gpus, identity: { nodeId: 'desk' }, events: { record: events.push.bind(events) } }
  monitor = new IdleMonitor(host as never, () => () => processes)
}

beforeEach(async () => {
  mesh = await VirtualMesh.start(['desk'])
  const { gpus, node } = mesh.get('desk')
  gpus.devices = ['0', '1'].map((uuid) => ({ ...gpu(''), uuid }))
  gpus.onChanged = () => node.gpusChanged()
  await mesh.time.run(5000)
  card = { percent: 0 }
  processes = new Map()
  createMonitor()
})
afterEach(() => expect(mesh.failures).toEqual([]))

async function submit(line: string, idleMs?: number, more: Partial<RunRequest> = {}) {
  const submission = mesh.get('desk').node.submitter.submit({
    argv: line.split(' '),
    demand: { resources: { gpus: 1, ...(idleMs && { idle_timeout: idleMs }) } },
    on: 'desk',
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: false,
    ...more,
  })
  await mesh.time.run(1000)
  return submission.task
}

/** Each poll takes only 20 ms of virtual time. */
async function poll(ms: number) {
  for (let at = 0; at < ms; at += POLL_MS) {
    monitor.poll()
    await mesh.time.run(20)
  }
}

async function listFaults() {
  const { node } = mesh.get('desk')
  mesh.facts.set('desk', { ...mesh.facts.get('desk'), ...monitor.recordFields })
  await mesh.time.run(2000)
  const silent = new SilentTasks(
    node,
    async (id) => node.submitter.find(id).task.record.name ?? Promise.reject(new Error('unknown')),
  )
  silent.readNames()
  await mesh.time.run(1)
  return silent.problems.map(({ fault }) => fault.replace(/\d{5,}/, 'ID'))
}

const listEvents = () => mesh.get('desk').events.filter(({ type }) => type === 'task:silent')

test('two silent tasks are problems by name while nobody waits, each with one event', async () => {
  await submit('forever', undefined, { name: 'seed7' })
  await submit('forever')
  await poll(SILENT_MS - MINUTE_MS)
  expect(monitor.recordFields).toEqual({})
  await poll(2 * MINUTE_MS)
  expect(await listFaults()).toEqual([
    'task ID (seed7) has not used its GPU for over 15 minutes',
    'task ID has not used its GPU for over 15 minutes',
  ])
  card.percent = 1
  await poll(POLL_MS)
  expect(monitor.recordFields).toEqual({})
  card.percent = 0
  createMonitor()
  await poll(SILENT_MS)
  expect(monitor.recordFields.silent_tasks).toHaveLength(2)
  expect(listEvents()).toHaveLength(2)
  expect(describeRuleEvent(listEvents()[1] as never)).toBe(
    '"forever" on desk has not used its GPU for 15 min.',
  )
})

test('a task that is meant to wait is a problem only while another one waits', async () => {
  const { taskId } = await submit('sleep 1000000000')
  await submit('forever', 60 * MINUTE_MS)
  await poll(SILENT_MS)
  expect([monitor.recordFields, listEvents()]).toEqual([{}, []])
  await submit('sleep 1')
  await poll(POLL_MS)
  expect(monitor.recordFields.silent_tasks).toContain(Number(taskId))
  expect(await listFaults()).toEqual(Array(2).fill(expect.stringContaining('while other tasks wait')))
})

test('a task that prints, as an editor does, is a problem while another one waits for its unused GPU', async () => {
  const { taskId } = await submit('lines 100000 10')
  await submit('lines 100000 10')
  await poll(SILENT_MS)
  expect(monitor.recordFields).toEqual({})
  await submit('sleep 1')
  await poll(POLL_MS)
  expect(monitor.recordFields.silent_tasks).toContain(Number(taskId))
  card = { percent: 50, computing: [{}] }
  await poll(POLL_MS)
  expect(monitor.recordFields).toEqual({})
})

test('an idle task ends at its idle timeout, and the time without a poll does not count', async () => {
  const task = await submit('forever', MINUTE_MS)
  card = { percent: 6, drawing: [{}] }
  await poll(MINUTE_MS / 2)
  await mesh.time.run(2 * MINUTE_MS)
  await poll(MINUTE_MS / 2)
  expect(task.record.state).toBe('running')
  await poll(2 * POLL_MS)
  expect(task.record).toMatchObject({
    state: 'failed',
    reason: 'timed_out',
    error: expect.stringContaining('idle timeout'),
  })
})

test.each([
  ['output', 'lines 1000 100', () => undefined],
  ['load on its GPU', 'forever', () => (card = { percent: 1, drawing: [{}], computing: [{}] })],
  ['a GPU whose load is unknown', 'forever', () => (card = {})],
  ['processes that cannot be measured', 'forever', () => (processes = undefined)],
])('a task with %s is not idle', async (_, line, prepare) => {
  const task = await submit(line, MINUTE_MS)
  prepare()
  await poll(3 * MINUTE_MS)
  expect(task.record.state).toBe('running')
})

test.each([
  ['1.2 % of a core', (at: number) => ({ cpuMs: 60 * at }), false],
  ['a download of 20 KB/s', (at: number) => ({ diskBytes: 100_000 * at }), false],
  ['a second of CPU time once a minute', (at: number) => ({ cpuMs: 1000 * Math.floor(at / 12) }), false],
  ['0.5 % of a core in bursts', (at: number) => ({ cpuMs: 9000 + 300 * Math.floor(at / 12) }), true],
])('%s: idle for a minute', (_, usageAt, isIdle) => {
  const clock = new IdleClock()
  const times = Array.from({ length: 100 }, (_, at) => {
    clock.poll({ isActive: false, processes: new Map([[7, { cpuMs: 0, diskBytes: 0, ...usageAt(at) }]]) })
    return clock.idleMs
  })
  expect(Math.max(...times) >= MINUTE_MS).toBe(isIdle)
})
