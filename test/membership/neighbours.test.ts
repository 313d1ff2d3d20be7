import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { NeighbourRings } from '../../src/membership/neighbours.ts'
import { peerHash } from '../../src/membership/peer-hash.ts'
import { numbered } from './support.ts'

const RINGS = 8
const places = (size: number) =>
  Array.from({ length: size }, (_, index) => ({ peer: numbered(index), hash: peerHash(numbered(index)) }))

function around(rings: NeighbourRings, peer: number, isOn: (other: number) => boolean): Set<number> {
  const found = new Set<number>()
  rings.around(peer, isOn, (other) => found.add(other))
  return found
}

describe('rings', () => {
  test('being next to each other is symmetric, whichever members are on the rings', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.nat(59), { minLength: 2, maxLength: 60 }), (there) => {
        const rings = new NeighbourRings(places(60), RINGS)
        const isOn = (peer: number): boolean => there.includes(peer)
        for (const peer of there)
          for (const other of around(rings, peer, isOn)) expect(around(rings, other, isOn)).toContain(peer)
      }),
      { numRuns: 30 },
    )
  })

  test('the order of the roster has no influence', () => {
    const listed = places(50)
    const turned = listed.toReversed()
    const names = (of: typeof listed, at: number): Set<string | undefined> =>
      new Set([...around(new NeighbourRings(of, RINGS), at, () => true)].map((index) => of[index]?.peer))
    for (let index = 0; index < 50; index += 1)
      expect(names(turned, 49 - index)).toEqual(names(listed, index))
  })

  test.each([
    ['all', 1],
    ['half', 2],
    ['a tenth', 10],
  ])('1000 peers of which %s are there: any two of those are connected by at most 4 hops', (_, part) => {
    const rings = new NeighbourRings(places(1000), RINGS)
    const isOn = (peer: number): boolean => peer % part === 0
    let reached = new Set([0])
    for (let hop = 0; hop < 4; hop += 1)
      reached = new Set([...reached].flatMap((peer) => [peer, ...around(rings, peer, isOn)]))
    expect(reached.size).toBe(1000 / part)
  })

  test('no peer is next to itself, and a single peer has no neighbours', () => {
    const rings = new NeighbourRings(places(40), RINGS)
    expect(around(rings, 3, (peer) => peer === 3)).toEqual(new Set())
    expect(around(rings, 3, () => true)).not.toContain(3)
  })
})
