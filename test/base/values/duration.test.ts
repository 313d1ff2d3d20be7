import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { durationKind, formatDuration } from '../../../src/base/values/index.ts'
import { readAs } from './support.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const kind = durationKind({ maxMs: 30 * DAY })

test.each([
  ['90s', 90_000],
  ['90 s', 90_000],
  ['2min', 2 * MINUTE],
  ['15m', 15 * MINUTE],
  ['1h30m', 90 * MINUTE],
  ['1 h 30 min', 90 * MINUTE],
  ['1 hour and 30 minutes', 90 * MINUTE],
  ['1.5h', 90 * MINUTE],
  ['1,5h', 90 * MINUTE],
  ['1H', HOUR],
  ['2 days', 2 * DAY],
  ['1w', 7 * DAY],
  ['500ms', 500],
  [' 90s\u00a0', 90_000],
  ['“90s”', 90_000],
  ['９０ｓ', 90_000],
])('a duration written %j is taken', (text, ms) => {
  expect(readAs(kind, text)).toBe(ms)
})

test.each([
  ['10', 'write 10s or 10m'],
  ['1:30', '1:30 could mean hours and minutes or minutes and seconds'],
  ['1,500ms', 'write 1500 or 1.500'],
  ['5M', 'M could mean minutes or months; write min for minutes'],
  ['1m30m', 'each unit may occur once, and larger units come first'],
  ['5 mon', 'mon is not one of the units ms, s, m, h, d and w'],
  ['31d', '31 d is too long'],
  ['0', '0 ms is too short'],
  ['soon', 'a duration such as 90s or 1h30m, at most 30 d'],
  ['-5m', 'a duration such as 90s or 1h30m, at most 30 d'],
  ['', 'a duration such as 90s or 1h30m, at most 30 d'],
])('a duration written %j is refused, with what it could be or what is taken', (text, why) => {
  expect(readAs(kind, text)).toBe(`refused: ${why}`)
})

test('where the unit is known, a number alone is milliseconds', () => {
  const setting = durationKind({ minMs: 0, maxMs: HOUR, takesMs: true })
  expect(readAs(setting, '1500')).toBe(1500)
  expect(readAs(setting, '0')).toBe(0)
  expect(readAs(setting, '2m')).toBe(2 * MINUTE)
})

test('what is shown as a span is read as the same span', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 30 * DAY }), (ms) => {
      const shown = formatDuration(ms)
      const read = kind.read(shown)
      expect(formatDuration(Number(read))).toBe(shown)
      // A duration is shown in its two largest units.
      expect(ms - Number(read)).toBeGreaterThanOrEqual(0)
      expect(ms - Number(read)).toBeLessThan(HOUR)
    }),
  )
})
