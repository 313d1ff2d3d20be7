import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Random } from '../../src/base/index.ts'

const draws = (random: Random, count: number): number[] =>
  Array.from({ length: count }, () => random.nextUint32())

const seed = fc.integer({ min: 0, max: 0xffff_ffff })

describe('Random', () => {
  test('one seed gives one sequence, for ever: the figures are part of every recorded simulation', () => {
    // Recorded when the generator was written. A change would make every printed seed worthless.
    expect(draws(new Random(1), 4)).toMatchInlineSnapshot(`
      [
        393288148,
        2174103013,
        3814759091,
        2092745082,
      ]
    `)
    expect(draws(new Random(1), 100)).toEqual(draws(new Random(1), 100))
  })

  test('neighbouring seeds have nothing in common', async () => {
    await fc.assert(
      fc.property(seed, (value) => {
        const first = new Set(draws(new Random(value), 100))
        const shared = draws(new Random(value + 1), 100).filter((draw) => first.has(draw))
        expect(shared.length).toBeLessThanOrEqual(1)
      }),
    )
  })

  test('draws fill every sixteenth of the range evenly (chi-squared, 15 degrees of freedom)', () => {
    for (const value of [0, 1, 42, 0xffff_ffff]) {
      const random = new Random(value)
      const buckets = new Array<number>(16).fill(0)
      const count = 160_000
      for (let draw = 0; draw < count; draw++) {
        const bucket = random.nextUint32() >>> 28
        buckets[bucket] = (buckets[bucket] ?? 0) + 1
      }
      const expected = count / 16
      const chiSquared = buckets.reduce((sum, got) => sum + (got - expected) ** 2 / expected, 0)
      // One seed in 10,000 exceeds 44.3. The seeds are fixed, so the result never changes.
      expect(chiSquared).toBeLessThan(44.3)
    }
  })

  test('every single bit is set in about half of the draws', () => {
    const all = draws(new Random(7), 20_000)
    for (let bit = 0; bit < 32; bit++) {
      const set = all.filter((draw) => ((draw >>> bit) & 1) === 1).length
      expect(set / all.length, `bit ${bit}`).toBeCloseTo(0.5, 1)
    }
  })

  test('float stays in [0, 1)', () => {
    const random = new Random(3)
    for (let draw = 0; draw < 10_000; draw++) {
      const value = random.float()
      expect(value).toBeGreaterThanOrEqual(0)
      expect(value).toBeLessThan(1)
    }
  })

  test('integer includes both ends and nothing beyond them', () => {
    const random = new Random(3)
    const seen = new Set(Array.from({ length: 1000 }, () => random.integer(-2, 3)))
    expect([...seen].sort((a, b) => a - b)).toEqual([-2, -1, 0, 1, 2, 3])
    expect(random.integer(5, 5)).toBe(5)
  })

  test('what is drawn from a fork does not shift the stream that it came from', async () => {
    await fc.assert(
      fc.property(seed, fc.nat(50), (value, drawnFromFork) => {
        const quiet = new Random(value)
        quiet.fork()
        const busy = new Random(value)
        draws(busy.fork(), drawnFromFork)
        expect(draws(busy, 20)).toEqual(draws(quiet, 20))
      }),
    )
  })

  test('two forks of one stream have nothing in common with each other or with it', () => {
    const parent = new Random(11)
    const streams = [parent.fork(), parent.fork(), parent].map((random) => draws(random, 1000))
    expect(new Set(streams.flat()).size).toBeGreaterThanOrEqual(2999)
  })
})
