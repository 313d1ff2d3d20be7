import { expect, test } from 'vitest'
import { done } from '../../node/support/expelling.ts'
import { TaskScene } from '../../node/support/task-scene.ts'
import type { VirtualMesh } from '../../node/support/virtual-mesh.ts'
import { Scene, THREE } from '../schedules/scene.ts'

async function freeze(mesh: VirtualMesh, name: string, on = true): Promise<void> {
  const { node, peer: subject } = mesh.get(name)
  await done(mesh, node.orders.giveToAll({ subject, field: 'freeze', on, reason: undefined }, 1000))
}

const BIG = { capabilities: { labels: ['big'] } }
const NEEDS_BIG = { demand: { resources: { labels: ['big'] } } }

test('3 voters: a frozen machine keeps its task and gets new ones only by name, until the order is lifted', async () => {
  const scene = await TaskScene.start()
  scene.mesh.facts.set('b', BIG)
  const running = await scene.running(['sleep', '8000'])
  await freeze(scene.mesh, 'b')
  expect(await scene.finish(running)).toMatchObject({ state: 'completed', starts: 1 })
  const unnamed = await scene.finish(scene.submit(['sleep', '1'], NEEDS_BIG))
  expect(unnamed).toMatchObject({ state: 'failed', error: expect.stringContaining('frozen') })
  const ranOnB = { state: 'completed', attempt: { nodeId: 'b' } }
  expect(await scene.finish(scene.submit(['sleep', '1'], { on: 'b' }))).toMatchObject(ranOnB)
  await freeze(scene.mesh, 'b', false)
  expect(await scene.finish(scene.submit(['sleep', '1'], NEEDS_BIG))).toMatchObject(ranOnB)
})

test('3 legacy machines: each is frozen without an order, and runs its own tasks', async () => {
  const scene = await TaskScene.start()
  for (const { name } of scene.mesh.nodes) scene.mesh.facts.set(name, { fleet_role: 'legacy' })
  await scene.mesh.time.run(3000)
  expect(await scene.finish(scene.submit(['sleep', '1']))).toMatchObject({
    state: 'completed',
    attempt: { nodeId: 'a' },
  })
})

test('3 voters: a frozen machine keeps its schedule until another one fits, and gets no new one', async () => {
  const scene = await Scene.start(THREE)
  const { mesh } = scene
  mesh.facts.set('attic', BIG)
  await mesh.time.run(2000)
  await scene.add('desk', '--label big -- sleep 1')
  await scene.untilResults(1)
  await freeze(mesh, 'attic')
  await scene.untilResults(2)
  expect((await scene.type('desk', 'add other --cron @daily --label big -- true')).err).toContain('frozen')
  mesh.facts.set('box', BIG)
  await scene.untilResults(3)
  mesh.kill('box')
  await mesh.time.run(20_000)
  expect(scene.starts.map(({ on }) => on)).toEqual(['attic', 'attic', 'box'])
})

test('1 workstation: it runs a schedule only by name, even its own', async () => {
  const scene = await Scene.start(['desk'])
  scene.mesh.facts.set('desk', { fleet_role: 'workstation' })
  await scene.mesh.time.run(2000)
  expect((await scene.type('desk', 'add job --cron @daily -- true')).err).toContain('is a workstation')
  await scene.add('desk', '--on desk -- sleep 1')
  await scene.untilResults(1)
  expect(scene.results()).toEqual(['completed'])
})
