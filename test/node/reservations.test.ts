/** Tasks that reserve cores and memory, in virtual time. After each test, no worker may have given out more than it has. */
import { afterEach, describe, expect, it } from 'vitest'
import { LIMITS, Random } from '../../src/base/index.ts'
import { explainTask } from '../../src/queue/index.ts'
import { SizedMesh } from './support/sized-mesh.ts'

let mesh: SizedMesh

afterEach(() => mesh.judge())

const verdictOn = (name: string, task: ReturnType<SizedMesh['submit']>) =>
  explainTask(mesh.scene.mesh.get('a').node.queue.view(), task.task.record).plan.verdicts.find(
    ({ nodeId }) => nodeId === name,
  )

describe('2 submitters and 1 worker', () => {
  it.each([1, 2, 3])(
    'seed %i: random demands at the same moments all complete, each started once',
    async (seed) => {
      mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 8, memoryMib: 8192 } })
      const random = new Random(seed)
      const pick = (values: readonly number[]) => values[random.integer(0, values.length - 1)] ?? 1
      const tasks = []
      for (let burst = 0; burst < 6; burst++) {
        for (const at of 'abwabwab') {
          const resources = {
            cores: pick([0.1, 0.5, 1, 2, 3, 8]),
            memory_mib: pick([64, 1024, 5000]),
          }
          const options = { on: 'w', env: { MIB: `${resources.memory_mib}` } }
          tasks.push(mesh.submit(at, `sleep ${pick([20, 300, 1500])}`, resources, options))
        }
        await mesh.time.run(pick([0, 100, 1500]))
      }
      for (const task of tasks)
        expect(await mesh.scene.finish(task)).toMatchObject({ state: 'completed', starts: 1 })
      expect(mesh.peakAt('w')).toBe(8)
    },
  )

  it.each(['a', 'b'])('a task for all cores starts within two members of a sweep of %s', async (sweeper) => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 8 } })
    // Members that end one by one never leave all cores free by themselves.
    for (let at = 1; at <= 7; at++) mesh.submit(sweeper, `sleep ${at * 250}`, { cores: 1 }, { on: 'w' })
    const sweep = mesh.sweep(sweeper, 1000, 'sleep 2000')
    await mesh.time.run(5000)
    const from = mesh.time.now()
    const { taskId } = await mesh.scene.finish(mesh.submit('a', 'sleep 100', { cores: 8 }))
    expect((mesh.scene.spans(taskId)[0]?.from ?? 0) - from).toBeLessThan(2 * 2000 + 500)
    await mesh.time.run(1500)
    expect(mesh.spansAt('w').filter(({ to }) => to === undefined)).toHaveLength(8)
    expect(sweep.isEnded).toBe(false)
  })

  it('a sweep uses the cores beside a long task, although a large task waits for all of them', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 8 } })
    const long = mesh.submit('b', 'forever', { cores: 1 }, { on: 'w' })
    await mesh.scene.untilState(long, 'running')
    const large = mesh.submit('b', 'sleep 10', { cores: 8 })
    await mesh.time.run(3000)
    const from = mesh.time.now()
    await mesh.scene.finish(mesh.sweep('a', 70, 'sleep 1000'))
    expect(mesh.time.now() - from).toBeLessThan(11_000)
    expect(large.task.record).toMatchObject({ state: 'queued', reason: 'cores_taken' })
    long.cancel()
    expect(await mesh.scene.finish(large)).toMatchObject({ state: 'completed' })
  })

  it('a later sweep gets about half of the cores', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 8 } })
    mesh.sweep('a', 1000, 'sleep 1000')
    await mesh.time.run(3000)
    const from = mesh.time.now()
    await mesh.scene.finish(mesh.sweep('b', 60, 'sleep 1000'))
    expect(mesh.time.now() - from).toBeLessThan(25_000)
  })

  it('a task with a higher priority is first in the line, whoever submitted it', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 4 } })
    await mesh.scene.untilState(mesh.submit('a', 'sleep 6000', { cores: 4 }), 'running')
    const usual = mesh.submit('a', 'sleep 100', { cores: 4 })
    await mesh.time.run(2500)
    const urgent = mesh.submit('b', 'sleep 100', { cores: 4 }, { demand: { priority: 200 } })
    await mesh.scene.finish(usual)
    expect(urgent.isEnded).toBe(true)
  })

  it('the cores that were held for a submitter that has died are given out again', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 4 } })
    await mesh.scene.untilState(mesh.submit('a', 'sleep 5000', { cores: 4 }), 'running')
    mesh.submit('b', 'sleep 100', { cores: 4 })
    await mesh.time.run(3500)
    mesh.scene.mesh.stop('b')
    expect(await mesh.scene.finish(mesh.submit('a', 'sleep 1', { cores: 2 }))).toMatchObject({
      state: 'completed',
    })
  })

  it('an offer that is cancelled while it waits for cores never starts', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 4 } })
    await mesh.scene.untilState(mesh.submit('b', 'sleep 200', { cores: 4 }), 'running')
    const late = mesh.submit('a', 'sleep 1', { cores: 4 })
    await mesh.scene.untilState(late, 'offered')
    await mesh.time.run(20)
    late.cancel()
    expect(await mesh.scene.finish(late)).toMatchObject({ state: 'cancelled', starts: 0 })
    await mesh.time.run(1000)
    expect(mesh.spansAt('w')).toHaveLength(1)
  })
})

describe('a NAS and a workstation', () => {
  const start = (desk = {}) =>
    SizedMesh.start(['a', 'nas', 'desk'], {
      nas: { cores: 2, memoryMib: 4096 },
      desk: { cores: 16, memoryMib: 32_768, ...desk },
    })
  const nodeOf = async (task: ReturnType<SizedMesh['submit']>) =>
    (await mesh.scene.finish(task)).attempt?.nodeId

  it.each([
    [{ cores: 64 }, 'the task needs 64 cores, but the largest machine, desk, has 16 cores'],
    [
      { memory_mib: 102_400 },
      'the task needs 100 GiB of memory, but the largest machine, desk, has 32 GiB of memory',
    ],
  ])('%o fails at once, and names the largest machine', async (resources, text) => {
    mesh = await start()
    for (const { task } of [
      mesh.submit('a', 'sleep 1', resources),
      mesh.sweep('a', 9, 'sleep 1', resources),
    ]) {
      expect(task.record.state).toBe('failed')
      expect(task.record.error?.split('\n')[0]).toBe(text)
    }
  })

  it('plain tasks go where most cores are idle, and wait for nothing', async () => {
    mesh = await start()
    for (let at = 0; at < 20; at++) mesh.submit('a', 'forever')
    await mesh.time.run(500)
    expect([mesh.spansAt('desk').length, mesh.spansAt('nas').length]).toEqual([17, 3])
  })

  it('a plain task starts at once beside a sweep that has all cores', async () => {
    mesh = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: LIMITS.workerTasksMax + 6 } })
    mesh.sweep('a', 200, 'forever')
    await mesh.time.run(3000)
    expect(mesh.spansAt('w')).toHaveLength(LIMITS.workerTasksMax + 6)
    expect(await nodeOf(mesh.submit('a', 'sleep 1'))).toBe('w')
  })

  it.each([[{ busyCores: 16 }], [{ isOnBattery: true }]])(
    'a workstation with %o comes after the NAS',
    async (state) => {
      mesh = await start(state)
      expect(await nodeOf(mesh.submit('a', 'sleep 1'))).toBe('nas')
    },
  )

  it('a task waits for the memory that the owner uses, says so, and keeps nothing from others', async () => {
    mesh = await start({ ownersMib: 20_480 })
    const task = mesh.submit('a', 'sleep 1', { memory_mib: 24_576, cores: 16 }, { on: 'desk' })
    await mesh.time.run(3000)
    expect(verdictOn('desk', task)).toMatchObject({
      reasons: ['memory_taken'],
      conditions: [
        'the task needs 24 GiB of memory, but desk has 12 GiB of 32 GiB free, while programs without a reservation use 20 GiB',
      ],
    })
    expect(await nodeOf(mesh.submit('a', 'sleep 1', { cores: 16 }))).toBe('desk')
    Object.assign(mesh.sizes['desk'] ?? {}, { ownersMib: 1024 })
    await mesh.time.run(1500)
    expect(task.task.record.state).toBe('completed')
  })
})
