import { expect, test, vi } from 'vitest'
import { type NodeId, type PeerId, SystemClock, silentLogger } from '../../../src/base/index.ts'
import { SigningKey } from '../../../src/node/identity/index.ts'
import { releaseNodeId } from '../../../src/node/joining/node-id-release.ts'

type Init = Parameters<typeof releaseNodeId>[3]

const member = (nodeId: string, record: object | undefined) =>
  ({ peer: nodeId, nodeId, self: nodeId === 'desk', status: 'alive', record }) as unknown as ReturnType<
    Init['members']
  >[number]

function release(members: ReturnType<Init['members']>, retired: readonly string[]) {
  const execute = vi.fn()
  const everyone = () => ['desk', 'nas', 'attic'].map((nodeId) => ({ peer: nodeId, nodeId }))
  const init = {
    registry: { everyone },
    authority: { execute },
    members: () => members,
    isRetired: (peer: PeerId) => retired.includes(peer),
    clock: new SystemClock(),
    logger: silentLogger,
  } as unknown as Init
  return { execute, done: releaseNodeId('attic' as NodeId, 'new' as PeerId, SigningKey.generate(), init) }
}

const today = { features: ['reused_node_ids'] }

test('the node id of a machine that is in service stays its own: the authority refuses the other', async () => {
  const { execute, done } = release([member('desk', today)], [])
  await done
  expect(execute).not.toHaveBeenCalled()
})

test('a node of an older version in the mesh: the node id is not free yet, and the error names that node', async () => {
  const members = [member('desk', today), member('nas', {}), member('attic', {})]
  const { execute, done } = release(members, ['attic'])
  await expect(done).rejects.toMatchObject({
    code: 'enrol.node_id_not_free_yet',
    message: expect.stringContaining('cannot reassign it: nas'),
  })
  expect(execute).not.toHaveBeenCalled()
})
