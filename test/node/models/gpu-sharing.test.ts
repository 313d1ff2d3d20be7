/** One GPU and a server that plays ollama, in virtual time. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { MiB, type PeerId, silentLogger } from '../../../src/base/index.ts'
import type { DeviceProcess } from '../../../src/gpu/index.ts'
import { Cancel } from '../../../src/models/index.ts'
import type { ModelsConfig } from '../../../src/node/config/index.ts'
import { Gpus } from '../../../src/node/devices/gpus.ts'
import type { ModelsContext } from '../../../src/node/models/context.ts'
import { OwnModels } from '../../../src/node/models/own-models.ts'
import type { OfferRecord } from '../../../src/task/index.ts'
import { PlayedServer } from '../../models/played-server.ts'
import { played, ready } from '../devices/played-look.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const [DESK, LAPTOP] = ['desk', 'laptop'] as [PeerId, PeerId]
const RUNNER = { pid: 1, name: 'ollama', usedBytes: 9000 * MiB }
const BLENDER = { pid: 2, name: 'blender', usedBytes: 4000 * MiB }
const TASK = { taskId: 7, leaseId: 7, resources: { gpus: 1 } } as OfferRecord

let time: VirtualTime
let server: PlayedServer
let gpus: Gpus
let own: OwnModels
let events: string[]

beforeEach(async () => {
  time = new VirtualTime()
  server = await PlayedServer.start('a')
  events = []
  const shared = {
    ...{ clock: time, scheduler: time, logger: silentLogger, self: 'desk', ownerOf: () => 'foreign' },
    events: { record: ({ type }: { type: string }) => type.startsWith('gpu:model') && events.push(type) },
  }
  gpus = new Gpus({
    ...shared,
    meta: { get: () => undefined, put: async () => undefined },
    withheld: () => [],
    desktopMib: 1536,
  } as never)
  const context = {
    awakeDuring: (request: Promise<void>) => request,
    ...shared,
    gpus,
    config: { gpuDesktopMib: 1536 },
    transport: { self: DESK },
    refreshRecord: () => undefined,
    lookAtGpus: async () => undefined,
  }
  own = new OwnModels(
    context as unknown as ModelsContext,
    { servers: [server.address], start: [] } as unknown as ModelsConfig,
  )
})

afterEach(() => {
  own.stop()
  server.close()
})

/** Sets what the server and then the driver say. */
async function show(isLoaded: boolean, ...processes: readonly DeviceProcess[]): Promise<void> {
  const models = [{ name: 'a' }]
  server.pages = {
    ...server.pages,
    '/api/version': { version: '1' },
    '/api/tags': { models },
    '/api/ps': { models: isLoaded ? models : [] },
  }
  // The first look may have begun before the change.
  await own.look()
  await own.look()
  gpus.observe(ready([played(0, { uuid: { value: 'GPU-a' }, processes: { value: [...processes] } })]))
}

const ask = (from = LAPTOP): Promise<string> =>
  own
    .ask(
      from,
      { server: server.address, name: 'a', path: '/api/chat', body: Buffer.from('{}') },
      { head: () => undefined, data: () => undefined },
      new Cancel(),
    )
    .then(() => 'answered', String)

it('a waiting task lets an open request finish, keeps new ones away, and starts only when the driver agrees', async () => {
  await show(true, RUNNER)
  const [arrived, open] = [server.next(), ask()]
  const { response } = await arrived
  own.sharing.clear(['GPU-a'])
  expect(await ask(DESK)).toContain('the GPU is being cleared')
  expect(events).toEqual([])
  const unload = server.next()
  response.end('{}')
  expect(await open).toBe('answered')
  expect((await unload).body).toBe('{"model":"a","keep_alive":0}')
  await show(false, RUNNER)
  expect(gpus.take(TASK)).toBe('gpu_serving')
  await show(false)
  expect(gpus.take(TASK)).toBeUndefined()
  expect(await ask(DESK)).toContain('task 7 has the GPU')
})

it('models answer again when the task has stopped asking', async () => {
  await show(true, RUNNER)
  own.sharing.clear(['GPU-a'])
  await time.run(3001)
  expect(await ask()).toBe('answered')
})

it('no task takes the GPU while a model loads that the driver does not show yet', async () => {
  await show(false)
  void ask()
  expect(gpus.take(TASK)).toBe('gpu_serving')
})

it('the owner gets the GPU once, and may then use the model there', async () => {
  await show(true, RUNNER, BLENDER)
  expect(await ask()).toContain('the owner uses the GPU (2 blender)')
  expect(await ask(DESK)).toBe('answered')
  expect(events).toEqual(['gpu:model_leaves'])
  await show(false)
  expect(await ask()).toContain('the owner uses the GPU')
  await time.run(15_000)
  await show(false)
  expect(await ask()).toBe('answered')
})

it.each([
  ['a small program', [RUNNER, { ...BLENDER, usedBytes: 300 * MiB }]],
  ['the server under an unknown name', [{ ...RUNNER, name: 'python' }]],
])('%s does not count as the owner at play', async (_, processes) => {
  await show(true, ...processes)
  expect([await ask(), events]).toEqual(['answered', []])
})

it('a model that another program loads beside a task is reported once', async () => {
  await show(false)
  gpus.take(TASK)
  await show(true, RUNNER)
  await show(true, RUNNER)
  expect(events).toEqual(['gpu:model_beside_task'])
})
