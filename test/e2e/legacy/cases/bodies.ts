/**
 * Checks of content type, size, JSON and shape, which come before the request itself. Needs a protected server with the
 * default body limit.
 */
import { expect, test } from 'vitest'
import type { Answer } from '../../../../bootstrap/testbeds/legacy/http-client.ts'
import { type Field, LEGACY_ROUTES } from '../../../../src/contract/index.ts'
import { BODIES, GONE, READS } from '../support/routes.ts'
import type { Site } from '../support/site.ts'

const BODY_BYTES_MAX = 524_288
const ROUTES = Object.entries(BODIES)

const NOT_JSON = /^Failed to parse the request body as JSON: ./
const NOT_FITTING = /^Failed to deserialize the JSON body into the target type: ./

const shown = ({ status, body }: Answer) => [status, body]

export function bodyCases(site: Site): void {
  contentTypeCases(site)
  syntaxCases(site)
  typeCases(site)
  extremeCases(site)
  lengthCases(site)
}

function contentTypeCases(site: Site): void {
  test.each(ROUTES)('%s requires a JSON content type from every caller', async (path, body) => {
    for (const type of ['text/json', 'text/plain', 'application/octet-stream', 'json', ''])
      for (const token of ['mesh-token', 'submitter-token', 'worker-token']) {
        const answer = await site.postText(path, JSON.stringify(body), {
          token,
          headers: { 'content-type': type },
        })
        expect(shown(answer), type).toEqual([415, 'Expected request with `Content-Type: application/json`'])
      }
  })

  test.each(['application/json; charset=utf-8', 'application/vnd.populi+json', 'Application/JSON'])(
    'JSON by the name of %s is read',
    async (type) => {
      const extras = { headers: { 'content-type': type } }
      const answer = await site.postText('/v1/populi/leave', `{"id":"${site.id('nobody')}"}`, extras)
      expect(shown(answer)).toEqual([404, ''])
    },
  )
}

/** Texts that are not valid JSON. */
const BROKEN: readonly (readonly [string, string | Uint8Array])[] = [
  ['nothing', ''],
  ['an open brace', '{'],
  ['something after the value', '{} x'],
  ['a comma too many', '{"id":"x",}'],
  ['single quotes', "{'id':'x'}"],
  ['half a character', '{"id":"\\ud800"}'],
  ['a number beyond all numbers', '{"id":1e999}'],
  ['bytes that are no UTF-8', Buffer.from([0x7b, 0x22, 0x69, 0x64, 0x22, 0x3a, 0x22, 0xff, 0x22, 0x7d])],
]

function syntaxCases(site: Site): void {
  test.each(ROUTES)('%s: a malformed body gets 400 from any caller', async (path) => {
    for (const token of ['mesh-token', 'submitter-token', 'worker-token']) {
      const answer = await site.postText(path, '{', { token })
      expect(shown(answer)).toEqual([400, expect.stringMatching(NOT_JSON)])
    }
  })

  test.each(BROKEN)('malformed: %s', async (_, body) => {
    const answer = await site.postText('/v1/populi/leave', body)
    expect(shown(answer)).toEqual([400, expect.stringMatching(NOT_JSON)])
  })
}

/** The text of `body` with a different value for one field; `undefined` leaves the field out. */
function altered(body: object, field: string, value: string | undefined): string {
  const fields = Object.entries(body).flatMap(([name, own]) => {
    const text = name === field ? value : JSON.stringify(own)
    return text === undefined ? [] : [`"${name}":${text}`]
  })
  return `{${fields.join()}}`
}

/** Values of another type than `value`, and numbers of the wrong kind. */
function misfits(value: unknown): readonly string[] {
  if (typeof value === 'string') return ['7', 'true', '["x"]', 'null']
  if (typeof value === 'boolean') return ['1', '"true"', 'null']
  if (typeof value === 'number') return ['-1', '1.0', '1e3', '"1"', 'true', '18446744073709551616', 'null']
  return ['7', '"x"', 'null']
}

/** Fields that are not required, but must not be `null`. */
const DEFAULTED: readonly (readonly [string, Record<string, unknown>])[] = [
  ['/v1/populi/a2a/deliver', { priority: null }],
  ['/v1/populi/a2a/deliver', { priority: 256 }],
  ['/v1/populi/a2a/deliver', { priority: -1 }],
  ['/v1/populi/join', { capabilities: { gpu_cuda: null } }],
  ['/v1/populi/join', { capabilities: { gpu_cuda: 1 } }],
  ['/v1/populi/join', { capabilities: { labels: { a: 'b' } } }],
  ['/v1/populi/join', { gpu_total_count: 4_294_967_296 }],
]

function typeCases(site: Site): void {
  test.each(ROUTES)('%s: a field that is missing, null or of another type is 422', async (path, body) => {
    for (const [field, value] of Object.entries(body))
      for (const misfit of [undefined, ...misfits(value)]) {
        const text = altered(body, field, misfit)
        expect(shown(await site.postText(path, text)), text).toEqual([
          422,
          expect.stringMatching(NOT_FITTING),
        ])
      }
  })

  test.each(DEFAULTED)('%s refuses %j', async (path, more) => {
    const answer = await site.post(path, { ...BODIES[path], ...more })
    expect(shown(answer)).toEqual([422, expect.stringMatching(NOT_FITTING)])
  })

  test('a duplicate key gets 422, and an unknown key is ignored', async () => {
    const twice = await site.postText('/v1/populi/leave', '{"id":"a","id":"a"}')
    expect(shown(twice)).toEqual([422, expect.stringMatching(NOT_FITTING)])
    const unknown = await site.post('/v1/populi/leave', { id: site.id('nobody'), more: { of: 'it' } })
    expect(shown(unknown)).toEqual([404, ''])
  })

  test('an optional field that is null is absent', async () => {
    const agent = site.agent()
    const body = { claimer_node_id: null, max_messages: null, before_message_id: null }
    const answer = await site.post('/v1/populi/a2a/inbox', { receiver_agent_id: agent, ...body })
    expect(shown(answer)).toEqual([200, '{"messages":[]}'])
  })
}

/** Values of the right type that no client would send. */
function extremes({ shape }: Field): readonly string[] {
  if (shape.kind === 'text')
    return [257, 5000, 100_000].flatMap((length) => [`"${'1'.repeat(length)}"`, `"${'é'.repeat(length)}"`])
  return shape.kind === 'unsigned' ? ['0', '255', String(2n ** BigInt(shape.bits) - 1n)] : []
}

function extremeCases(site: Site): void {
  const routes = Object.values(LEGACY_ROUTES).flatMap(({ path, request }) =>
    request === undefined ? [] : ([[path, request]] as const),
  )
  test.each(routes)(
    '%s: no text is so long and no number so large that the node fails',
    async (path, shape) => {
      for (const [name, field] of shape.fields)
        for (const extreme of extremes(field)) {
          const { status } = await site.postText(
            path,
            altered({ ...BODIES[path], [name]: '' }, name, extreme),
          )
          expect(status, `${name}: ${extreme.slice(0, 20)} (${extreme.length})`).toBeLessThan(500)
        }
    },
  )
}

function lengthCases(site: Site): void {
  const ofLength = (bytes: number): string => {
    const body = (payload: string) => JSON.stringify({ ...BODIES['/v1/populi/a2a/deliver'], payload })
    return body('x'.repeat(bytes - body('').length))
  }

  test('a body of exactly the limit is read, one more byte is too long from any caller', async () => {
    const fits = await site.postText('/v1/populi/a2a/deliver', ofLength(BODY_BYTES_MAX))
    expect(fits.status).toBe(200)
    for (const token of ['mesh-token', 'worker-token']) {
      const answer = await site.postText('/v1/populi/a2a/deliver', ofLength(BODY_BYTES_MAX + 1), { token })
      expect(shown(answer)).toEqual([413, 'Failed to buffer the request body: length limit exceeded'])
    }
  })
}

/** Unknown paths, and known ones with a wrong method. */
export function pathCases(site: Site): void {
  test.each([
    '/',
    '/nope',
    '/health/',
    '/v1/populi',
    '/v1/populi/nodes/',
    '/v1/mens/nodes',
    '/V1/populi/nodes',
    '/v1/populi/%zz',
  ])('%s is unknown', async (path) => {
    expect(shown(await site.get(path))).toEqual([404, ''])
    expect(shown(await site.get(path, { token: null }))).toEqual([401, 'unauthorized'])
  })

  test.each(GONE)('%s is not offered any more', async (path) => {
    expect(shown(await site.post(path, {}))).toEqual([404, ''])
  })

  test.each(Object.keys(BODIES))('%s is asked with POST only', async (path) => {
    for (const method of ['GET', 'HEAD', 'PUT', 'DELETE', 'OPTIONS', 'PATCH']) {
      const headers = { authorization: 'Bearer mesh-token' }
      const answer = await site.send({ method, path, headers })
      expect([...shown(answer), answer.headers.allow], method).toEqual([405, '', 'POST'])
    }
  })

  test.each([...READS, '/health'])('%s is read with GET and HEAD only', async (path) => {
    const headers = { authorization: 'Bearer mesh-token' }
    const head = await site.send({ method: 'HEAD', path, headers })
    expect(shown(head)).toEqual([200, ''])
    expect(head.headers['content-type']).toBe((await site.get(path)).headers['content-type'])
    for (const method of ['POST', 'PUT', 'OPTIONS']) {
      const answer = await site.send({ method, path, headers })
      expect([...shown(answer), answer.headers.allow], method).toEqual([405, '', 'GET,HEAD'])
    }
  })

  test('a query is not part of the path', async () => {
    expect((await site.get('/v1/populi/nodes?x=1')).status).toBe(200)
  })

  test('every answer has the id of its request, or a new one', async () => {
    const headers = { 'x-request-id': 'mine, all mine' }
    for (const path of ['/health', '/nope', '/v1/populi/nodes', '/v1/populi/join'])
      for (const token of [null, 'mesh-token'])
        expect((await site.get(path, { token, headers })).headers['x-request-id']).toBe('mine, all mine')
    const given = (await site.get('/health')).headers['x-request-id']
    expect(given).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/)
  })
}
