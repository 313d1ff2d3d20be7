import { expect, test } from 'vitest'
import { CodedError, LIMITS, Random } from '../../../src/base/index.ts'
import { parseRetryAfterDetails, retryAfterOf, withBackOff } from '../../../src/node/identity/http-retries.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const busy = (retryAfterMs: number): CodedError => new CodedError('authority.no_leader', { retryAfterMs })

/** Tries until `answers` has no more errors. @returns the pauses between the tries, in seconds. */
async function pausesFor(answers: readonly CodedError[], signal?: AbortSignal) {
  const time = new VirtualTime()
  const start = time.now()
  const tries: number[] = []
  const told: string[] = []
  const attempt = async (): Promise<string> => {
    tries.push(time.now() - start)
    const error = answers[tries.length - 1]
    if (error !== undefined) throw error
    return 'joined'
  }
  const onWait = ({ code }: CodedError) => void told.push(code)
  const result = withBackOff(attempt, { scheduler: time, random: new Random(7), onWait }, signal).catch(
    (thrown: CodedError) => thrown.code,
  )
  await time.run(10 * 60_000)
  const pauses = tries.slice(1).map((at, index) => (at - (tries[index] ?? 0)) / 1000)
  return { result: await result, pauses, told }
}

test('without Retry-After the pause doubles from a second, and is longer by up to a quarter', async () => {
  const { result, pauses, told } = await pausesFor(Array(5).fill(busy(0)))
  expect(result).toBe('joined')
  expect(told).toEqual(['authority.no_leader'])
  expect(pauses).toHaveLength(5)
  for (const [index, pause] of pauses.entries()) {
    expect(pause / 2 ** index).toBeGreaterThanOrEqual(1)
    expect(pause / 2 ** index).toBeLessThanOrEqual(1.25)
  }
  expect(new Set(pauses.map((pause, index) => pause / 2 ** index)).size).toBe(5)
})

test('the pause never exceeds a minute by more than the random part, and all pauses together have a limit', async () => {
  const { result, pauses } = await pausesFor(Array(50).fill(busy(0)))
  expect(result).toBe('authority.no_leader')
  expect(pauses).toHaveLength(7)
  expect(pauses[6]).toBeGreaterThanOrEqual(LIMITS.httpPauseMsMax / 1000)
  expect(pauses[6]).toBeLessThanOrEqual((1.25 * LIMITS.httpPauseMsMax) / 1000)
  expect(1000 * pauses.reduce((sum, pause) => sum + pause)).toBeLessThanOrEqual(LIMITS.httpWaitMsMax)
})

test('the client does not return before the time for which the server has asked', async () => {
  const { pauses } = await pausesFor([busy(20_000), busy(3000)])
  expect(pauses[0]).toBeGreaterThanOrEqual(20)
  expect(pauses[0]).toBeLessThanOrEqual(25)
  expect(pauses[1]).toBeGreaterThanOrEqual(3)
  expect(pauses[1]).toBeLessThanOrEqual(3.75)
})

test('a server that asks for ten minutes, and a refusal, end the request at once', async () => {
  expect(await pausesFor([busy(600_000)])).toMatchObject({ result: 'authority.no_leader', pauses: [] })
  const refused = new CodedError('enrol.invite_used')
  expect(await pausesFor([refused])).toEqual({ result: 'enrol.invite_used', pauses: [], told: [] })
})

test('a cancelled request does not wait for the end of the pause', async () => {
  const time = new VirtualTime()
  const abort = new AbortController()
  const backOff = { scheduler: time, random: new Random(7) }
  const attempt = async () => {
    throw abort.signal.aborted ? new CodedError('operation.cancelled') : busy(60_000)
  }
  const result = withBackOff(attempt, backOff, abort.signal)
  const ended = expect(result).rejects.toMatchObject({ code: 'operation.cancelled' })
  await time.run(1000)
  abort.abort()
  await ended
})

test('only status 429 and 503 promise an answer later; Retry-After has seconds or a date', () => {
  const now = Date.parse('2026-12-21T10:00:00Z')
  const asked = (status: number, header?: string) =>
    retryAfterOf(
      new CodedError(
        'enrol.rate_limited',
        parseRetryAfterDetails({ statusCode: status, headers: { 'retry-after': header } }, now),
      ),
    )
  expect(asked(429, '7')).toBe(7000)
  expect(asked(503, 'Mon, 21 Dec 2026 10:00:30 GMT')).toBe(30_000)
  expect(asked(503, 'Mon, 21 Dec 2026 09:00:00 GMT')).toBe(0)
  expect(asked(503)).toBe(0)
  expect(asked(503, 'soon')).toBe(0)
  expect(asked(409, '7')).toBeUndefined()
})
