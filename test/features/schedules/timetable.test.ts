import { describe, expect, it } from 'vitest'
import { Timetable } from '../../../src/features/schedules/timetable.ts'

const [QUARTER, HOUR, DAY] = [900_000, 3_600_000, 86_400_000]

function dueTimes(timetable: Timetable, after: number, until: number): number[] {
  const times: number[] = []
  for (let due = timetable.next(after); due <= until; due = timetable.next(due)) times.push(due)
  return times
}

it.each([
  ['30 2 * * *', 'Europe/Berlin', '2027-03-27T12:00Z', '2027-03-28T03:30+02:00'],
  ['30 2 * * *', 'Europe/Berlin', '2027-10-30T12:00Z', '2027-10-31T02:30+02:00'],
  ['30 2 * * *', 'Europe/Berlin', '2027-10-31T02:10+01:00', '2027-11-01T02:30+01:00'],
  ['30 * * * *', 'Europe/Berlin', '2027-10-31T02:30+02:00', '2027-10-31T02:30+01:00'],
  ['0 0 29 2 *', 'america/new_york', '2028-07-01T00:00Z', '2032-02-29T00:00-05:00'],
  [' “0  8 * * MON-fri”\r', 'Asia/Kolkata', '2027-01-02T00:00Z', '2027-01-04T08:00+05:30'],
  ['0 0 13 * 7', 'UTC', '2027-01-01T00:00Z', '2027-01-03T00:00Z'],
  ['0/20 * * * * *', 'UTC', '2027-01-01T00:00:19.999Z', '2027-01-01T00:00:20Z'],
  ['@monthly', 'UTC', '2027-01-01T00:00Z', '2027-02-01T00:00Z'],
])('%j in %s is due after %s at %s', (cron, zone, after, due) => {
  expect(new Date(new Timetable(cron, zone).next(Date.parse(after)))).toEqual(new Date(due))
})

it.each([
  ['30 2', 'UTC', "such as '30 2 * * *'"],
  ['61 * * * *', 'UTC', 'minute: 61'],
  ['0 0 30 2 *', 'UTC', 'no such day'],
  ['@reboot', 'UTC', '--restart always'],
  ['Fri Jan 1 2027 02:30', 'UTC', '--cron'],
  ['@daily', 'New York', 'did you mean America/New_York?'],
])('%j in %s is refused', (cron, zone, text) => {
  expect(() => new Timetable(cron, zone)).toThrow(text)
})

it('finds the newest of a billion missed times, and stops counting them', () => {
  const timetable = new Timetable('* * * * * *', 'Europe/Berlin')
  expect(timetable.newest(0, 1_800_000_000_999)).toBe(1_800_000_000_000)
  expect(timetable.count(0, 1_800_000_000_999)).toBe(1000)
})

/** What a clock on the wall shows, as if it were UTC. */
function wallClockOf(timeZone: string): (instant: number) => number {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'medium' })
  return (instant) => Date.parse(`${format.format(instant).replace(' ', 'T')}Z`)
}

interface Change {
  readonly zone: string
  readonly at: number
  readonly before: number
  readonly after: number
}

function changesOf(zone: string): Change[] {
  const wall = wallClockOf(zone)
  const offset = (instant: number): number => wall(instant) - instant
  const changes: Change[] = []
  for (let at = Date.UTC(2026, 0), before = offset(at); at < Date.UTC(2036, 0); at += 7 * DAY) {
    const after = offset(at)
    if (after === before) continue
    for (const step of [DAY, 4 * HOUR, HOUR, QUARTER]) while (offset(at - step) === after) at -= step
    changes.push({ zone, at, before, after })
    before = after
  }
  return changes
}

/** Checks the clock every quarter of an hour, as a person would. */
function watched(
  { at, before, after }: Change,
  matches: (reading: Date) => boolean,
  isHourly: boolean,
  spanMs: number,
): number[] {
  const due = new Set<number>()
  let latest = at - spanMs + before
  for (let now = at - spanMs + QUARTER; now <= at + spanMs; now += QUARTER) {
    const reading = now + (now < at ? before : after)
    for (let skipped = latest + QUARTER; skipped < reading && !isHourly; skipped += QUARTER)
      if (matches(new Date(skipped))) due.add(skipped - before)
    if (matches(new Date(reading)) && (isHourly || reading > latest)) due.add(now)
    latest = Math.max(latest, reading)
  }
  return [...due].sort()
}

describe('every clock change of every zone until 2035', () => {
  const zones = Intl.supportedValuesOf('timeZone')
    .map(changesOf)
    .filter((changes) => changes.length > 0)

  it.each<[string, (reading: Date) => boolean, boolean, number]>([
    ['30 2 * * *', (at) => at.getUTCHours() === 2 && at.getUTCMinutes() === 30, false, 2 * DAY],
    [
      '0,45 0-11,13-23 * * *',
      (at) => at.getUTCHours() !== 12 && at.getUTCMinutes() % 45 === 0,
      false,
      3 * HOUR,
    ],
    ['15 * * * *', (at) => at.getUTCMinutes() === 15, true, 3 * HOUR],
  ])('%s', (cron, matches, isHourly, spanMs) => {
    expect(zones.flat().length).toBeGreaterThan(2000)
    for (const changes of zones) {
      const timetable = new Timetable(cron, changes[0]?.zone ?? '')
      const found = changes.map(({ at }) => dueTimes(timetable, at - spanMs, at + spanMs))
      expect(found, changes[0]?.zone).toEqual(
        changes.map((change) => watched(change, matches, isHourly, spanMs)),
      )
    }
  })
})
