import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { CodedError, LIMITS } from '../../../../src/base/index.ts'
import { authorizeProxyRequest } from '../../../../src/features/models/http/callers.ts'
import {
  findFreeLoopbackPort,
  ModelProxy,
  type ModelService,
  normalizeModelName,
  parseModelRequest,
  replaceModelInBody,
} from '../../../../src/features/models/http/index.ts'

let answer: ModelService['answer']
const RULES = { origins: ['app://notes', 'vscode-webview://*', 'http://127.0.0.1:*'], token: undefined }
const MODELS = [
  { name: 'a:latest', node: 'desk', ollamaVersion: '0.24.0', entry: { size: 5 } },
  { name: 'A', node: 'laptop', ollamaVersion: '0.9.1' },
  { name: 'org/b', node: 'desk' },
]
const service: ModelService = {
  answer: (...asked) => answer(...asked),
  list: async (model) =>
    MODELS.filter(
      ({ name }) => model === undefined || normalizeModelName(name) === normalizeModelName(model),
    ),
}
const address = new ModelProxy(service)
beforeAll(() => address.follow(['127.0.0.1:0'], RULES))
afterAll(() => address.listeners.close())

const CHAT = '/v1/chat/completions'
const BODY = '{"model":"a"}'
const lost = new CodedError('models.machine_lost', { node: 'desk' })

async function ask(path: string, body?: string | Buffer, headers = {}, base = address.listeners.urls[0]) {
  const asked = request(`${base}${path}`, {
    method: body === undefined ? 'GET' : 'POST',
    headers,
  }).end(body)
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  return { status: response.statusCode, headers: response.headers, text: await text(response) }
}

it.each([
  { origin: 'https://site.example' },
  { origin: 'null' },
  { origin: 'http://localhost:3000' },
  { 'sec-fetch-site': 'cross-site' },
  { host: 'site.example:9849' },
  { host: '127.0.0.1.site.example' },
])('a request with %j, as a website causes it, gets neither a model nor the list', async (headers) => {
  answer = async (_, reply) => reply.json(200, {})
  expect([
    (await ask(CHAT, BODY, headers)).status,
    (await ask('/api/tags', undefined, headers)).status,
  ]).toEqual([403, 403])
})

it('an origin of the settings may read the answer', async () => {
  expect(await ask('/v1/models', undefined, { origin: 'app://notes' })).toMatchObject({
    status: 200,
    headers: { 'access-control-allow-origin': 'app://notes' },
  })
})

it.each([
  { host: 'host.docker.internal:9849' },
  { origin: 'vscode-webview://1abc' },
  { origin: 'http://127.0.0.1:5173' },
])('a request with %j is answered', async (headers) =>
  expect((await ask('/v1/models', undefined, headers)).status).toBe(200),
)

it.each([
  [false, { host: 'desk.lan' }],
  [true, { host: 'localhost', 'x-forwarded-for': '100.64.0.2' }],
  [true, { host: '100.64.0.1:9849' }],
])('a request from another machine needs the token (on loopback: %s, %j)', (isOnLoopback, headers) => {
  const check = (more: object) => () =>
    authorizeProxyRequest('POST', { ...headers, ...more }, { origins: [], token: 'right' }, isOnLoopback)
  expect(check({})).toThrow('no valid token')
  expect(check({ authorization: 'Bearer wrong' })).toThrow('no valid token')
  check({ authorization: 'Bearer right' })()
})

it('addresses change under an open request, and loopback needs no token beside a wildcard with its port', async () => {
  const other = new ModelProxy(service)
  onTestFinished(() => other.listeners.close())
  const port = await findFreeLoopbackPort()
  const [loopback, all] = [`127.0.0.1:${port}`, `0.0.0.0:${port}`]
  await other.follow([loopback, all], RULES)
  expect(other.listeners.failures).toMatchObject([
    { message: expect.stringContaining('POPULI_MODELS_TOKEN') },
  ])
  const [arrived, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  answer = async (_, reply) => {
    arrived.resolve()
    await gate.promise
    reply.json(200, {})
  }
  const open = ask(CHAT, BODY, {}, `http://${loopback}`)
  await arrived.promise
  await other.follow([loopback, all], { origins: [], token: 'right' })
  gate.resolve()
  expect([(await open).status, other.listeners.failures]).toEqual([200, []])
  expect((await ask('/v1/models', undefined, {}, `http://${loopback}`)).status).toBe(200)
  await other.follow([all], { origins: [], token: 'right' })
  expect(
    (await ask('/v1/models', undefined, { connection: 'close' }, `http://127.0.0.2:${port}`)).status,
  ).toBe(401)
})

it.each([
  ['zstd', zstdCompressSync],
  ['gzip', gzipSync],
])('a body in %s is read, up to the limit for bodies', async (encoding, compress) => {
  answer = async ({ body }, reply) => reply.json(200, JSON.parse(String(body)))
  const headers = { 'content-encoding': encoding }
  expect((await ask(CHAT, compress(BODY), headers)).text).toBe(`${BODY}\n`)
  expect((await ask(CHAT, compress(Buffer.alloc(2 * LIMITS.modelBodyBytesMax)), headers)).status).toBe(413)
  expect((await ask(CHAT, BODY, headers)).text).toContain(`not valid ${encoding}`)
})

it('a deep body is refused, and a wide one is never parsed as a whole', async () => {
  const deep = await ask(CHAT, `{"model":"a","x":${'['.repeat(20_000)}${']'.repeat(20_000)}}`)
  expect(deep).toMatchObject({ status: 413, text: expect.stringContaining('nesting of the body') })
  const parse = vi.spyOn(JSON, 'parse')
  onTestFinished(() => parse.mockRestore())
  const wide = await parseModelRequest(
    CHAT,
    Buffer.from(`{"messages":[${'{},'.repeat(1_000_000)}{}],"model":"a"}`),
  )
  expect(String(replaceModelInBody(wide, 'b')).slice(-12)).toBe('"model":"b"}')
  expect(Math.max(...parse.mock.calls.map(([text]) => text.length))).toBeLessThan(100)
})

it('whatever else a body has, its model is found and replaced as JSON.parse reads it', async () => {
  await fc.assert(
    fc.property(
      fc.dictionary(fc.string(), fc.jsonValue()),
      fc.string({ minLength: 1 }),
      fc.nat(2),
      async (rest, model, indent) => {
        const text = JSON.stringify({ ...rest, model, z: rest }, null, indent)
        const question = await parseModelRequest(CHAT, Buffer.from(text))
        expect(question.model).toBe(model)
        expect(JSON.parse(String(replaceModelInBody(question, 'b"')))).toEqual({
          ...JSON.parse(text),
          model: 'b"',
        })
      },
    ),
  )
})

it('both turns of a conversation at /v1/responses are recognised', async () => {
  const turn = async (input: unknown) =>
    (await parseModelRequest('/v1/responses', Buffer.from(JSON.stringify({ model: 'a', input }))))
      .conversation
  const second = [
    { role: 'user', content: [{ text: 'hi' }] },
    { role: 'assistant', content: 'ho' },
  ]
  expect(await turn(second)).toBe(await turn('hi'))
  expect(await turn('hello')).not.toBe(await turn('hi'))
})

it("lists have each model once, and ollama's has the fields that its clients demand", async () => {
  const json = async (path: string): Promise<unknown> => JSON.parse((await ask(path)).text)
  expect(await json('//v1/models/?x=1')).toMatchObject({ data: [{ id: 'a:latest' }, { id: 'org/b' }] })
  expect(await json('/v1/models/org%2Fb')).toMatchObject({ id: 'org/b' })
  expect(await json('/api/tags')).toEqual({
    models: [
      { name: 'a:latest', model: 'a:latest', size: 5 },
      {
        name: 'org/b:latest',
        model: 'org/b:latest',
        size: 0,
        modified_at: expect.any(String),
        digest: expect.stringMatching(/^\w{64}$/),
        details: expect.objectContaining({ family: '' }),
      },
    ],
  })
  expect(await json('/api/version')).toEqual({ version: '0.9.1' })
})

it.each([
  [CHAT, '{my secret', 400, '10 bytes that are not JSON'],
  [CHAT, 'null', 400, 'invalid model'],
  [CHAT, '{"model":[1]}', 400, 'invalid model'],
  ['/api/pull', '{"model":"tyop"}', 404, 'offers the model \\"tyop\\"; the models are: a:latest'],
  ['/stop', BODY, 404, 'does not answer POST /stop'],
  ['/props', BODY, 404, 'does not answer POST /props'],
  ['/api/pull', '{"model":"library/a"}', 404, '{"error":"the model proxy does not answer POST /api/pull'],
])('%s with %s is refused', async (path, body, status, says) => {
  expect(await ask(path, body)).toMatchObject({ status, text: expect.stringContaining(says) })
})

it('a body or a request above its limit is refused, and takes no room afterwards', async () => {
  expect((await ask(CHAT, ' '.repeat(LIMITS.modelBodyBytesMax + 1))).status).toBe(413)
  const gate = Promise.withResolvers<void>()
  answer = (_, reply) => gate.promise.then(() => reply.json(200, {}))
  const all = Array.from({ length: LIMITS.modelRequestsMax + 1 }, () => ask(CHAT, BODY))
  expect((await Promise.race(all)).status).toBe(429)
  gate.resolve()
  expect((await Promise.all(all)).filter(({ status }) => status === 200)).toHaveLength(
    LIMITS.modelRequestsMax,
  )
})

it.each([
  [CHAT, 'text/event-stream', 'data: {"é":1}\n\n', /^data: \{.*"error":\{"message":"desk was lost.*\}\n\n$/],
  [CHAT, 'text/event-stream', 'event: a\r\ndata: 1\r\n\r\n', /^data: \{.*desk was lost.*\}\n\n$/],
  ['/api/chat', 'application/x-ndjson', '{"a":1}\n', /^\{"error":"desk was lost.*\}\n$/],
])(
  '%s, %s: wherever a stream of %j breaks, the client gets whole parts and then an error',
  async (path, type, part, error) => {
    const bytes = Buffer.from(part.repeat(3))
    await fc.assert(
      fc.property(fc.nat(bytes.length), fc.integer({ min: 1, max: 25 }), async (cut, step) => {
        answer = async (_, reply) => {
          const sink = reply.from('desk')
          sink.head(200, type)
          for (let at = 0; at < cut; at += step) void sink.data(bytes.subarray(at, Math.min(cut, at + step)))
          throw lost
        }
        const whole = part.repeat(Math.floor(cut / Buffer.byteLength(part)))
        const got = await ask(path, BODY)
        expect([got.status, got.text.slice(0, whole.length)]).toEqual([whole === '' ? 502 : 200, whole])
        if (whole !== '') expect(got.text.slice(whole.length)).toMatch(error)
      }),
    )
  },
)

it.each([
  ['too\nlong', /^: waiting for the model\n\ndata: .*answered 400: too\\nlong.*\n\n$/],
  [
    '{"error":\n{"code":"context_length_exceeded"}}',
    /\n\ndata: \{"error":\{"code":"context_length_exceeded"\}\}\n\n$/,
  ],
])(
  'after a comment for a waiting client, the error %j of a server becomes an event',
  async (error, event) => {
    answer = async (_, reply) => {
      reply.keepWaiting()
      const sink = reply.from('desk')
      sink.head(400, 'application/json')
      void sink.data(Buffer.from(error))
      reply.finish()
    }
    expect((await ask(CHAT, BODY)).text).toMatch(event)
  },
)

it('a body from a Windows file gets another name for its model and keeps a seed of 64 bits', async () => {
  const question = await parseModelRequest(
    CHAT,
    Buffer.from('\ufeff{"model":"a",\r\n"seed":9223372036854775807,"t":1.0}'),
  )
  expect(String(replaceModelInBody(question, 'b'))).toBe(
    '{"model":"b",\r\n"seed":9223372036854775807,"t":1.0}',
  )
})

it('a proxy that is switched off tells an open request why', async () => {
  const proxy = new ModelProxy(service)
  await proxy.follow(['127.0.0.1:0'], RULES)
  answer = (_, __, cancel) => cancel.race(new Promise(() => proxy.close(new CodedError('models.off'))))
  expect(await ask(CHAT, BODY, {}, proxy.listeners.urls[0])).toMatchObject({
    status: 503,
    text: expect.stringContaining('models.off'),
  })
})
