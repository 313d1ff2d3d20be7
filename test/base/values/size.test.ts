import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MiB } from '../../../src/base/index.ts'
import { byteSizeKind } from '../../../src/base/values/index.ts'
import { readAs } from './support.ts'

const mebibytes = byteSizeKind({ unitBytes: MiB })

test.each([
  ['20GiB', 20_480],
  ['20 gib', 20_480],
  ['20G', 20_480],
  ['20g', 20_480],
  ['2.5GiB', 2560],
  ['2,5 GiB', 2560],
  ['800M', 800],
  ['1TiB', 1024 ** 2],
  ['20GB', 19_074],
  ['0.001GiB', 2],
])('memory written %j is %d MiB', (text, mib) => {
  expect(readAs(mebibytes, text)).toBe(mib)
})

test('24GB is what a card has that is sold as 24 GB, and 24GiB is more', () => {
  const reportedMib = 24_564
  expect(Number(readAs(mebibytes, '24GB'))).toBeLessThan(reportedMib)
  expect(Number(readAs(mebibytes, '24GiB'))).toBeGreaterThan(reportedMib)
})

test.each([
  ['20', 'write 20MiB or 20GiB'],
  ['20 bananas', 'bananas is not one of the units B, KiB, MiB, GiB, TiB, KB, MB, GB and TB'],
  ['0GiB', '0GiB is too small'],
  ['1,024MiB', 'write 1024 or 1.024'],
  ['much', 'a size such as 20GiB or 800MB'],
])('memory written %j is refused', (text, why) => {
  expect(readAs(mebibytes, text)).toBe(`refused: ${why}`)
})

test('where the unit is known, a number alone counts it', () => {
  const bytes = byteSizeKind({ min: 2048, max: 8 * MiB, unitBytes: 1, takes: 'bytes' })
  expect(readAs(bytes, '4096')).toBe(4096)
  expect(readAs(bytes, '4KiB')).toBe(4096)
  expect(readAs(bytes, '4KB')).toBe(4000)
  expect(readAs(bytes, '9MiB')).toBe('refused: 9MiB is too large')
})

test('any number of MiB is read as itself in each binary unit', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 2 ** 20 }), (mib) => {
      for (const text of [`${mib}MiB`, `${mib} m`, `${mib * 1024}KiB`, `${mib * MiB} bytes`])
        expect(readAs(mebibytes, text)).toBe(mib)
    }),
  )
})
