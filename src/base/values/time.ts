// biome-ignore-all lint/style/noRestrictedGlobals: days, months and the zone of this machine; the current time is handed in.
/** Reads points in time. A time without a zone is in the time zone of this machine. */

import { LIMITS } from '../limits.ts'
import { DAY_MS, MINUTE_MS } from '../units.ts'
import { formatDuration } from './duration.ts'
import { integerKind } from './number.ts'
import { eitherKind, Refused, type ValueKind, wordKind } from './value.ts'

interface TimeBounds {
  /** The current Unix time in ms, for resolving times like `17:30`. If omitted, a date is required, because settings are re-read at each start. */
  readonly now?: number
  /** Accept only future or only past times. A time of day without a date means its next occurrence, or with `past` its latest. */
  readonly in?: 'future' | 'past'
  /** The UTC offset of local time at a given instant, in minutes. */
  readonly zoneMinutesAt?: (unixMs: number) => number
}

const zoneOfMachine = (unixMs: number): number => -new Date(unixMs).getTimezoneOffset()

/** Reads `17:30`, `5pm`, `tomorrow 08:00`, `2027-01-02`, `2027-01-02 08:00` or `2027-01-02T08:00:00.000Z`. The result is in milliseconds since 1970. */
export function timeKind(bounds: TimeBounds): ValueKind<number> {
  const { now } = bounds
  const example = now === undefined ? '2027-01-02 08:00' : '17:30 or 2027-01-02 08:00'
  const accepts = `a time such as ${example}, in local time or followed by Z or +02:00`
  return wordKind(accepts, (text) => {
    const unixMs = instantOf(with24Hours(text.toLowerCase()), { zoneMinutesAt: zoneOfMachine, ...bounds })
    if (unixMs instanceof Refused || bounds.in === undefined || now === undefined) return unixMs
    const aheadMs = unixMs - now
    if (aheadMs > 0 === (bounds.in === 'future')) return unixMs
    const span = formatDuration(Math.abs(aheadMs))
    return new Refused(
      `${formatLocalTime(unixMs)} ${aheadMs > 0 ? `is ${span} in the future` : `was ${span} ago`}`,
    )
  })
}

/**
 * Parses an absolute time: a date with an optional time of day, or milliseconds since 1970.
 * As a constant, it would put all limits into the first script of the dashboard.
 */
export const absoluteTimeKind = (): ValueKind<number> =>
  eitherKind(integerKind(0, LIMITS.orderTimeUnixMsMax, 'milliseconds since 1970'), timeKind({}))

/** Prints a time in the zone of this machine, such as `2026-11-22 09:00 +01:00` or `2026-11-22 08:00 UTC`. `timeKind` can read the result. */
export function formatLocalTime(unixMs: number): string {
  const [, date, clock, zone] = /^(.*)T(\d+:\d+).*?([Z+-].*)$/.exec(formatLocalIso(unixMs)) ?? []
  return `${date} ${clock} ${zone === 'Z' ? 'UTC' : zone}`
}

/** ISO 8601 with milliseconds, in the zone of this machine. */
export function formatLocalIso(unixMs: number): string {
  const minutes = Math.round(zoneOfMachine(unixMs))
  return new Date(unixMs + minutes * MINUTE_MS)
    .toISOString()
    .replace('Z', minutes === 0 ? 'Z' : zoneText(minutes))
}

/** Turns `5pm` and `5:30 p.m.` into `17:00` and `17:30`. */
const with24Hours = (text: string): string =>
  text.replace(
    /(?<![\d:])(0?[1-9]|1[0-2])((?::\d\d){0,2}) ?([ap])\.?m\.?(?= |$)/,
    (_, hours: string, rest: string, half: string) =>
      `${(Number(hours) % 12) + (half === 'p' ? 12 : 0)}${rest || ':00'}`,
  )

const DATE = String.raw`(?<date>\d{4}[-/]\d{1,2}[-/]\d{1,2}|today|tomorrow|yesterday)`
const CLOCK = String.raw`(?<clock>\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d{1,9})?)?)`
const ZONE = String.raw`(?<zone>z|utc|gmt|[+−-]\d{2}(?::?\d{2})?)`
const TIME = new RegExp(`^${DATE}?(?:(?:^|t|,? )${CLOCK}(?: ?${ZONE})?)?$`)

type Here = TimeBounds & Required<Pick<TimeBounds, 'zoneMinutesAt'>>

function instantOf(text: string, here: Here): number | Refused {
  const { date, clock, zone } = TIME.exec(text)?.groups ?? {}
  if (clock === undefined && !/^\d/.test(date ?? ''))
    return new Refused(date === undefined ? readingsOf(text) : `add a time, such as ${date} 08:00`)
  const zoneMinutes = zone === undefined ? undefined : minutesOf(zone)
  const clockMs = clock === undefined ? 0 : clockMsOf(clock)
  if (zoneMinutes instanceof Refused) return zoneMinutes
  if (clockMs instanceof Refused) return clockMs
  const dayMs = /^\d/.test(date ?? '')
    ? calendarDay(date ?? '')
    : dayFromNow(date, clockMs, here, zoneMinutes)
  if (dayMs instanceof Refused) return dayMs
  const wallMs = dayMs + clockMs
  return zoneMinutes === undefined
    ? localInstant(wallMs, clock, here.zoneMinutesAt)
    : wallMs - zoneMinutes * MINUTE_MS
}

/** Midnight of a date, calculated as if its time zone were UTC. */
function calendarDay(date: string): number | Refused {
  const [year = 0, month = 0, day = 0] = date.split(/[-/]/).map(Number)
  if (year < 1970) return new Refused(`${year} is before 1970`)
  if (month < 1 || month > 12) return new Refused(`there is no month ${month}`)
  const days = new Date(Date.UTC(year, month, 0)).getUTCDate()
  if (day < 1 || day > days) return new Refused(`${year}-${twoDigits(month)} has ${days} days`)
  return Date.UTC(year, month - 1, day)
}

/** Resolves `today`, `tomorrow`, `yesterday` or a missing date to midnight of that day, treating the time zone as UTC. */
function dayFromNow(
  word: string | undefined,
  clockMs: number,
  { now, in: direction, zoneMinutesAt }: Here,
  zoneMinutes: number | undefined,
): number | Refused {
  if (now === undefined) return new Refused('the date is missing')
  const nowMs = now + (zoneMinutes ?? zoneMinutesAt(now)) * MINUTE_MS
  const todayMs = Math.floor(nowMs / DAY_MS) * DAY_MS
  if (word !== undefined) return todayMs + (DAYS_FROM_NOW[word] ?? 0) * DAY_MS
  const isOver = todayMs + clockMs <= nowMs
  if (direction === 'past') return isOver ? todayMs : todayMs - DAY_MS
  return isOver ? todayMs + DAY_MS : todayMs
}

const DAYS_FROM_NOW: Readonly<Record<string, number>> = { yesterday: -1, today: 0, tomorrow: 1 }

/** Parses a time of day into milliseconds since midnight. `24:00` means the end of the day (ISO 8601). */
function clockMsOf(clock: string): number | Refused {
  const [whole = '', fraction = ''] = clock.split(/[.,]/)
  const [hours = 0, minutes = 0, seconds = 0] = whole.split(':').map(Number)
  const ms = ((hours * 60 + minutes) * 60 + seconds) * 1000 + Number(fraction.slice(0, 3).padEnd(3, '0'))
  return minutes < 60 && seconds < 60 && ms <= DAY_MS ? ms : new Refused(`${clock} is not a time of day`)
}

function minutesOf(zone: string): number | Refused {
  const [, sign, hours, minutes = 0] = /^([+−-])(\d{2}):?(\d{2})?$/.exec(zone) ?? []
  if (sign === undefined) return 0
  // Time zones differ from UTC by 14 hours at most.
  if (Number(hours) > 14 || Number(minutes) > 59) return new Refused(`there is no time zone ${zone}`)
  return (sign === '+' ? 1 : -1) * (Number(hours) * 60 + Number(minutes))
}

/** Converts a local time to Unix time. Rejects times that a daylight saving change skips or repeats. */
function localInstant(
  wallMs: number,
  clock: string | undefined,
  zoneMinutesAt: Here['zoneMinutesAt'],
): number | Refused {
  const [before, after] = [zoneMinutesAt(wallMs - DAY_MS), zoneMinutesAt(wallMs + DAY_MS)]
  const zones = [...new Set([before, after])]
  const shown = zones.filter((zone) => zoneMinutesAt(wallMs - zone * MINUTE_MS) === zone)
  // A date without a time means the first moment of that day, even if midnight does not exist.
  const zone = shown[0] ?? (clock === undefined ? before : undefined)
  if (zone === undefined)
    return new Refused(`${clock} does not exist on that day, because the clocks are changed`)
  if (shown.length > 1 && clock !== undefined)
    return new Refused(
      `this time occurs twice on that day; write ${shown.map((one) => clock + zoneText(one)).join(' or ')}`,
    )
  return wallMs - zone * MINUTE_MS
}

function zoneText(minutes: number): string {
  const [hours, rest] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60]
  return `${minutes < 0 ? '-' : '+'}${twoDigits(hours)}:${twoDigits(rest)}`
}

const twoDigits = (value: number): string => String(value).padStart(2, '0')

/** Suggests the possible ISO forms of a date that was written with the year last. */
function readingsOf(text: string): string | undefined {
  const [, first = '', , second = '', year] = /^(\d{1,2})([-/.])(\d{1,2})\2(\d{4})\b/.exec(text) ?? []
  if (year === undefined) return undefined
  const readings = [
    [first, second],
    [second, first],
  ]
    .filter(([month]) => Number(month) <= 12)
    .map(([month = '', day = '']) => `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`)
  return `write ${[...new Set(readings)].join(' or ')}`
}
