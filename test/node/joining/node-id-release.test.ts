import { expect, test, vi } from 'vitest'
import { type NodeId, type PeerId, SystemClock, silentLogger } from '../../../src/base/index.ts'
import { releaseNodeId } from '../../../src/node/joining/node-id-release.ts'

type Init = Parameters<typeof releaseNodeId>[2]

function release() {
  const execute = vi.fn()
  const everyone = () => ['desk', 'nas', 'attic'].map((nodeId) => ({ peer: nodeId, nodeId }))
  const init = {
    registry: { everyone },
    authority: { execute },
    isRetired: () => false,
    clock: new SystemClock(),
    logger: silentLogger,
  } as unknown as Init
  return { execute, done: releaseNodeId('attic' as NodeId, 'new' as PeerId, init) }
}

test('the node id of a machine that is in service stays its own: the authority refuses the other', async () => {
  const { execute, done } = release()
  await done
  expect(execute).not.toHaveBeenCalled()
})
