/** Authentication and roles. Needs a server with four role tokens and an HS256 secret. */
import { expect, test } from 'vitest'
import type { Answer } from '../../../../bootstrap/testbeds/legacy/http-client.ts'
import { jwt, nowSeconds, SigningKey } from '../support/credentials.ts'
import { BODIES } from '../support/routes.ts'
import type { Extras, Site } from '../support/site.ts'

const NODES = '/v1/populi/nodes'
const REFUSED = [401, 'unauthorized']

const shown = ({ status, body }: Answer) => [status, body]

export function authCases(site: Site, secret: string): void {
  headerCases(site)
  roleCases(site)
  tokenCases(site, secret)
  signatureCases(site)
}

function headerCases(site: Site): void {
  test.each([
    ['no header', undefined],
    ['a wrong token', 'Bearer wrong'],
    ['a token that goes on', 'Bearer mesh-token2'],
    ['a token that ends early', 'Bearer mesh-toke'],
    ['lower case', 'bearer mesh-token'],
    ['no token', 'Bearer '],
    ['another scheme', 'Basic bWVzaC10b2tlbg=='],
    ['the token alone', 'mesh-token'],
  ])('%s: unauthorized', async (_, authorization) => {
    const headers: Record<string, string> = authorization === undefined ? {} : { authorization }
    expect(shown(await site.get(NODES, { token: null, headers }))).toEqual(REFUSED)
  })

  test('spaces around the token are ignored', async () => {
    expect((await site.get(NODES, { token: '   mesh-token  ' })).status).toBe(200)
  })

  test('an unauthorized request gets 401 before any other error', async () => {
    for (const [method, path] of [
      ['GET', '/nope'],
      ['GET', '/v1/populi/join'],
      ['POST', '/v1/populi/join'],
      ['GET', '/health/'],
    ] as const)
      expect(shown(await site.send({ method, path, body: 'no JSON' }))).toEqual(REFUSED)
    const long = await site.postText('/v1/populi/join', 'x'.repeat(5000), { token: 'wrong' })
    expect(shown(long)).toEqual(REFUSED)
  })
}

const WORKER = ['worker', 'worker/mesh/admin token required for '] as const
const DELIVER = ['deliver', 'submitter/mesh/admin token required for '] as const
const ADMIN = ['admin', 'mesh/admin bearer required for '] as const

/** Path, group with its error text, and the description of the callers that are refused. */
const GROUPS: readonly (readonly [path: string, group: readonly [string, string], what: string])[] = [
  ['/v1/populi/nodes', WORKER, 'node list'],
  ['/v1/populi/join', WORKER, 'join'],
  ['/v1/populi/heartbeat', WORKER, 'heartbeat'],
  ['/v1/populi/leave', WORKER, 'leave'],
  ['/v1/populi/a2a/deliver', DELIVER, 'a2a/deliver'],
  ['/v1/populi/a2a/inbox', WORKER, 'a2a/inbox'],
  ['/v1/populi/a2a/ack', WORKER, 'a2a/ack'],
  ['/v1/populi/a2a/lease-renew', WORKER, 'lease renew'],
  ['/v1/populi/exec/lease/grant', WORKER, 'exec lease grant'],
  ['/v1/populi/exec/lease/renew', WORKER, 'exec lease renew'],
  ['/v1/populi/exec/lease/release', WORKER, 'exec lease release'],
  ['/v1/populi/exec/leases', ADMIN, 'exec lease list'],
  ['/v1/populi/admin/quarantine', ADMIN, 'quarantine'],
  ['/v1/populi/admin/maintenance', ADMIN, 'maintenance'],
  ['/v1/populi/admin/exec-lease/revoke', ADMIN, 'exec lease revoke'],
  ['/v1/populi/queue/stats', WORKER, 'queue stats'],
]

const MAY: Readonly<Record<string, readonly string[]>> = {
  worker: ['mesh', 'admin', 'worker'],
  deliver: ['mesh', 'admin', 'submitter'],
  admin: ['mesh', 'admin'],
}

function roleCases(site: Site): void {
  test.each(GROUPS)('%s is for its roles only', async (path, [group, sentence], what) => {
    const ask = (extras: Extras): Promise<Answer> => {
      const body = BODIES[path]
      return body === undefined ? site.get(path, extras) : site.post(path, body, extras)
    }
    for (const role of ['mesh', 'admin', 'worker', 'submitter']) {
      const answer = await ask({ token: `${role}-token` })
      const refusal = [403, `populi: ${sentence}${what}`]
      if (MAY[group]?.includes(role)) expect(shown(answer), role).not.toEqual(refusal)
      else expect(shown(answer), role).toEqual(refusal)
    }
  })

  test('the role is checked before the values of the fields', async () => {
    const message = { sender_agent_id: 'bad', receiver_agent_id: '', message_type: 't', payload: '' }
    const answer = await site.post('/v1/populi/a2a/deliver', message, { token: 'worker-token' })
    expect(answer.status).toBe(403)
  })
}

function tokenCases(site: Site, secret: string): void {
  const ask = async (token: string): Promise<unknown[]> => {
    const answer = await site.get(NODES, { token })
    return answer.status === 200 ? [200] : shown(answer)
  }

  test.each<[string, Record<string, unknown>]>([
    ['a role in any case, with spaces', { role: ' Worker ' }],
    ['one that begins later, was made later, and comes from anybody', { nbf: 9e9, iat: 9e9, iss: 'x' }],
  ])('a self-made token is valid: %s', async (_, claims) => {
    expect(await ask(jwt(secret, claims))).toEqual([200])
  })

  test('one that ended less than a minute ago is still valid, once', async () => {
    const token = jwt(secret, { exp: nowSeconds() - 20 })
    expect(await ask(token)).toEqual([200])
    // Deviation: the old server had forgotten such a token, and accepted it again.
    expect(await ask(token)).toEqual(REFUSED)
  })

  test.each<[string, Record<string, unknown>]>([
    ['no role', { role: undefined }],
    ['a role that is none', { role: 'root' }],
    ['no id', { jti: undefined }],
    ['a blank id', { jti: '  ' }],
    ['no end', { exp: undefined }],
    ['an end that is no whole number', { exp: nowSeconds() + 100.5 }],
    ['an end in a text', { exp: `${nowSeconds() + 100}` }],
    ['an end more than a minute ago', { exp: nowSeconds() - 70 }],
    ['an audience', { aud: 'populi' }],
  ])('it is invalid: %s', async (_, claims) => {
    expect(await ask(jwt(secret, claims))).toEqual(REFUSED)
  })

  test('it is invalid with another secret, another algorithm, or without a signature', async () => {
    expect(await ask(jwt('another secret'))).toEqual(REFUSED)
    for (const alg of ['none', 'HS512', 'hs256']) expect(await ask(jwt(secret, {}, { alg }))).toEqual(REFUSED)
    const [header, claims, signature] = jwt(secret).split('.')
    expect(await ask(`${header}.${claims}.`)).toEqual(REFUSED)
    expect(await ask(`${header}.${claims}`)).toEqual(REFUSED)
    expect(await ask(`${header}.${claims}.${signature}.x`)).toEqual(REFUSED)
  })

  test('a token that was used at one node is used up at all nodes, even if its role was invalid', async () => {
    const token = jwt(secret)
    expect(await ask(token)).toEqual([200])
    for (let again = 0; again < 4; again += 1) expect(await ask(token)).toEqual(REFUSED)
    const jti = site.id('jti')
    expect(await ask(jwt(secret, { jti, role: 'root' }))).toEqual(REFUSED)
    expect(await ask(jwt(secret, { jti }))).toEqual(REFUSED)
  })

  test('of many simultaneous requests with the same token one is accepted', async () => {
    const token = jwt(secret)
    const answers = await Promise.all(Array.from({ length: 12 }, () => ask(token)))
    expect(answers.filter(([status]) => status === 200)).toHaveLength(1)
  })
}

/** @param token was used before all nodes were restarted. */
export function usedTokenCase(site: Site, token: () => string): void {
  test('a token that was used before a restart is used up', async () => {
    // Deviation: the old server had forgotten it.
    expect(shown(await site.get(NODES, { token: token() }))).toEqual(REFUSED)
  })
}

function signatureCases(site: Site): void {
  const ask = async (headers: Readonly<Record<string, string>>): Promise<unknown[]> => {
    const answer = await site.get(NODES, { token: null, headers })
    return answer.status === 200 ? [200] : shown(answer)
  }

  test('a signature is refused beside a wrong token, with a missing part, or when it is too old', async () => {
    const key = new SigningKey()
    expect(await ask({ ...key.headers(NODES), authorization: 'Bearer wrong' })).toEqual(REFUSED)
    for (const name of Object.keys(key.headers(NODES))) {
      const { [name]: _, ...others } = key.headers(NODES)
      expect(await ask(others), name).toEqual(REFUSED)
    }
    for (const seconds of [-301, 301])
      expect(await ask(key.headers(NODES, nowSeconds() + seconds))).toEqual(REFUSED)
    expect(await ask(key.headers('/v1/populi/join'))).toEqual(REFUSED)
  })
}
