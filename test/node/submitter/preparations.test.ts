/** Whole nodes in virtual time: workers fetch the folders of tasks that wait for GPUs. */

import { afterEach, expect, test } from 'vitest'
import { VirtualSteps } from '../../../simulations/world/virtual-steps.ts'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { listQueueProblems } from '../../../src/features/doctor/node/queue-problems.ts'
import { type Submission, sleep } from '../../../src/node/index.ts'
import { StepFailure } from '../../../src/node/worker/steps/step.ts'
import { explainTask } from '../../../src/queue/index.ts'
import { gpu } from '../../placement/support.ts'
import { VirtualMesh } from '../support/virtual-mesh.ts'

let mesh: VirtualMesh
let prefetches: string[]

/** @param speeds of each worker's cards. */
async function start(
  speeds: Record<string, number[]>,
  files: Parameters<VirtualSteps['createHooks']>[0] = {},
) {
  mesh = await VirtualMesh.start([...Object.keys(speeds), 'notebook'])
  prefetches = []
  for (const { name, gpus, node } of mesh.nodes) {
    gpus.devices = (speeds[name] ?? []).map((speed, at) => ({ ...gpu(`${name}-${at}`), speed }))
    gpus.onChanged = () => node.gpusChanged()
    const steps = new VirtualSteps(mesh.time, (step) => step === 'prefetch' && prefetches.push(name))
    node.hooks.add(steps.createHooks(files))
  }
  await mesh.time.run(5000)
}

/** @param name its first letter is the folder. @param megabytes each takes 0.4 s. */
async function submit(name: string, seconds: number, megabytes: number, more = {}, from = 'notebook') {
  const task = mesh.get(from).node.submitter.submit({
    argv: ['sleep', String(seconds * 1000), name],
    demand: { resources: { gpus: 1 } },
    folder: { path: `/${name[0]}`, also: [], deletes: false },
    folderBytes: megabytes * 1e6,
    on: undefined,
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: false,
    ...more,
  })
  await mesh.time.run(50)
  return task
}

const listSpans = (name = 'desk') => mesh.get(name).executor.spans
const readOrder = (name = 'desk') =>
  listSpans(name)
    .map(({ argv }) => argv[2])
    .join(' ')
const untilEnded = (one: Submission) => mesh.time.until('it has ended', () => one.isEnded, 600_000)
const describe = ({ task }: Submission) =>
  explainTask(mesh.get('notebook').node.queue.view(), task.record).prepared.map(({ text }) => text)

afterEach(() => expect(mesh.failures).toEqual([]))

test('the GPU waits neither for the upload of the next task nor for the results of the last', async () => {
  await start({ desk: [300] }, { collect: () => sleep(mesh.time, 8000).then(() => undefined) })
  await submit('a', 30, 1)
  const next = await submit('b', 1, 60)
  await mesh.time.run(2000)
  expect(describe(next)).toEqual([expect.stringContaining('desk is fetching its files')])
  await untilEnded(next)
  expect(Number(listSpans()[1]?.from) - Number(listSpans()[0]?.to)).toBeLessThan(500)
})

test.each(['notebook', 'desk'])(
  'ready tasks of %s pass one that is not, which keeps its place',
  async (from) => {
    await start({ desk: [300] })
    await submit('a', 1, 50)
    for (const name of 'bc') await submit(name, 10, 6, {}, from)
    await untilEnded(await submit('d', 10, 1, { demand: { priority: 0, resources: { gpus: 1 } } }, from))
    expect(readOrder()).toBe('b c a d')
  },
)

test('a short preparation keeps its GPU, and tasks of one folder keep their order', async () => {
  await start({ desk: [300] })
  for (const name of ['a1', 'a2', 'a3']) await submit(name, 1, 6)
  await untilEnded(await submit('b', 1, 1))
  expect(readOrder()).toBe('a1 a2 a3 b')
})

test('on an idle mesh, only the chosen worker prepares, and the others stay free', async () => {
  await start({ desk: [300], attic: [100] })
  const large = await submit('a', 1, 100)
  await untilEnded(await submit('b', 1, 1, { on: 'attic' }, 'desk'))
  expect(large.task.record.reason).toBe('preparing')
  await untilEnded(large)
  expect([prefetches, readOrder()]).toEqual([['desk'], 'a'])
})

test('two large tasks on an idle mesh are each sent to one worker', async () => {
  await start({ desk: [300], attic: [100] })
  await submit('a', 60, 100)
  await untilEnded(await submit('b', 1, 100))
  expect(prefetches).toEqual(['desk', 'attic'])
})

test('a waiting task is sent to one worker after the other, the fastest first', async () => {
  await start({ attic: [100], desk: [300] })
  for (const name of 'yz') await submit(name, 1e6, 1)
  await submit('a', 1, 50)
  await mesh.time.run(15_000)
  expect(prefetches).toEqual(['desk'])
  await mesh.time.run(10_000)
  expect(prefetches).toEqual(['desk', 'attic'])
})

test('an array goes on while a faster machine fetches its folder, once for all members', async () => {
  await start({ desk: [300], attic: [100] })
  await untilEnded(await submit('a', 1, 100, { on: 'attic' }))
  await untilEnded(await submit('a', 5, 100, { array: { indices: [[1, 12]] } }))
  expect(listSpans('attic').length).toBeGreaterThan(6)
  expect(listSpans().length).toBeGreaterThan(0)
  expect(prefetches.sort()).toEqual(['attic', 'attic', 'desk'])
})

test('only the first tasks are prepared, on workers that may get them, and a cancel ends that', async () => {
  await start({ desk: [300], attic: [100] })
  await submit('z', 1e6, 1)
  const tasks = []
  for (const name of 'abcdefgh') tasks.push(await submit(name, 1, 1000, { on: 'desk' }))
  expect(prefetches).toEqual(Array(LIMITS.preparedTasksMax).fill('desk'))
  for (const task of tasks) task.cancel()
  await mesh.time.run(1500)
  expect(mesh.get('desk').node.worker.preparations.underWay.size).toBe(0)
})

test('a failed preparation is reported while the task waits, and the task still gets its turn', async () => {
  await start(
    { desk: [300] },
    { prefetch: () => Promise.reject(new CodedError('files.changed', { path: 'data' })) },
  )
  await submit('a', 60, 1)
  const next = await submit('b', 1, 10)
  await mesh.time.run(1000)
  expect(next.task.record.reason).toBe('preparation_failed')
  expect(listQueueProblems(mesh.get('notebook'))).toMatchObject([
    { code: 'task.preparation_failed', node: 'desk' },
  ])
  await untilEnded(next)
  expect(next.task.record.state).toBe('completed')
})

test.each(['desk', 'attic'])('of two equal machines, %s gets the tasks whose folder it has', async (on) => {
  await start({ desk: [300], attic: [300] })
  for (let at = 0; at < 8; at++) {
    await untilEnded(await submit('a', 1, 1, at === 0 ? { on } : {}))
    await mesh.time.run(3000)
  }
  expect(listSpans(on)).toHaveLength(8)
})

test('a task waits for a busy worker after the free one could not run its container', async () => {
  await start({ desk: [300], attic: [100] })
  await submit('a', 60, 1, { on: 'attic' })
  let tries = 0
  const fail = () => {
    tries++
    throw new StepFailure('spawn-failed', 'no CDI', 'container.no_cdi_name')
  }
  mesh.get('desk').node.hooks.add({ steps: () => [{ phase: 'launch', start: fail }] })
  await untilEnded(await submit('b', 1, 1))
  expect([tries, readOrder('attic')]).toEqual([1, 'a b'])
})

test('a task goes to a slower worker if the faster one could not prepare it', async () => {
  await start({ desk: [300], attic: [100] })
  const prepare = () => Promise.reject(new CodedError('environment.build_failed', { reason: 'no network' }))
  mesh.get('desk').node.hooks.add({ steps: () => [{ phase: 'fetch', prepare, start: () => ({}) }] })
  await untilEnded(await submit('a', 1, 10))
  expect([readOrder('desk'), readOrder('attic')]).toEqual(['', 'a'])
})
