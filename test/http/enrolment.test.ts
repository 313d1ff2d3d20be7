import { describe, expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../src/base/index.ts'
import type { EnrolHandler } from '../../src/http/index.ts'
import { listening } from './support/client.ts'
import { ANSWER, ENROL_BODY } from './support/fixtures.ts'

async function start(enrol: EnrolHandler = async () => ANSWER) {
  const started = await listening({ enrol })
  const post = async (body: unknown, from = '127.0.0.1') => {
    const answer = await started.ask('/v1/populi/enrol', { method: 'POST', body, from })
    return { ...answer, json: () => JSON.parse(answer.body) }
  }
  return { ...started, post }
}

const refuse = (code: ConstructorParameters<typeof CodedError>[0]): EnrolHandler => {
  return async () => {
    throw new CodedError(code)
  }
}

describe('enrolment', () => {
  it('passes on the request with its address, and returns the answer as JSON', async () => {
    const seen: unknown[] = []
    const { post } = await start(async (request, remoteAddress) => {
      seen.push(request.nonce, request.nodeId, remoteAddress)
      return ANSWER
    })
    const answer = await post(ENROL_BODY)
    expect(answer.status).toBe(200)
    expect(answer.headers['content-type']).toBe('application/json')
    expect(answer.json()).toEqual({ version: 1, rootPublicKey: 'A'.repeat(43), sealed: 'AQID' })
    expect(seen).toEqual([new Uint8Array(Buffer.from(ENROL_BODY.nonce, 'base64url')), 'laptop', '127.0.0.1'])
  })

  it.each([
    ['no JSON', '{"version":1', 400, 'wire.malformed'],
    ['nothing', '', 400, 'wire.malformed'],
    ['a list', '[]', 400, 'wire.malformed'],
    ['null', 'null', 400, 'wire.malformed'],
    ['a prototype', '{"__proto__":{"version":1}}', 400, 'wire.malformed'],
    ['deep nesting', `${'['.repeat(8000)}`, 400, 'wire.malformed'],
    ['without a protocol number', { ...ENROL_BODY, version: 0 }, 400, 'wire.malformed'],
    ['a field too few', { ...ENROL_BODY, proof: undefined }, 400, 'wire.malformed'],
    ['a body above the limit', 'x'.repeat(LIMITS.enrolRequestBytesMax + 1), 413, 'limit.exceeded'],
  ])('a body that is %s is refused with a code and no trace', async (_, body, status, code) => {
    const { post } = await start(async () => {
      throw new Error('must not be called')
    })
    const answer = await post(body)
    expect([answer.status, answer.json().error.code]).toEqual([status, code])
    expect(Object.keys(answer.json().error)).toEqual(['code', 'message', 'hint'])
    expect(answer.body).not.toMatch(/\bat .*:\d+|node_modules|SyntaxError/)
    expect(answer.body.length).toBeLessThan(400)
  })

  it('a body of another type is refused', async () => {
    const { ask } = await start()
    for (const type of [
      'text/plain',
      'application/x-www-form-urlencoded',
      'multipart/form-data; boundary=x',
    ]) {
      const asked = { method: 'POST', headers: { 'content-type': type }, body: JSON.stringify(ENROL_BODY) }
      const answer = await ask('/v1/populi/enrol', asked)
      expect([answer.status, JSON.parse(answer.body).error.code]).toEqual([415, 'http.content_type'])
    }
  })

  it.each([
    ['enrol.invite_unknown', 404],
    ['enrol.invite_used', 410],
    ['enrol.wrong_proof', 401],
    ['authority.no_leader', 503],
  ] as const)('a refusal with %s reaches the caller with its status and hint', async (code, status) => {
    const { post } = await start(refuse(code))
    const answer = await post(ENROL_BODY)
    expect([answer.status, answer.json()]).toEqual([status, { error: new CodedError(code).toShape() }])
  })

  it('a defect is reported in the log, not to the caller', async () => {
    const { post, logger } = await start(async () => {
      throw new TypeError('inner detail')
    })
    const answer = await post(ENROL_BODY)
    expect([answer.status, answer.json().error.code]).toEqual([500, 'internal'])
    expect(answer.body).not.toContain('inner detail')
    expect(logger.lines.join()).toContain('inner detail')
  })

  it('is limited for each address, and health stays open', async () => {
    const { post, ask } = await start()
    for (let count = 0; count < LIMITS.enrolPerMinuteMax; count += 1) {
      expect((await post(ENROL_BODY)).status).toBe(200)
    }
    const limited = await post(ENROL_BODY)
    expect([limited.status, limited.json().error.code]).toEqual([429, 'enrol.rate_limited'])
    expect(Number(limited.headers['retry-after'])).toBeGreaterThan(0)
    expect((await post(ENROL_BODY, '127.0.0.10')).status).toBe(200)
    expect((await ask('/health')).status).toBe(200)
  })

  it('wrong proofs close an invite to that address for a while, and to no other', async () => {
    let right = false
    const { post, clock, logger } = await start(async () => {
      if (right) return ANSWER
      throw new CodedError('enrol.wrong_proof')
    })
    for (let count = 0; count < LIMITS.enrolWrongProofsMax; count += 1) {
      expect((await post(ENROL_BODY)).status).toBe(401)
    }
    right = true
    expect((await post(ENROL_BODY)).json().error.code).toBe('enrol.rate_limited')
    expect(logger.lines.join()).toContain('too many attempts with a wrong secret')
    expect((await post({ ...ENROL_BODY, inviteId: 'b'.repeat(26) })).status).toBe(200)
    expect((await post(ENROL_BODY, '127.0.0.10')).status).toBe(200)
    clock.bootMs += LIMITS.enrolWrongProofWindowMs - 1
    expect((await post(ENROL_BODY)).status).toBe(429)
    clock.bootMs += 1
    expect((await post(ENROL_BODY)).status).toBe(200)
  })

  it('no proof, nonce or signature gets into the log or into an error', async () => {
    let failure: unknown = new CodedError('enrol.wrong_proof')
    const { post, logger } = await start(async () => {
      throw failure
    })
    const bodies = [(await post(ENROL_BODY)).body]
    failure = new TypeError('defect')
    bodies.push((await post(ENROL_BODY)).body)
    bodies.push((await post({ ...ENROL_BODY, nodeId: 'BAD' })).body)
    bodies.push((await post({ ...ENROL_BODY, proof: `${ENROL_BODY.proof}=` })).body)
    bodies.push((await post(`${JSON.stringify(ENROL_BODY)}}`)).body)
    const told = [...logger.lines, ...bodies].join('\n')
    expect(told).toContain('enrol.wrong_proof')
    expect(told).toContain('http request')
    for (const part of ['PPPP', 'NNNN', 'KKKK']) expect(told).not.toContain(part)
  })
})
