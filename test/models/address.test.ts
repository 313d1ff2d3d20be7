import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import fc from 'fast-check'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../src/base/index.ts'
import { checkCaller } from '../../src/models/callers.ts'
import { bodyFor, ModelAddress, type ModelService } from '../../src/models/index.ts'
import { readQuestion } from '../../src/models/question.ts'

let answer: ModelService['answer']
const address = new ModelAddress(
  {
    answer: (...asked) => answer(...asked),
    list: async () => [
      { name: 'a:latest', node: 'desk', ollamaVersion: '0.24.0', entry: { size: 5 } },
      { name: 'A', node: 'laptop', ollamaVersion: '0.9.1' },
      { name: 'org/b', node: 'desk' },
    ],
  },
  { origins: ['app://notes'], token: undefined },
)
beforeAll(() => address.listen('127.0.0.1:0'))
afterAll(() => address.close())

const CHAT = '/v1/chat/completions'
const BODY = '{"model":"a"}'
const lost = new CodedError('models.machine_lost', { node: 'desk' })

async function ask(path: string, body?: string, headers = {}) {
  const asked = request(`${address.urls[0]}${path}`, {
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

it('beyond loopback, the address and each request need the token', async () => {
  await expect(address.listen('0.0.0.0:0')).rejects.toThrow('needs the variable POPULI_MODELS_TOKEN')
  const rules = { origins: [], token: 'right' }
  for (const headers of [{}, { authorization: 'Bearer wrong' }])
    expect(() => checkCaller('POST', headers, rules)).toThrow('no valid token')
  checkCaller('POST', { host: 'desk.lan', authorization: 'Bearer right' }, rules)
})

it('lists have each model once, and those of ollama only its own', async () => {
  const json = async (path: string): Promise<unknown> => JSON.parse((await ask(path)).text)
  expect(await json('//v1/models/?x=1')).toMatchObject({ data: [{ id: 'a:latest' }, { id: 'org/b' }] })
  expect(await json('/v1/models/org%2Fb')).toMatchObject({ id: 'org/b' })
  expect(await json('/api/tags')).toEqual({ models: [{ name: 'a:latest', model: 'a:latest', size: 5 }] })
  expect(await json('/api/version')).toEqual({ version: '0.9.1' })
})

it.each([
  [CHAT, '{my secret', 400, '10 bytes that are not JSON'],
  [CHAT, 'null', 400, 'invalid model'],
  [CHAT, '{"model":[1]}', 400, 'invalid model'],
  ['/api/pull', BODY, 404, '{"error":"the address for models does not answer POST /api/pull'],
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
      fc.asyncProperty(fc.nat(bytes.length), fc.integer({ min: 1, max: 25 }), async (cut, step) => {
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

it('after a comment for a waiting client, the error of a server becomes an event', async () => {
  answer = async (_, reply) => {
    reply.keepWaiting()
    const sink = reply.from('desk')
    sink.head(400, 'application/json')
    void sink.data(Buffer.from('too\nlong'))
    reply.finish()
  }
  expect((await ask(CHAT, BODY)).text).toMatch(
    /^: waiting for the model\n\ndata: .*answered 400: too\\nlong.*\n\n$/,
  )
})

it('a body from a Windows file gets another name for its model and keeps a seed of 64 bits', () => {
  const question = readQuestion(
    CHAT,
    Buffer.from('\ufeff{"model":"a",\r\n"seed":9223372036854775807,"t":1.0}'),
  )
  expect(String(bodyFor(question, 'b'))).toBe('{"model":"b","seed":9223372036854775807,"t":1.0}')
})
