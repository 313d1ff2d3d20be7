import { expect, test } from 'vitest'
import type { ScopeId } from '../../src/base/index.ts'
import { formatGreeting, parseGreeting } from '../../src/net/greeting.ts'
import { identifyProtocolPrefix } from '../../src/net/protocols.ts'

test('the greeting has the bytes that every later version reads', () => {
  expect(identifyProtocolPrefix('abcdefghijklmnop' as ScopeId)).toBe('populi/abcdefghijklmnop')
  expect(formatGreeting('0.8.0')).toBe('populi/0.8.0 protocol/2')
})

test.each([
  ['populi', { protocol: 1 }],
  ['populi/0.8.0 protocol/2', { protocol: 2, version: '0.8.0' }],
  ['populi/1.0.0-rc.1+7 protocol/31 later/words', { protocol: 31, version: '1.0.0-rc.1+7' }],
  ['', undefined],
  ['js-libp2p/3.0.0', undefined],
  ['populi/0.8.0 protocol/2x', undefined],
  ['populi/\x1b[2J protocol/3', undefined],
  [`populi/${'9'.repeat(49)} protocol/3`, undefined],
])('the agent version %j is read as %j', (text, greeting) => {
  expect(parseGreeting(text)).toEqual(greeting)
})
