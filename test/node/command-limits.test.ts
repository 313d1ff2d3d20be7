import { expect, it } from 'vitest'
import type { LimitBlocker } from '../../src/base/index.ts'
import { checkFunctionResources } from '../../src/node/submitter/task-work.ts'
import { Scene } from '../features/schedules/scene.ts'
import { TaskScene } from './support/task-scene.ts'
import type { VirtualMesh } from './support/virtual-mesh.ts'

const demand = { resources: { max_memory_mib: 64 } }

async function restart(mesh: VirtualMesh, name: string, blockers: readonly LimitBlocker[]): Promise<void> {
  mesh.kill(name)
  mesh.facts.set(name, { limit_obstacles: blockers })
  await mesh.boot(name)
  await mesh.time.run(4000)
}

it('3 voters: a task goes only to a machine that can enforce its limits', async () => {
  const scene = await TaskScene.start()
  await restart(scene.mesh, 'b', ['cpu_not_delegated'])
  await restart(scene.mesh, 'c', ['limits_need_service'])
  const end = (options: object) => scene.finish(scene.submit(['takes', '64'], options))
  expect(await end({ demand })).toMatchObject({ state: 'completed', attempt: { nodeId: 'b' } })
  expect(await end({ demand, on: 'c' })).toMatchObject({ reason: 'limits_need_service', attempts: 0 })
  const cores = { resources: { max_cores: 2 } }
  expect(await end({ demand: cores, on: 'b' })).toMatchObject({ reason: 'cpu_not_delegated', attempts: 0 })
})

it('3 voters: a worker whose record promises too much refuses, and the task does not run at home', async () => {
  const scene = await TaskScene.start()
  for (const name of ['a', 'b', 'c']) await restart(scene.mesh, name, ['limits_need_service'])
  scene.mesh.facts.set('b', { limit_obstacles: [] })
  await scene.mesh.time.run(4000)
  const { task } = scene.submit(['takes', '1'], { demand })
  await scene.mesh.time.run(10_000)
  expect(task.record.attempts).toBeGreaterThan(0)
  expect(scene.spans(task.record.taskId)).toEqual([])
})

it('3 voters: a command above its limit fails with out_of_memory after its retries', async () => {
  const scene = await TaskScene.start()
  await restart(scene.mesh, 'b', [])
  expect(
    await scene.finish(scene.submit(['takes', '65'], { demand, attached: false, retries: 1 })),
  ).toMatchObject({
    state: 'failed',
    reason: 'out_of_memory',
    error: 'the command needed more memory than its limit of 64 MiB',
    starts: 2,
  })
})

it('2 nodes: a schedule needs a machine that enforces its limits, and its run tells the reason', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  const line = 'add job --cron @daily --zone UTC --max-memory 1GiB --max-cores 0,5 -- takes 2000'
  for (const name of ['desk', 'attic']) await restart(scene.mesh, name, ['limits_need_service'])
  expect((await scene.type('desk', line)).err).toContain('populi service install')
  await restart(scene.mesh, 'attic', [])
  await scene.type('desk', line)
  expect((await scene.type('desk', 'run -f job')).code).toBe(137)
  expect(scene.row().ended[0]?.result.reason).toBe('out_of_memory')
  expect((await scene.type('desk', 'show job')).out).toMatch(/^limits +1 GiB of memory, 0\.5 cores$/m)
})

it('a function with limits is refused', () => {
  expect(() => checkFunctionResources({ function: { name: 'f', input_json: '1' } }, demand)).toThrow(
    'only for a command',
  )
})
