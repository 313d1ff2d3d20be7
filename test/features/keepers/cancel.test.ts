/** What a laptop does and shows when it cancels a task of its keeper. */
import { expect, test } from 'vitest'
import { type NodeId, present } from '../../../src/base/index.ts'
import { MeshTaskLookup } from '../../../src/features/anywhere/node/mesh-tasks.ts'
import { KeeperTaskCallProxy } from '../../../src/features/keepers/node/task-call-proxy.ts'
import { CORE_CALLS, type TaskView } from '../../../src/node/control/index.ts'
import { peerOf } from '../../node/support/virtual-mesh.ts'
import { HandOverScene, TASK } from './hand-over-scene.ts'

const viewOf = (scene: HandOverScene): TaskView =>
  scene.at('notebook').handOvers.viewOf(present(scene.entry, 'the record'))

test('3 nodes, keeper silent: a cancel returns at once, and does not wait for the unanswered offer', async () => {
  const scene = await HandOverScene.start()
  const { mesh } = scene
  const { node, time } = mesh.get('notebook')
  void scene.add()
  await mesh.time.until('it is recorded', () => scene.entry !== undefined)
  // The round never ends, like one whose requests wait for their timeouts.
  const { handOvers } = scene.at('notebook')
  handOvers.sync = () => new Promise(() => undefined)
  mesh.kill('nas')
  await mesh.time.until('nas is missed', () => node.membership.member(peerOf('nas'))?.status !== 'alive')
  const host = { node, scheduler: time, registry: { nameOf: () => 'nas', isAdmin: () => true } }
  const proxy = new KeeperTaskCallProxy({ host, handOvers } as never)
  let error: unknown
  proxy.answer(TASK, CORE_CALLS.cancel, [TASK])?.catch((thrown: unknown) => {
    error = thrown
  })
  await mesh.time.run(100)
  expect(error).toMatchObject({ code: 'task.cancel_pending' })
  expect(viewOf(scene).waits).toMatch(/^cancel pending; /)
})

test('3 nodes, keeper off: its task is marked as the last known state', async () => {
  const scene = await HandOverScene.start()
  const { mesh } = scene
  void scene.add({ argv: ['forever'] }).then(() => scene.sync())
  await mesh.time.until('it is kept', () => scene.entry?.state === 'kept')
  mesh.kill('nas')
  await mesh.time.until('nas is missed', () => viewOf(scene).waits !== undefined)
  expect(viewOf(scene).waits).toBe('last known state: its keeper nas is out of reach')
})

test.each([
  ['drops the record of a task that its keeper no longer lists', 'alive', undefined, 0],
  ['keeps a task that has not reached its keeper', 'alive', 'waits_here', 1],
  ['keeps the record while the keeper is out of reach', 'dead', undefined, 1],
])('the search behind `queue` %s', async (_, status, needsThisNode, count) => {
  const record = { taskId: TASK, state: 'queued', source: 'note', submitter: 'nas' as NodeId, needsThisNode }
  const node = {
    rights: { refusalHere: () => undefined },
    membership: {
      members: () => [{ nodeId: 'nas', status }],
      member: () => undefined,
      isReachable: () => true,
    },
    orders: { adminState: () => ({}) },
    rpc: { request: async () => ({ tasks: [] }) },
  }
  const lookup = new MeshTaskLookup(
    { node, identity: { nodeId: 'notebook' } } as never,
    { list: () => ({ tasks: [record] }) } as never,
  )
  expect((await lookup.search({ mesh: true, states: ['queued'], limit: 9 })).tasks).toHaveLength(count)
})
