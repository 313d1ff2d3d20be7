/** One GPU and a server that plays ollama, in virtual time. */

import { spawn } from 'node:child_process'
import { afterAll, afterEach, beforeEach, expect, it } from 'vitest'
import { MiB, type PeerId, silentLogger } from '../../../../src/base/index.ts'
import { RequestCancellation } from '../../../../src/features/models/http/index.ts'
import type { ModelsContext } from '../../../../src/features/models/node/context.ts'
import { LocalModelServers } from '../../../../src/features/models/node/own-models.ts'
import type { ModelsConfig } from '../../../../src/features/models/settings.ts'
import type { DeviceProcess } from '../../../../src/gpu/index.ts'
import { GpuManager } from '../../../../src/node/devices/gpu-manager.ts'
import type { OfferRecord } from '../../../../src/task/index.ts'
import { played, ready } from '../../../node/devices/fake-sample.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'
import { PlayedServer } from '../http/played-server.ts'

const [DESK, LAPTOP] = ['desk', 'laptop'] as [PeerId, PeerId]
/** This process listens for the played server, so its child belongs to the server, and its parent does not. */
const child = spawn('cat')
afterAll(() => void child.kill())
const RUNNER = { pid: child.pid ?? 0, name: 'llama-server', usedBytes: 9000 * MiB }
const BLENDER = { pid: process.ppid, name: 'blender', usedBytes: 4000 * MiB }
const TASK = { taskId: 7, leaseId: 7, resources: { gpus: 1 } } as OfferRecord

let time: VirtualTime
let server: PlayedServer
let gpus: GpuManager
let own: LocalModelServers
let events: string[]

beforeEach(async () => {
  time = new VirtualTime()
  server = await PlayedServer.start('a')
  events = []
  const shared = {
    clock: time,
    scheduler: time,
    logger: silentLogger,
    self: 'desk',
    ownerOf: () => 'foreign',
    events: { record: ({ type }: { type: string }) => type.startsWith('gpu:model') && events.push(type) },
  }
  gpus = new GpuManager({
    ...shared,
    meta: { get: () => undefined, put: async () => undefined },
    withheld: () => [],
    desktopMib: 1536,
    ignoredPrograms: [],
  } as never)
  const context = {
    awakeDuring: (request: Promise<void>) => request,
    ...shared,
    gpus,
    config: { gpuDesktopMib: 1536, gpuIgnorePrograms: [] },
    transport: { self: DESK },
    refreshRecord: () => undefined,
    pollGpus: async () => undefined,
  }
  own = new LocalModelServers(context as unknown as ModelsContext)
  own.follow({ servers: [server.address], start: [], keyFiles: {} } as unknown as ModelsConfig)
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
  // The first scan may have begun before the change.
  await own.scan()
  await own.scan()
  gpus.observe(
    ready([played(0, { uuid: { value: 'GPU-a' }, processes: { value: [...processes] } })]),
    'nvidia',
  )
}

const ask = (from = LAPTOP): Promise<string> =>
  own
    .ask(
      from,
      { server: server.address, name: 'a', path: '/api/chat', body: Buffer.from('{}') },
      { head: () => undefined, data: () => undefined },
      new RequestCancellation(),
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
  expect(await ask()).toContain(`the owner uses the GPU (${BLENDER.pid} blender)`)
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

it("a server's idle helper keeps no task away, but a program that only has the server's name does", async () => {
  await show(false, { ...RUNNER, name: 'node', usedBytes: 254 * MiB })
  expect(gpus.facts.gpus).toMatchObject([{ state: 'free' }])
  await show(false, { ...BLENDER, name: 'ollama' })
  expect(gpus.take(TASK)).toBe('gpu_foreign_use')
})

it('a server of an unknown kind is never polled by the clock, and not asked for its models while it has a client', async () => {
  await own.scan()
  const polls = (): number => server.fetched.filter((path) => path === '/v1/models').length
  const before = polls()
  await time.run(120_000)
  const [arrived, direct] = [server.next(), fetch(`http://${server.address}/x`, { method: 'POST' })]
  const { response } = await arrived
  await own.scan()
  expect([polls(), own.offers(DESK).length]).toEqual([before, 1])
  response.end()
  await direct
})

it('a model that another program loads beside a task is reported once', async () => {
  await show(false)
  gpus.take(TASK)
  await show(true, RUNNER)
  await show(true, RUNNER)
  expect(events).toEqual(['gpu:model_beside_task'])
})
