import { expect, it } from 'vitest'
import { roundAdvertisedFreeBytes } from '../../../../src/features/files/node/kept-files-manager.ts'

it('rounds down to two digits', () => {
  expect([6_098_765_432, 99, 1234, 7, 0].map((bytes) => roundAdvertisedFreeBytes(bytes, undefined))).toEqual([
    6_000_000_000, 99, 1200, 7, 0,
  ])
})

it('keeps the last value while the room changes little', () => {
  const last = 6_000_000_000
  expect(roundAdvertisedFreeBytes(last - 20_000_000, last)).toBe(last)
  expect(roundAdvertisedFreeBytes(last + 120_000_000, last)).toBe(last)
  expect(roundAdvertisedFreeBytes(last - 30_000_000, last)).toBe(5_900_000_000)
  expect(roundAdvertisedFreeBytes(last + 130_000_000, last)).toBe(6_100_000_000)
})
