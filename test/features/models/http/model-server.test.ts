/** The answers of vLLM and LM Studio in this file are written by hand after their documented fields. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import {
  fetchServerInventory,
  ModelProxy,
  ModelServerClient,
  RequestCancellation,
} from '../../../../src/features/models/http/index.ts'
import { PlayedServer } from './played-server.ts'

let played: PlayedServer
let server: ModelServerClient
beforeEach(async () => {
  played = await PlayedServer.start('a')
  server = new ModelServerClient(played.address)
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
      new RequestCancellation(),
    )
    .then(() => 'answered', String)

it('vLLM has its models always loaded', async () => {
  played.pages = { '/v1/models': { data: [{ id: 'org/a', owned_by: 'vllm', max_model_len: 4096 }] } }
  expect(await fetchServerInventory(server)).toEqual({
    kind: 'vLLM',
    models: [{ name: 'org/a', isLoaded: true, entry: { max_model_len: 4096 } }],
  })
})

it('LM Studio tells which models are loaded', async () => {
  const models = [
    { key: 'a', size_bytes: 7, loaded_instances: [{ id: 'a' }, { id: 'a:2' }] },
    { key: 'b', loaded_instances: [], variants: ['b@q4_k_m', 'b@q8_0'], selected_variant: 'b@q4_k_m' },
  ]
  played.pages = { ...played.pages, '/api/ps': { error: 'unexpected' }, '/api/v1/models': { models } }
  const found = await fetchServerInventory(server)
  expect(found).toMatchObject({
    unloads: [{ body: { instance_id: 'a' } }, { body: { instance_id: 'a:2' } }],
    kind: 'LM Studio',
    models: [
      { name: 'a', isLoaded: true, sizeBytes: 7 },
      { name: 'a:2', isLoaded: true },
      { name: 'b', isLoaded: false },
      { name: 'b@q4_k_m', isUnlisted: true },
      { name: 'b@q8_0', isUnlisted: false },
    ],
  })
})

it('neither a web server nor a model proxy is taken for a model server', async () => {
  played.pages = { '/v1/models': '<html>' }
  expect(await fetchServerInventory(server)).toBe('stranger')
  const address = new ModelProxy({ list: async () => [], answer: async () => undefined })
  await address.follow(['127.0.0.1:0'], { origins: [], token: undefined })
  expect(
    await fetchServerInventory(new ModelServerClient(new URL(address.listeners.urls[0] ?? '').host)),
  ).toBe('stranger')
  address.listeners.close()
})

it('a busy server of an unknown kind is not asked for its list, but llama-server is', async () => {
  expect(await fetchServerInventory(server, undefined, true)).toBe('busy')
  expect(played.fetched).not.toContain('/v1/models')
  played.pages = { '/props': {}, '/v1/models': { data: [{ id: 'a', owned_by: 'llamacpp' }] } }
  expect(await fetchServerInventory(server, undefined, true)).toMatchObject({ kind: 'llama-server' })
})

it('a server with one thread has any time while its connection is open', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  played.pages = undefined
  const [arrived, patient] = [played.next(), ask()]
  const { response } = await arrived
  await vi.advanceTimersByTimeAsync(3_600_000)
  response.end('{}')
  expect([await patient, played.fetched]).toEqual(['answered', []])
})

it.each([
  ['text/event-stream', 'data: {"text":"\\"done\\":true"}\n\n', 'data: [DONE]\n\n'],
  ['text/event-stream', 'event: ping\ndata: {}\n\n', 'event: message_stop\ndata: {}\n\n'],
  ['application/x-ndjson', '{"done":false}\n', '{"done":true}\n'],
  ['application/json', '{"a":["}"', ']}'],
])('an answer of the type %s without a length is whole only with its end', async (type, beginning, end) => {
  const answer = (body: string): Promise<unknown> => {
    void played
      .next()
      .then(({ response }) => response.socket?.end(`HTTP/1.0 200 OK\r\ncontent-type: ${type}\r\n\r\n${body}`))
    return ask()
  }
  expect(await answer(beginning)).toContain('its answer broke off')
  expect(await answer(beginning + end)).toBe('answered')
})

it('a silent ollama has any time while it answers health checks, and fails when it answers none', async () => {
  server.checksHealth = true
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
