import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { findBetterLeader, mayHaveBetterLeader, type VoterPaths } from '../../src/authority/index.ts'
import type { PeerId } from '../../src/base/index.ts'

const paths = (roundTripsMs: number[], direct = 2, missed = 0): VoterPaths => ({
  roundTripsMs,
  reach: { direct, missed },
})
const choose = (leader: VoterPaths, others: Record<string, VoterPaths>, voters = 3) =>
  findBetterLeader(leader, new Map(Object.entries(others) as [PeerId, VoterPaths][]), voters)

test('a leader asks only if it lacks a path, or the farthest of its nearest majority is far', () => {
  expect(mayHaveBetterLeader(paths([]), 1)).toBe(false)
  expect(mayHaveBetterLeader(paths([80, 0.4]), 3)).toBe(false)
  expect(mayHaveBetterLeader(paths([80, 0.4, 12, 90]), 5)).toBe(false)
  expect(mayHaveBetterLeader(paths([80, 0.4, 20, 90]), 5)).toBe(true)
  expect(mayHaveBetterLeader(paths([0.4, 0.4], 2, 1), 3)).toBe(true)
})

test('3 voters, the leader 80 ms away from both others: one of the two should lead', () => {
  const others = { desk: paths([0.5, 80]), nas: paths([0.4, 81]) }
  expect(choose(paths([80, 81]), others)).toBe('nas')
  expect(choose(paths([0.4, 80]), others)).toBeUndefined()
})

test('a gain that is small or less than half causes no change, and neither does a voter that did not answer', () => {
  expect(choose(paths([21]), { nas: paths([0.4]) })).toBe('nas')
  expect(choose(paths([20]), { nas: paths([0.4]) })).toBeUndefined()
  expect(choose(paths([200]), { nas: paths([101]) })).toBeUndefined()
  expect(choose(paths([20]), { nas: paths([0]) })).toBe('nas')
  expect(choose(paths([200]), {})).toBeUndefined()
  expect(choose(paths([200]), { nas: paths([]) })).toBeUndefined()
})

test('a far voter that reaches more machines leads, and keeps the office', () => {
  const [desk, hub] = [paths([0.4, 80], 2, 1), paths([80, 80], 3)]
  expect(choose(desk, { hub })).toBe('hub')
  expect(choose(hub, { desk })).toBeUndefined()
})

test('in a large mesh, a voter that has not tried to reach a machine is no better than the leader', () => {
  expect(choose(paths([1, 1], 98, 1), { nas: paths([1, 1], 16) })).toBeUndefined()
  expect(choose(paths([80, 80], 99), { nas: paths([1, 80], 16) })).toBe('nas')
})

test('for any paths and round trips: leadership moves at most once, and never to a voter that reaches fewer', () => {
  const links = fc.array(fc.option(fc.integer({ min: 0, max: 300 })), { minLength: 21, maxLength: 21 })
  const machines = [0, 1, 2, 3, 4, 5, 6]
  // The linter takes this for a promise.
  void fc.assert(
    fc.property(fc.constantFrom(3, 5), links, (size, trips) => {
      const between = (a: number, b: number) =>
        trips[(Math.max(a, b) * (Math.max(a, b) - 1)) / 2 + Math.min(a, b)]
      const list = (self: number, peers: number[]) =>
        peers.flatMap((at) => (at === self ? [] : (between(self, at) ?? [])))
      const voters = machines.slice(0, size)
      const direct = (self: number) => list(self, machines).length
      const from = (self: number) => paths(list(self, voters), direct(self), 6 - direct(self))
      const next = (leader: number) => {
        const others = voters.filter((at) => at !== leader).map((at) => [at, from(at)])
        return choose(from(leader), Object.fromEntries(others), size)
      }
      for (const leader of voters) {
        const heir = next(leader)
        expect(direct(Number(heir ?? leader))).toBe(Math.max(...voters.map(direct)))
        if (heir !== undefined) expect(next(Number(heir))).toBeUndefined()
      }
    }),
  )
})
