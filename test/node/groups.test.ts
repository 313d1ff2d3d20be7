import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LIMITS, present } from '../../src/base/index.ts'
import { listGroupRanks } from '../../src/task/index.ts'
import { GroupScene } from './support/group-scene.ts'
import { printed } from './support/task-scene.ts'
import { peerOf, type VirtualMesh } from './support/virtual-mesh.ts'

const SHORT = ['sleep 200', 'sleep 200']
const ENDLESS = ['forever', 'forever']

let scene: GroupScene
let mesh: VirtualMesh

beforeEach(async () => {
  scene = await GroupScene.start()
  mesh = scene.mesh
})

afterEach(() => scene.judge())

describe('3 machines: a task on two of them', () => {
  it('has its ranks in the order of the names, and one meeting place at rank 0', async () => {
    const group = scene.submit(['lines 1 100', 'lines 2 70'], { on: 'c,b' })
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', starts: 2, finalResults: 1 })
    const common = { PET_NNODES: '2', PET_MASTER_ADDR: '10.0.0.2', PET_MASTER_PORT: '29500' }
    expect(Object.fromEntries(scene.starts.map(({ at, env }) => [at, env]))).toMatchObject({
      c: { ...common, PET_NODE_RANK: '0', GLOO_SOCKET_IFNAME: 'eth2', NCCL_SOCKET_IFNAME: '=eth2' },
      b: { ...common, PET_NODE_RANK: '1', GLOO_SOCKET_IFNAME: 'eth1', NCCL_SOCKET_IFNAME: '=eth1' },
    })
    expect(await printed(group)).toBe('[b] 1\n[c] 1\n[b] 2\n')
  })

  it('uses the interface that its user names', async () => {
    await scene.finish(scene.submit(SHORT, { env: { NCCL_SOCKET_IFNAME: 'ib0' } }))
    expect(scene.starts.map(({ env }) => env['NCCL_SOCKET_IFNAME'])).toEqual(['ib0', 'ib0'])
  })

  it('goes on when one member has completed long before the other', async () => {
    const group = scene.submit(['sleep 10', 'sleep 4000'])
    expect((await scene.finish(group)).state).toBe('completed')
  })

  it('waits for the task that it comes after', async () => {
    const first = scene.submit(['sleep 2000'], { machines: undefined, demand: {} })
    const group = scene.submit(SHORT, { after: [{ taskId: first.task.taskId, anyEnd: false }] })
    await mesh.time.run(1500)
    expect(scene.startsOf(group)).toEqual([])
    expect((await scene.finish(group)).state).toBe('completed')
  })
})

describe('3 machines: before its start, a group', () => {
  it('holds nothing while one machine is busy', async () => {
    const single = await scene.running(['forever'], { machines: undefined, on: 'c' })
    const group = scene.submit(SHORT)
    await mesh.time.run(2000)
    expect([group.task.record.reason, scene.holding()]).toEqual(['gpu_leased', ['c']])
    single.cancel()
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', group: { rounds: 1 } })
  })

  it('gives everything back at one refusal, and tries again', async () => {
    const { gpus } = mesh.get('c')
    const { take } = gpus
    gpus.take = () => 'gpu_foreign_use'
    const group = scene.submit(SHORT)
    await mesh.time.until('it waits', () => group.task.record.state === 'queued')
    await scene.untilAllIsBack(500)
    expect(scene.starts).toEqual([])
    expect(mesh.get('a').events.map(({ type }) => type)).not.toContain('task:failed')
    gpus.take = take
    mesh.facts.set('c', { version: 'changed' })
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', group: { rounds: 2 } })
  })

  it('wins or loses all machines against a group of another submitter', async () => {
    const [one, other] = [scene.submit(SHORT, { on: 'b,c' }, 'b'), scene.submit(SHORT, { on: 'c,b' }, 'c')]
    const ends = [await scene.finish(one, 'b'), await scene.finish(other, 'c')]
    expect(ends.map(({ state, group }) => `${state} ${group?.rounds}`).sort()).toEqual([
      'completed 1',
      'completed 2',
    ])
  })

  it('takes turns with the other groups of its submitter without a refusal', async () => {
    for (const group of [scene.submit(SHORT), scene.submit(SHORT), scene.submit(SHORT)])
      expect(await scene.finish(group)).toMatchObject({ state: 'completed', group: { rounds: 1 } })
  })

  it('starts nothing without leases, not even on the machine of its user', async () => {
    const group = scene.submit(SHORT, { on: 'a,b', demand: {}, attached: true })
    for (const other of ['b', 'c']) mesh.silence('a', other)
    await mesh.time.run(6000)
    expect(mesh.get('a').node.worker.running).toBe(0)
    expect(group.task.record.history.at(-1)?.detail).toContain('waiting for the lease authority')
    for (const other of ['b', 'c']) mesh.restore('a', other)
    expect((await scene.finish(group)).state).toBe('completed')
  })

  it.each([
    ['a', 'too_few_machines', 'not suitable for this kind of work'],
    ['b', 'group_not_agreed', 'b does not reach c over a local network (the path is "overlay")'],
  ])('fails when %s reaches c over an overlay', async (from, reason, text) => {
    mesh.net.setPath(peerOf(from), peerOf('c'), 'overlay')
    await mesh.time.run(2000)
    const end = await scene.finish(scene.submit(SHORT))
    expect(end).toMatchObject({ state: 'failed', reason, error: expect.stringContaining(text) })
    expect(scene.starts).toEqual([])
  })

  it('fails when its machines cannot connect to each other', async () => {
    mesh.link('b', 'c', false)
    expect((await scene.finish(scene.submit(SHORT))).error).toContain('b cannot connect to c')
    expect(scene.starts).toEqual([])
  })

  it('is given back by the workers when its submitter dies, and runs after the restart', async () => {
    mesh.link('b', 'c', false)
    const group = scene.submit(SHORT)
    await mesh.time.until('both hold their GPUs', () => scene.holding().length === 2)
    mesh.kill('a')
    mesh.restore('b', 'c')
    await scene.untilAllIsBack()
    expect(scene.starts).toEqual([])
    await mesh.boot('a')
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', starts: 2 })
  })
})

describe('3 machines: a running group', () => {
  it('ends with the exit code of the member that fails', async () => {
    expect(await scene.finish(await scene.running(['forever', 'fail 500']))).toMatchObject({
      state: 'failed',
      reason: 'member_failed',
      error: 'exit code 3 on c',
      outcome: { exitCode: 3 },
    })
  })

  it.each([true, false])(
    'ends when a machine is lost, and does not begin again (attached: %s)',
    async (attached) => {
      const group = await scene.running(ENDLESS, { attached })
      mesh.kill('c')
      await mesh.time.until('b has ended', () => scene.executing().length === 0, LIMITS.groupSilenceMsMax / 3)
      expect(await scene.finish(group)).toMatchObject({ state: 'failed', error: 'c was lost' })
      expect(scene.starts).toHaveLength(2)
    },
  )

  it('ends when a member fails while the submitter is off', async () => {
    const group = await scene.running(['forever', 'fail 2000'])
    mesh.kill('a')
    await mesh.time.until('b has ended', () => scene.executing().length === 0, 4000)
    await mesh.boot('a')
    expect(await scene.finish(group)).toMatchObject({ state: 'failed', error: 'exit code 3 on c' })
  })

  it('ends when its machines lose each other, although they keep their leases', async () => {
    const group = await scene.running(ENDLESS)
    mesh.silence('b', 'c')
    expect((await scene.finish(group)).error).toContain('another machine of the task did not answer')
  })

  it('goes on when the node of a completed rank restarts before the other rank has heard of its end', async () => {
    const group = await scene.running(['sleep 1000', 'sleep 8000'])
    mesh.link('b', 'c', false)
    await mesh.time.run(1500)
    mesh.kill('b')
    await mesh.boot('b')
    mesh.restore('b', 'c')
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', starts: 2 })
  })

  it('outlives a restart of its submitter, with its output', async () => {
    const group = await scene.running(['lines 3 1000', 'sleep 6000'])
    await mesh.time.run(1500)
    mesh.kill('a')
    await mesh.time.run(1000)
    await mesh.boot('a')
    expect(await scene.finish(group)).toMatchObject({ state: 'completed', starts: 2 })
    expect(await printed(mesh.get('a').node.submitter.find(group.task.taskId))).toBe('[b] 1\n[b] 2\n[b] 3\n')
  })

  it('is cancelled as a whole', async () => {
    const group = await scene.running(ENDLESS)
    group.cancel()
    expect(await scene.finish(group)).toMatchObject({ state: 'cancelled', reason: 'cancelled_by_user' })
  })

  it('fails when one member is cancelled', async () => {
    const group = await scene.running(ENDLESS)
    mesh
      .get('a')
      .node.submitter.find(present(listGroupRanks(group.task.record)[1], 'rank 1').taskId)
      .cancel()
    expect(await scene.finish(group)).toMatchObject({
      state: 'failed',
      error: 'one of its members was cancelled',
    })
  })

  it('ends at its time limit', async () => {
    expect((await scene.finish(scene.submit(ENDLESS, { timeoutMs: 500 }))).reason).toBe('timed_out')
  })
})
