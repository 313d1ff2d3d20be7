import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { findNearerVoter, isFarFromMajority, majorityRoundTripMs } from '../../src/authority/index.ts'
import type { PeerId } from '../../src/base/index.ts'

const peer = (name: string) => name as PeerId

test('a commit takes the round trip to the farthest of the nearest majority', () => {
  expect(majorityRoundTripMs([], 1)).toBe(0)
  expect(majorityRoundTripMs([80, 0.4], 3)).toBe(0.4)
  expect(majorityRoundTripMs([80, 0.4, 12, 90], 5)).toBe(12)
  expect(majorityRoundTripMs([], 3)).toBe(Number.POSITIVE_INFINITY)
})

test('3 voters, the leader 80 ms away from both others: one of the two should lead', () => {
  const others = new Map([
    [peer('desk'), [0.5, 80]],
    [peer('nas'), [0.4, 81]],
  ])
  expect(findNearerVoter(80, others, 3)).toBe('nas')
  expect(findNearerVoter(0.4, others, 3)).toBeUndefined()
})

test('a gain that is small or less than half causes no change, and neither does a voter that did not answer', () => {
  const of = (ms: number) => new Map([[peer('nas'), [ms]]])
  expect(findNearerVoter(21, of(0.4), 3)).toBe('nas')
  expect(findNearerVoter(20, of(0.4), 3)).toBeUndefined()
  expect(findNearerVoter(200, of(101), 3)).toBeUndefined()
  expect([findNearerVoter(20, of(0), 3), isFarFromMajority(20)]).toEqual(['nas', true])
  expect(findNearerVoter(200, new Map(), 3)).toBeUndefined()
  expect(findNearerVoter(200, new Map([[peer('nas'), []]]), 3)).toBeUndefined()
})

test('for any round trips: under the new leader no voter is clearly nearer, so leadership does not swing back', async () => {
  const roundTrips = fc.array(fc.integer({ min: 0, max: 300 }), { minLength: 10, maxLength: 10 })
  await fc.assert(
    fc.property(fc.constantFrom(3, 5), roundTrips, (size, trips) => {
      const between = (a: number, b: number) => trips[Math.min(a, b) * 2 + Math.max(a, b) - 1] ?? 0
      const all = Array.from({ length: size }, (_, at) => at)
      const from = (self: number) => all.filter((at) => at !== self).map((at) => between(self, at))
      const next = (leader: number): number | undefined => {
        const others = all.filter((at) => at !== leader).map((at) => [peer(String(at)), from(at)] as const)
        const found = findNearerVoter(majorityRoundTripMs(from(leader), size), new Map(others), size)
        return found === undefined ? undefined : Number(found)
      }
      for (const leader of all) {
        const heir = next(leader)
        if (heir !== undefined) expect(next(heir)).toBeUndefined()
        if (heir !== undefined) expect(isFarFromMajority(majorityRoundTripMs(from(leader), size))).toBe(true)
      }
    }),
  )
})
