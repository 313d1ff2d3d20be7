/** The answers of vLLM and LM Studio in this file are written by hand after their documented fields. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { Cancel, inventoryOf, ModelAddress, ModelServer } from '../../src/models/index.ts'
import { PlayedServer } from './played-server.ts'

let played: PlayedServer
let server: ModelServer
beforeEach(async () => {
  played = await PlayedServer.start('a')
  server = new ModelServer(played.address)
})
afterEach(() => {
  vi.useRealTimers()
  server.close()
  played.close()
})

const ask = (): Promise<unknown> =>
  server
    .ask(
      { path: '/v1/completions', body: Buffer.from('{}') },
      { head: () => undefined, data: () => undefined },
      new Cancel(),
    )
    .then(() => 'answered', String)

it('vLLM has its models always loaded', async () => {
  played.pages = { '/v1/models': { data: [{ id: 'org/a', owned_by: 'vllm', max_model_len: 4096 }] } }
  expect(await inventoryOf(server)).toEqual({
    kind: 'vLLM',
    models: [{ name: 'org/a', isLoaded: true, entry: { max_model_len: 4096 } }],
  })
})

it('LM Studio tells which models are loaded', async () => {
  const models = [
    { key: 'a', size_bytes: 7, loaded_instances: [{ id: 'a' }, { id: 'a:2' }] },
    { key: 'b', loaded_instances: [] },
  ]
  played.pages = { ...played.pages, '/api/ps': { error: 'unexpected' }, '/api/v1/models': { models } }
  const found = await inventoryOf(server)
  expect(found?.unloads?.map(({ body }) => body)).toEqual([{ instance_id: 'a' }, { instance_id: 'a:2' }])
  expect(found).toMatchObject({
    kind: 'LM Studio',
    models: [
      { name: 'a', isLoaded: true, sizeBytes: 7 },
      { name: 'b', isLoaded: false },
    ],
  })
})

it('neither a web server nor an address for models is taken for a model server', async () => {
  played.pages = { '/v1/models': '<html>' }
  expect(await inventoryOf(server)).toBeUndefined()
  const address = new ModelAddress(
    { list: async () => [], answer: async () => undefined },
    { origins: [], token: undefined },
  )
  await address.listen('127.0.0.1:0')
  expect(await inventoryOf(new ModelServer(new URL(address.urls[0] ?? '').host))).toBeUndefined()
  address.close()
})

it('a silent server has any time while it answers health checks, and fails when it answers none', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  const checks = vi.spyOn(server, 'json')
  const [arrived, patient] = [played.next(), ask()]
  const { response } = await arrived
  for (let round = 0; round < 30; round++) {
    await vi.advanceTimersByTimeAsync(2000)
    await checks.mock.results.at(-1)?.value
  }
  response.end('{}')
  expect(await patient).toBe('answered')

  played.pages = undefined
  const [again, hanging] = [played.next(), ask()]
  await again
  await vi.advanceTimersByTimeAsync(LIMITS.modelSilenceMsMax + 2000)
  expect(await hanging).toContain('it does not answer')
})

it('a kept connection that the server closes under a request is replaced', async () => {
  await ask()
  void played.next().then(({ response }) => response.destroy())
  expect(await ask()).toBe('answered')
})
