import { expect, test, vi } from 'vitest'
import { LIMITS, type PeerId, silentLogger } from '../../../../src/base/index.ts'
import { LastCheckpoints } from '../../../../src/features/files/node/last-checkpoints.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'

test('only a stopping worker waits, for a transfer that begins after the end, and not for ever', async () => {
  const time = new VirtualTime()
  const last = new LastCheckpoints({
    scheduler: time,
    logger: silentLogger,
    transport: { isConnected: () => true },
  } as never)
  const ended = vi.fn()
  const wait = (execution: string) =>
    last.untilFetched(execution, 'laptop' as PeerId).then(() => ended(execution))
  await wait('early')
  last.isNodeStopping = true
  for (const execution of ['stale', 'fetched']) void wait(execution)
  last.onAsked('fetched')
  for (const execution of ['stale', 'fetched']) last.onReleased(execution)
  await time.run(1000)
  expect(ended.mock.calls.flat()).toEqual(['early', 'fetched'])
  await time.run(LIMITS.lastCheckpointMsMax)
  expect(ended).toHaveBeenLastCalledWith('stale')
})
