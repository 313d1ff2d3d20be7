import { describe, expect, test } from 'vitest'
import { LEGACY_FEATURES_HEADER, LEGACY_ROUTES, type LegacyRoute } from '../../src/contract/index.ts'
import { listening, TOKENS } from './support/client.ts'

const protectedFacade = () => listening({ secrets: { tokens: TOKENS } })
const routes: readonly LegacyRoute[] = Object.values(LEGACY_ROUTES)
const NODE = { id: 'n1', capabilities: {}, version: 'x', last_seen_unix_ms: 0 }

describe('a protected façade', () => {
  test('answers the golden table of the older contract', async () => {
    const { ask, post } = await protectedFacade()
    const seen = async (answer: ReturnType<typeof ask>) => {
      const { status, body } = await answer
      return [status, body]
    }
    expect(await seen(ask('/v1/populi/nodes'))).toEqual([401, 'unauthorized'])
    expect(await seen(ask('/nope'))).toEqual([401, 'unauthorized'])
    expect(await seen(ask('/nope', { token: TOKENS.mesh }))).toEqual([404, ''])
    const wrongMethod = await ask('/v1/populi/join', { token: TOKENS.mesh })
    expect([wrongMethod.status, wrongMethod.body, wrongMethod.headers['allow']]).toEqual([405, '', 'POST'])
    expect(await seen(post('join', '{', TOKENS.submitter))).toEqual([
      400,
      expect.stringMatching(/^Failed to parse the request body as JSON: .* at line 1 column 2$/),
    ])
    expect(await seen(post('join', NODE, TOKENS.submitter))).toEqual([
      403,
      'populi: worker/mesh/admin token required for join',
    ])
    expect(await seen(post('join', {}, TOKENS.mesh))).toEqual([
      422,
      expect.stringMatching(
        /^Failed to deserialize the JSON body into the target type: missing field `id` at line 1 column \d$/,
      ),
    ])
    expect(
      await seen(
        ask('/v1/populi/leave', { method: 'POST', token: TOKENS.mesh, headers: { 'content-length': '0' } }),
      ),
    ).toEqual([415, 'Expected request with `Content-Type: application/json`'])
    expect(await seen(post('leave', { id: 'n1' }, TOKENS.mesh))).toEqual([404, ''])
  })

  test.each(routes.filter(({ group }) => group !== 'open'))(
    '$method $path lets in whom it should',
    async (route) => {
      const { ask } = await protectedFacade()
      const others = { worker: 'worker', deliver: 'submitter', admin: '', open: '' }[route.group]
      for (const [role, token] of Object.entries(TOKENS)) {
        const { status, body } = await ask(route.path, {
          method: route.method,
          token,
          ...(route.request !== undefined && { body: bodyFor(route) }),
        })
        const isLetIn = role === 'mesh' || role === 'admin' || role === others
        expect(body === route.forbidden.sentence, `${role}: ${status} ${body}`).toBe(!isLetIn)
        if (!isLetIn) expect(status).toBe(403)
      }
      expect((await ask(route.path, { method: route.method })).status).toBe(401)
    },
  )

  test('needs no credentials on its open routes', async () => {
    const { ask, post } = await protectedFacade()
    expect((await ask('/health', { headers: { authorization: 'Bearer wrong' } })).body).toBe('ok\n')
    expect((await post('bootstrap/exchange', { bootstrap_token: 'x' })).status).toBe(404)
    expect((await ask('/health/')).status).toBe(401)
    expect((await ask('/health', { method: 'DELETE' })).status).toBe(405)
  })
})

/** Any body of the right shape. */
function bodyFor({ request }: LegacyRoute): object {
  const values = { text: '7', flag: true, unsigned: 1, object: {} } as Readonly<Record<string, unknown>>
  const needed = [...(request?.fields ?? [])].filter(([, { presence }]) => presence === 'required')
  return Object.fromEntries(needed.map(([name, { shape }]) => [name, values[shape.kind]]))
}

test('every answer lists the features of the server, and carries the id of its request', async () => {
  const { ask } = await listening()
  for (const path of ['/health', '/nope', '/v1/populi/nodes']) {
    const given = await ask(path, { headers: { 'x-request-id': 'caller-7' } })
    expect([given.headers['x-request-id'], given.headers['x-populi-feature']]).toEqual([
      'caller-7',
      LEGACY_FEATURES_HEADER,
    ])
    expect((await ask(path)).headers['x-request-id']).toMatch(/^[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$/)
  }
})

test('HEAD is GET without a body, on every route that has one', async () => {
  const { ask } = await listening()
  for (const { path } of routes.filter(({ method }) => method === 'GET')) {
    const [head, get] = [await ask(path, { method: 'HEAD' }), await ask(path)]
    expect([head.status, head.body]).toEqual([200, ''])
    expect(head.headers['content-length']).toBe(get.headers['content-length'])
  }
})

test.each([
  '/',
  '/health/',
  '/Health',
  '/v1/mens/nodes',
  '/v1/populi/join/',
  '/%zz',
  '/%00',
  '//',
  '/health%2f',
])('%s is unknown: 404 and nothing else', async (path) => {
  const { ask } = await listening()
  for (const method of ['GET', 'POST', 'OPTIONS'])
    expect(await ask(path, { method })).toMatchObject({ status: 404, body: '' })
})

test('a wrong method is 405 with what is allowed, and nothing else', async () => {
  const { ask } = await listening()
  for (const method of ['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS', 'TRACE']) {
    const answer = await ask('/v1/populi/nodes?x', { method })
    expect([answer.status, answer.body, answer.headers['allow']]).toEqual([405, '', 'GET,HEAD'])
  }
})

describe('a body', () => {
  test.each([
    ['application/json; charset=utf-8', 200],
    ['Application/JSON', 200],
    ['application/vnd.populi+json', 200],
    ['text/json', 415],
    ['application/jsonp', 415],
    ['json', 415],
    ['application/json; charset', 415],
    ['application/x-www-form-urlencoded', 415],
  ])('of type %s is %i', async (type, status) => {
    const { ask } = await listening()
    const asked = { method: 'POST', body: JSON.stringify(NODE), headers: { 'content-type': type } }
    expect((await ask('/v1/populi/join', asked)).status).toBe(status)
  })

  test('is as long as the limit says and no longer, announced or not', async () => {
    const { ask } = await listening({ options: { bodyBytesMax: 2048 } })
    const body = (bytes: number): string => JSON.stringify(NODE).padEnd(bytes)
    const post = (bytes: number, headers: Record<string, string> = {}) =>
      ask('/v1/populi/join', { method: 'POST', body: body(bytes), headers })
    expect((await post(2048)).status).toBe(200)
    for (const headers of [{}, { 'transfer-encoding': 'chunked' }, { expect: '100-continue' }])
      expect(await post(2049, headers)).toMatchObject({
        status: 413,
        body: 'Failed to buffer the request body: length limit exceeded',
      })
  })

  test('must be valid UTF-8 and JSON before anything else is checked', async () => {
    const { post } = await listening()
    const refused = (bytes: Buffer) => post('leave', bytes)
    expect((await refused(Buffer.from([0x7b, 0x22, 0xff, 0x22, 0x7d]))).status).toBe(400)
    expect((await refused(Buffer.from('\ufeff{"id":"a"}'))).status).toBe(400)
    expect((await refused(Buffer.from('{"id":"\\ud800"}'))).status).toBe(400)
    expect((await refused(Buffer.alloc(0))).status).toBe(400)
  })
})
