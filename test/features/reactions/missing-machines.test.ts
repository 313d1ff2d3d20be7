import { expect, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { MissingMachines } from '../../../src/features/reactions/node/missing-machines.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'
import { MINUTE } from './support.ts'

test('5 machines: after a power cut, only the one that was on, never sleeps and stays away is reported, once', async () => {
  const disk = new Map<string, Uint8Array>()
  const reported: unknown[] = []
  async function boot(statuses: Record<string, string>): Promise<void> {
    const time = new VirtualTime()
    const missing = new MissingMachines({
      meta: { get: (key) => disk.get(key), put: async (key, value) => void disk.set(key, value) },
      logger: silentLogger,
      scheduler: time,
      events: { record: ({ type, node }) => void reported.push([type, node]) },
      members: () =>
        Object.entries(statuses).map(([name, status]) => ({ peer: name, nodeId: name, status }) as never),
      isLaptop: (node) => node === 'laptop',
    })
    missing.start()
    missing.update()
    await time.run(5 * MINUTE)
  }

  await boot({ desk: 'alive', attic: 'alive', laptop: 'alive', cellar: 'left' })
  for (const _ of [1, 2]) await boot({ desk: 'unseen', attic: 'alive', laptop: 'unseen', cellar: 'unseen' })

  expect(reported).toEqual([['member:dead', 'desk']])
})
