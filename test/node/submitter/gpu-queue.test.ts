/** Whole nodes in virtual time: tasks of several submitters stand in one queue for the GPUs of each worker. */

import { afterEach, expect, test, vi } from 'vitest'
import type { Resources } from '../../../src/base/index.ts'
import { listQueueProblems } from '../../../src/features/doctor/node/queue-problems.ts'
import { steerTask } from '../../../src/node/submitter/steering.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { explainTask } from '../../../src/queue/index.ts'
import { gpu } from '../../placement/support.ts'
import { GroupScene } from '../support/group-scene.ts'
import { VirtualMesh } from '../support/virtual-mesh.ts'

let mesh: VirtualMesh

/** @param speeds of each machine's cards. */
async function start(speeds: Record<string, number[]>) {
  mesh = await VirtualMesh.start(Object.keys(speeds))
  for (const { name, gpus, node } of mesh.nodes) {
    gpus.devices = (speeds[name] ?? []).map((speed, at) => ({
      ...gpu(''),
      uuid: `${name}-${at}`,
      name: `${speed}`,
      speed,
    }))
    gpus.onChanged = () => node.gpusChanged()
  }
  await mesh.time.run(5000)
}

type Options = Resources & { priority?: number; members?: number; retries?: number }

const submit = (from: string, ms: number, { priority, members, retries, ...resources }: Options = {}) =>
  mesh.get(from).node.submitter.submit({
    argv: ['sleep', String(ms), from],
    demand: { priority, resources: { gpus: 1, ...resources } },
    ...(members && { array: { indices: [[1, members]] } }),
    retries,
    on: undefined,
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: false,
  })

const listStarts = () =>
  mesh.nodes.flatMap(({ executor }) => executor.spans).sort((one, other) => one.from - other.from)
const findStart = ({ task }: Submission) => listStarts().find(({ key }) => key === task.taskId)
const untilEnded = (one: Submission) => mesh.time.until('it has ended', () => one.isEnded, 120_000)

async function countOvertakers(one: Submission) {
  const before = listStarts().length
  await mesh.time.until('it starts', () => findStart(one) !== undefined, 60_000)
  return listStarts().findIndex(({ key }) => key === one.task.taskId) - before
}

afterEach(() => expect(mesh.failures).toEqual([]))

test.each([
  ['notebook', 1, 'desk-1'],
  ['desk', 1, 'desk-1'],
  ['notebook', 2, 'desk-1,desk-2'],
])('on an idle mesh, a task of %s with %i GPUs gets the fastest', async (from, gpus, cards) => {
  await start({ desk: [73, 320, 320], attic: [31], notebook: [] })
  const task = submit(from, 1, { gpus })
  await untilEnded(task)
  expect(findStart(task)?.env['CUDA_VISIBLE_DEVICES']).toBe(cards)
})

test.each([
  [1, 0],
  [2, 1],
])(
  'an urgent task with %i GPUs from 60 ms away is overtaken by %i members of an array',
  async (gpus, count) => {
    await start({ desk: [300, 300], notebook: [] })
    mesh.net.setLatency(mesh.get('desk').peer, mesh.get('notebook').peer, 30)
    submit('desk', 1000)
    submit('desk', 2000, { priority: 0, members: 100 })
    await mesh.time.run(3500)
    expect(await countOvertakers(submit('notebook', 1, { gpus, priority: 255 }))).toBe(count)
  },
)

test('a task keeps its place while its worker asks the driver, and the next one is submitted', async () => {
  await start({ desk: [300], notebook: [] })
  Object.assign(mesh.get('desk').gpus, {
    renewFor: () => new Promise<void>((resolve) => mesh.time.after(400, resolve)),
  })
  const first = submit('notebook', 1000)
  await mesh.time.run(200)
  submit('notebook', 1000)
  expect(await countOvertakers(first)).toBe(0)
})

test('an array keeps its priority when several GPUs become free at once', async () => {
  await start({ desk: [300, 300, 300], notebook: [] })
  mesh.net.setLatency(mesh.get('desk').peer, mesh.get('notebook').peer, 30)
  submit('notebook', 1000, { priority: 255, members: 15 })
  await mesh.time.run(700)
  expect(await countOvertakers(submit('desk', 1, { priority: 0 }))).toBe(12)
})

test('machines take turns on one GPU, and agree on the order', async () => {
  await start({ desk: [300], notebook: [] })
  const [, second] = Array.from({ length: 20 }, () => submit('desk', 5000))
  await mesh.time.run(100)
  const first = submit('notebook', 5000)
  const last = submit('notebook', 5000)
  await mesh.time.run(500)
  const placeOf = (name: string, one = first) =>
    explainTask(mesh.get(name).node.queue.view(), one.task.record).place
  expect(placeOf('notebook')).toEqual({ ahead: 0 })
  expect(placeOf('desk', second)?.aheadFrom).toEqual(['notebook'])
  await untilEnded(last)
  expect(
    listStarts()
      .slice(0, 4)
      .map(({ argv }) => argv[2]),
  ).toEqual(['desk', 'notebook', 'desk', 'notebook'])
})

test('a submitter that has fallen silent keeps a GPU idle for at most two seconds', async () => {
  await start({ desk: [300], notebook: [] })
  const [running, next] = [submit('desk', 1000), submit('desk', 1)]
  await mesh.time.run(100)
  submit('notebook', 1, { priority: 255 })
  await mesh.time.run(800)
  mesh.net.silence(mesh.get('notebook').peer, mesh.get('desk').peer)
  await untilEnded(next)
  expect(Number(findStart(next)?.from) - Number(findStart(running)?.to)).toBeLessThan(2500)
})

test('a task leaves the fastest card to a later one that can use no other', async () => {
  await start({ desk: [300, 100] })
  submit('desk', 1000, { gpus: 2 })
  await mesh.time.run(100)
  const tasks = [submit('desk', 1000, { priority: 200 }), submit('desk', 1000, { gpu_model: '300' })]
  await mesh.time.run(1500)
  expect(tasks.map((one) => findStart(one)?.env['CUDA_VISIBLE_DEVICES'])).toEqual(['desk-1', 'desk-0'])
})

test('only one of two machines keeps a GPU idle for a task that needs two', async () => {
  await start({ desk: [300, 300], attic: [300, 300], notebook: [] })
  for (const ms of [1000, 1200, 3000, 3200]) {
    submit('notebook', ms)
    await mesh.time.run(50)
  }
  submit('notebook', 1, { gpus: 2, priority: 255 })
  submit('notebook', 60_000, { members: 10 })
  await mesh.time.run(8000)
  expect(mesh.nodes.flatMap(({ gpus }) => gpus.list()).filter(({ state }) => state === 'free')).toHaveLength(
    1,
  )
})

test('an array avoids the one machine on which its members fail, and says so', async () => {
  await start({ desk: [100], attic: [300], notebook: [] })
  mesh.get('attic').executor.isBroken = true
  const array = submit('notebook', 2000, { members: 24 })
  await mesh.time.run(5000)
  expect(listQueueProblems(mesh.get('notebook'))).toMatchObject([
    { code: 'task.machine_avoided', node: 'attic' },
  ])
  await untilEnded(array)
  expect(mesh.get('attic').executor.spans).toHaveLength(5)
})

test('an array tries an avoided machine again while the other one is taken', async () => {
  await start({ desk: [100], attic: [300], notebook: [] })
  mesh.get('attic').executor.isBroken = true
  const array = submit('notebook', 2000, { members: 12 })
  await mesh.time.run(500)
  submit('desk', 1e9, { priority: 255, gpu_model: '100' })
  await mesh.time.run(3000)
  expect(mesh.get('attic').executor.spans).toHaveLength(3)
  mesh.get('attic').executor.isBroken = false
  await untilEnded(array)
  expect(mesh.get('attic').executor.spans).toHaveLength(11)
})

test('an array that fails everywhere ends', async () => {
  await start({ desk: [100], attic: [300] })
  for (const { executor } of mesh.nodes) executor.isBroken = true
  await untilEnded(submit('desk', 2000, { members: 24 }))
  expect(listStarts()).toHaveLength(24)
})

test("a retry takes its submitter's idle GPU rather than the machine on which it has failed", async () => {
  await start({ desk: [100], attic: [300] })
  mesh.get('attic').executor.isBroken = true
  const task = submit('desk', 100, { retries: 1 })
  await untilEnded(task)
  expect(task.task.record).toMatchObject({ state: 'completed', attempts: 2 })
})

test('25 nodes: a start costs no more messages with 2,000 waiting tasks than with 200, and an idle machine gets no claims', async () => {
  const workers = [...'abcdefghijkmnopqrstuvwy'].map((name) => [name, [300]])
  await start({ ...Object.fromEntries(workers), desk: [], notebook: [] })
  const running = workers.map(() => submit('desk', 1e9))
  const send = vi.spyOn(mesh.get('desk').transport, 'send')
  const measure = async (more: number) => {
    for (let at = 0; at < more; at++) submit('desk', 1e9)
    await mesh.time.run(1000)
    send.mockClear()
    const before = listStarts().length
    for (const task of running.splice(0, 4)) {
      task.cancel()
      await mesh.time.run(500)
    }
    expect(listStarts()).toHaveLength(before + 4)
    const sent = send.mock.calls.filter(([, protocol]) => protocol === 'rpc' || protocol === 'task')
    expect(
      sent.filter(
        ([to, , bytes]) => to === mesh.get('notebook').peer && Buffer.from(bytes).includes('worker.claim'),
      ),
    ).toEqual([])
    return { messages: sent.length, bytes: sent.reduce((sum, [, , { length }]) => sum + length, 0) }
  }
  const [short, long] = [await measure(200), await measure(1800)]
  expect(long.messages).toBeLessThan(1.1 * short.messages)
  expect(long.bytes).toBeLessThan(1.1 * short.bytes)
}, 300_000)

test('a task keeps the GPU that is held for it, although its share uses more than a sweep', async () => {
  await start({ desk: [300, 300, 300], notebook: [] })
  submit('desk', 1e9)
  submit('notebook', 1000)
  submit('notebook', 2000, { members: 100 })
  await mesh.time.run(3500)
  expect(await countOvertakers(submit('desk', 1, { gpus: 2 }))).toBeLessThanOrEqual(2)
})

test('--next passes the tasks of other machines', async () => {
  await start({ desk: [300], notebook: [] })
  submit('desk', 5000, { priority: 200, members: 10 })
  await mesh.time.run(500)
  const task = submit('notebook', 1)
  await mesh.time.run(500)
  void steerTask(mesh.get('notebook').node, task.task.taskId, { priority: 'next', isHeld: false })
  expect(await countOvertakers(task)).toBe(0)
})

test.each(['b', 'c', 'd'])('a group passes a sweep on two machines while a long task has %s', async (on) => {
  const scene = await GroupScene.start(['a', 'b', 'c', 'd'])
  mesh = scene.mesh
  scene.submit(['sleep 1000000000'], { machines: undefined, on })
  scene.submit(['sleep 700'], { machines: undefined })
  scene.submit(['sleep 2000'], { machines: undefined, array: { indices: [[1, 500]] } })
  await mesh.time.run(3000)
  const before = scene.starts.length
  const group = scene.submit(['sleep 1', 'sleep 1'], { demand: { priority: 200, resources: { gpus: 1 } } })
  await mesh.time.until('it starts', () => scene.startsOf(group).length === 2, 60_000)
  expect(scene.starts.length - before).toBeLessThanOrEqual(3)
})

test('a task that wants the GPUs of another machine does not count for the place', async () => {
  await start({ desk: [300], attic: [100] })
  const tasks = ['100', '100', '300', '300'].map((gpu_model) => submit('desk', 5000, { gpu_model }))
  await mesh.time.run(500)
  const places = tasks.map(
    ({ task }) => explainTask(mesh.get('desk').node.queue.view(), task.record).place?.ahead,
  )
  expect(places).toEqual([undefined, 0, undefined, 0])
})
