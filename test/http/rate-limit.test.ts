import { expect, test } from 'vitest'
import { RateLimit, rateLimitKeyOf } from '../../src/http/rate-limit.ts'
import { listening } from './support/client.ts'
import { TestClock } from './support/fixtures.ts'

test('a client may burst, then has its rate, and then learns when to retry', async () => {
  const { ask, clock } = await listening({ rate: { perSecond: 0.5, burst: 3 } })
  const status = async (from = '127.0.0.1') => (await ask('/v1/populi/nodes', { from })).status
  expect([await status(), await status(), await status(), await status()]).toEqual([200, 200, 200, 429])
  const limited = await ask('/health')
  expect([limited.status, limited.headers['retry-after']]).toEqual([429, '2'])
  expect(await status('127.0.0.9')).toBe(200)
  clock.bootMs += 1999
  expect(await status()).toBe(429)
  clock.bootMs += 1
  expect([await status(), await status()]).toEqual([200, 429])
})

test('a pause fills a bucket to its burst and no further', () => {
  const clock = new TestClock()
  const limit = new RateLimit(clock, { perSecond: 100, burst: 2 }, 10)
  clock.bootMs += 3_600_000
  expect([limit.take('a'), limit.take('a'), limit.take('a')]).toEqual([0, 0, 1])
})

test('beyond the limit of clients the one that was counted longest ago is forgotten', () => {
  const limit = new RateLimit(new TestClock(), { perSecond: 1, burst: 1 }, 2)
  expect([limit.take('a'), limit.take('b'), limit.take('a'), limit.take('c')]).toEqual([0, 0, 1, 0])
  expect([limit.take('a'), limit.take('b')]).toEqual([1, 0])
})

test.each([
  ['192.168.1.9', '192.168.1.9'],
  ['::ffff:192.168.1.9', '192.168.1.9'],
  ['2001:db8:1:2::1', '2001:db8:1:2'],
  ['2001:db8:1:2:ffff:1:2:3', '2001:db8:1:2'],
  ['2001:db8::1', '2001:db8:0:0'],
  ['fe80::1%eth0', 'fe80:0:0:0'],
  ['::1', '0:0:0:0'],
])('%s counts as %s', (address, client) => {
  expect(rateLimitKeyOf(address)).toBe(client)
})
