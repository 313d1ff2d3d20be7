import { describe, expect, it, onTestFinished } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { CALLERS_BY_ROLE } from '../../src/http/caller.ts'
import { createFacade, type FacadeSecrets } from '../../src/http/index.ts'
import { metricsEndpoints } from '../../src/http/metrics-endpoints.ts'
import { Refused } from '../../src/http/reply.ts'
import { listening, TOKENS } from './support/client.ts'
import { FakeMesh } from './support/fake-mesh.ts'
import { ANSWER, LogCapture, TestClock } from './support/fixtures.ts'

const handler = {
  read: async (node: string | undefined) => {
    if (node === 'nas') throw new CodedError('net.peer_unreachable', { peer: 'nas' })
    return `of ${node ?? 'this node'}\n`
  },
  targets: () => ['desk', 'attic'],
}

const clock = new TestClock()
const metricsWith = (secrets: FacadeSecrets) => ({
  secrets,
  handler,
  signatureKeys: new Set<string>(),
  mesh: new FakeMesh(clock),
})

describe('the routes for Prometheus', () => {
  it('give the figures of this node, or of the one that is named', async () => {
    const { ask } = await listening({ metrics: metricsWith({ tokens: {} }) })
    const answer = await ask('/metrics')
    expect(answer).toMatchObject({ status: 200, body: 'of this node\n' })
    expect(answer.headers['content-type']).toBe('text/plain; version=0.0.4; charset=utf-8')
    expect((await ask('/metrics?node=attic')).body).toBe('of attic\n')
    expect((await ask('/metrics?node=')).body).toBe('of this node\n')
  })

  it('answer for a node that is away with an error, so that it counts as down', async () => {
    const { ask } = await listening({ metrics: metricsWith({ tokens: {} }) })
    const answer = await ask('/metrics?node=nas')
    expect(answer).toMatchObject({
      status: 503,
      body: expect.stringContaining('nas cannot be reached: `populi'),
    })
  })

  it('list all nodes at the address that was asked', async () => {
    const { ask, port } = await listening({ metrics: metricsWith({ tokens: {} }) })
    const { body } = await ask('/metrics/targets')
    const labels = (node: string) => ({ instance: node, __param_node: node, __scheme__: 'http' })
    expect(JSON.parse(body)).toEqual([
      { targets: [`127.0.0.1:${port}`], labels: labels('desk') },
      { targets: [`127.0.0.1:${port}`], labels: labels('attic') },
    ])
  })

  it('are there without the older contract', async () => {
    const enrol = async () => ANSWER
    const logger = new LogCapture()
    const facade = createFacade({ enrol, clock, logger, metrics: metricsWith({ tokens: {} }) })
    await facade.listen({ host: '127.0.0.1', port: 0 })
    onTestFinished(() => facade.close())
    expect(await (await fetch(`${facade.urls()[0]}/metrics`)).text()).toBe('of this node\n')
  })

  it('need the token behind a proxy', async () => {
    const { ask } = await listening({ secrets: { tokens: TOKENS }, metrics: metricsWith({ tokens: TOKENS }) })
    const headers = { 'x-forwarded-for': '100.64.0.7' }
    expect((await ask('/metrics', { headers })).status).toBe(401)
    expect((await ask('/metrics', { headers, token: 'mesh-token' })).status).toBe(200)
  })

  it('need no token on this machine, but a web page under a foreign name gets nothing', async () => {
    for (const [tokens, refused] of [[{}, 403] as const, [TOKENS, 401] as const]) {
      const { ask } = await listening({ secrets: { tokens }, metrics: metricsWith({ tokens }) })
      expect((await ask('/metrics')).status).toBe(200)
      expect((await ask('/metrics', { headers: { host: 'evil.example' } })).status).toBe(refused)
    }
  })
})

describe('another machine', () => {
  async function statusFor(token: string | undefined, tokens: FacadeSecrets['tokens']): Promise<number> {
    const [metrics] = metricsEndpoints({
      ...metricsWith({ tokens }),
      scheme: 'http',
      clock,
      logger: new LogCapture(),
    })
    const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` }
    const call = {
      caller: CALLERS_BY_ROLE.nobody,
      client: '10.0.0.7',
      remoteAddress: '10.0.0.7',
      contentType: undefined,
      headers: { host: '10.0.0.2:9847', ...authorization },
      query: new URLSearchParams(),
      body: async () => Buffer.alloc(0),
      mayBeGuest: async () => false,
    }
    try {
      return (await metrics?.answer(call))?.status ?? 0
    } catch (thrown) {
      if (thrown instanceof Refused) return thrown.reply.status
      throw thrown
    }
  }

  it.each([
    [undefined, 401],
    ['wrong', 401],
    ['submitter-token', 401],
    ['worker-token', 200],
    ['admin-token', 200],
    ['mesh-token', 200],
  ])('with the token %s gets %i', async (token, status) => {
    expect(await statusFor(token, TOKENS)).toBe(status)
  })

  it('gets nothing from a node without a token', async () => {
    expect(await statusFor(undefined, {})).toBe(401)
    expect(await statusFor('mesh-token', {})).toBe(401)
  })
})
