/** The choice of helpers and the turns in memory, in virtual time. */
import { expect, it } from 'vitest'
import { RequestCancellation } from '../../../../src/features/models/http/index.ts'
import type { ModelsContext } from '../../../../src/features/models/node/context.ts'
import { placeHelpers } from '../../../../src/features/models/node/started/helper-choice.ts'
import { ServerMemoryQueue } from '../../../../src/features/models/node/started/memory-turns.ts'
import { ServerRun } from '../../../../src/features/models/node/started/run.ts'
import { expandHomeInCommand } from '../../../../src/features/models/start-table.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'

const HELPERS = { command: ['rpc', '$PORT'], gpus: 1, minVramMib: undefined, machines: 1, on: undefined }
const FREE = { score: { load: 0, link: 0, fit: 0, owner: 0 } }

const meshOf = (nodes: Record<string, object>) =>
  ({
    self: 'desk',
    nodes: () =>
      Object.entries(nodes).map(([nodeId, more]) => ({
        nodeId,
        peer: nodeId,
        machine: {},
        surface: 'lan',
        ...more,
      })),
    versionAt: () => 1,
    rpc: { request: async () => ({ port: 5 }) },
    starts: {
      plan: async () => ({ nodes: Object.entries(nodes).map(([node, more]) => ({ node, ...more })) }),
    },
  }) as unknown as ModelsContext

it('3 nodes: after a helper has failed on one machine, the other one is tried, and only once', async () => {
  const [mesh, failed] = [meshOf({ attic: FREE, nas: FREE }), new Set<string>()]
  const tries = []
  for (let at = 0; at < 3; at++) {
    const [place] = await placeHelpers(mesh, 'big', HELPERS, failed)
    tries.push([place?.node.nodeId, place?.avoid()])
  }
  expect(tries).toEqual([
    ['attic', true],
    ['nas', false],
    ['attic', false],
  ])
})

it('3 nodes: a free GPU comes before one with a model, and a distant machine is used only by name', async () => {
  const serving = { reasons: ['gpu_leased', 'gpu_serving'] }
  const chosen = async (nodes: Record<string, object>, more = {}) =>
    (await placeHelpers(meshOf(nodes), 'big', { ...HELPERS, ...more }, new Set()))[0]?.node.nodeId
  const far = { ...FREE, surface: 'overlay' }
  expect(await chosen({ attic: serving, nas: FREE })).toBe('nas')
  expect(await chosen({ attic: serving, far })).toBe('attic')
  expect(await chosen({ far }, { on: ['far'] })).toBe('far')
  await expect(chosen({ far })).rejects.toThrow('`helpers.on` must name far')
  await expect(chosen({ attic: { reasons: ['gpu_missing'] } })).rejects.toThrow('`helpers.gpus = 0`')
})

it('a server that is in use keeps the memory for as long as its start has taken', async () => {
  const time = new VirtualTime()
  const turns = new ServerMemoryQueue(() => ({ totalMib: 100, freeMib: 100 }))
  const [first, second] = ['a', 'b'].map(
    (name) => new ServerRun({ scheduler: time } as never, name, () => undefined),
  ) as [ServerRun, ServerRun]
  first.requests.add(new RequestCancellation())
  await turns.take({ run: first, mib: 60 })
  first.enter('starting')
  void turns.take({ run: second, mib: 60 })
  await time.run(30_000)
  expect(second.detail).toBe('for the memory of a, which is starting')
  first.enter('ready')
  await time.run(29_000)
  expect(first.isLeaving).toBe(false)
  await time.run(2000)
  expect([first.isLeaving, first.signal.aborted]).toEqual([true, false])
})

it('a command may name the home folder as a shell does', () => {
  expect(expandHomeInCommand(['~/bin/x', '--model=~/a', 'b~/c'], '/h/$1')).toEqual([
    '/h/$1/bin/x',
    '--model=/h/$1/a',
    'b~/c',
  ])
})
