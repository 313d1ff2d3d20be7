import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { formatLocalTime, timeKind } from '../../../src/base/values/index.ts'
import { readAs } from './support.ts'

const HOUR = 3_600_000
const NOW = Date.UTC(2027, 0, 1, 12)
const [SUMMER_BEGINS, SUMMER_ENDS] = [Date.UTC(2027, 2, 28, 1), Date.UTC(2027, 9, 31, 1)]

/** Berlin in 2027. */
const zoneMinutesAt = (unixMs: number): number => (unixMs >= SUMMER_BEGINS && unixMs < SUMMER_ENDS ? 120 : 60)
const coming = timeKind({ now: NOW, in: 'future', zoneMinutesAt })
const gone = timeKind({ now: NOW, in: 'past', zoneMinutesAt })

function isoAs(kind: typeof coming, text: string): unknown {
  const value = readAs(kind, text)
  return typeof value === 'number' ? new Date(value).toISOString() : value
}

test.each([
  ['17:30', '2027-01-01T16:30:00.000Z'],
  ['5pm', '2027-01-01T16:00:00.000Z'],
  ['tomorrow 12:30 a.m.', '2027-01-01T23:30:00.000Z'],
  ['08:00', '2027-01-02T07:00:00.000Z'],
  ['17:30Z', '2027-01-01T17:30:00.000Z'],
  ['tomorrow 8:00', '2027-01-02T07:00:00.000Z'],
  ['2027-01-02', '2027-01-01T23:00:00.000Z'],
  ['2027-01-02 08:00', '2027-01-02T07:00:00.000Z'],
  ['2027-01-02T08:00:30', '2027-01-02T07:00:30.000Z'],
  ['2027-01-02T08:00:00.000Z', '2027-01-02T08:00:00.000Z'],
  ['2027-01-02 08:00 UTC', '2027-01-02T08:00:00.000Z'],
  ['2027-01-02 08:00+02:00', '2027-01-02T06:00:00.000Z'],
  ['2027-01-02T08:00-0530', '2027-01-02T13:30:00.000Z'],
  ['2027-01-02T24:00', '2027-01-02T23:00:00.000Z'],
  ['2027-07-01 08:00', '2027-07-01T06:00:00.000Z'],
  ['2028-02-29', '2028-02-28T23:00:00.000Z'],
])('a time to come written %j is %s', (text, iso) => {
  expect(isoAs(coming, text)).toBe(iso)
})

test.each([
  ['2027-02-30', '2027-02 has 28 days'],
  ['2027-13-01', 'there is no month 13'],
  ['24:30', '24:30 is not a time of day'],
  ['17:60', '17:60 is not a time of day'],
  ['2027-03-28 02:30', '02:30 does not exist on that day, because the clocks are changed'],
  ['2027-10-31 02:30', 'this time occurs twice on that day; write 02:30+02:00 or 02:30+01:00'],
  ['2027-01-02 08:00+25:00', 'there is no time zone +25:00'],
  ['2026-12-31 10:00', '2026-12-31 09:00 UTC was 1 d 3 h ago'],
  ['tomorrow', 'add a time, such as tomorrow 08:00'],
  ['01/02/2027', 'write 2027-01-02 or 2027-02-01'],
  ['31.12.2027', 'write 2027-12-31'],
])('a time to come written %j is refused, with why', (text, why) => {
  expect(readAs(coming, text)).toBe(`refused: ${why}`)
})

test('of a time that has passed, a time of day is the last one', () => {
  expect(isoAs(gone, '12:59')).toBe('2027-01-01T11:59:00.000Z')
  expect(isoAs(gone, '13:01')).toBe('2026-12-31T12:01:00.000Z')
  expect(readAs(gone, '2027-01-02')).toBe('refused: 2027-01-01 23:00 UTC is 11 h in the future')
})

test('every moment that is shown, and every ISO time, is read as itself; its date alone as the begin of that day', async () => {
  const any = timeKind({ now: NOW, zoneMinutesAt })
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: Date.UTC(2100, 0) }), (unixMs) => {
      const iso = new Date(unixMs).toISOString()
      expect(readAs(any, iso)).toBe(unixMs)
      expect(readAs(any, formatLocalTime(unixMs))).toBe(Math.floor(unixMs / 60_000) * 60_000)
      expect(readAs(any, iso.slice(0, 10))).toBe(
        Date.parse(iso.slice(0, 10)) - zoneMinutesAt(Date.parse(iso.slice(0, 10))) * 60_000,
      )
    }),
  )
})

test('a day whose midnight is left out begins when its clocks begin', () => {
  const begin = Date.UTC(2027, 3, 29, 22)
  const cairo = timeKind({ now: NOW, zoneMinutesAt: (unixMs) => (unixMs >= begin ? 180 : 120) })
  expect(readAs(cairo, '2027-04-30')).toBe(begin)
  expect(readAs(cairo, '2027-04-30 00:30')).toBe(
    'refused: 00:30 does not exist on that day, because the clocks are changed',
  )
  expect(readAs(cairo, '2027-04-30 01:00')).toBe(begin)
  expect(readAs(cairo, '2027-04-30 02:00')).toBe(begin + HOUR)
})
