/**
 * The due times of a cron pattern in a time zone. `croner` reads the pattern and finds the next reading of a clock that matches it.
 * This file decides which instant such a reading is when the clocks are changed:
 *
 * - A time that is skipped is due when it would have been without the change: 02:30 becomes 03:30.
 * - A time that is repeated is due the first time.
 * - A pattern for all hours of the day follows real time, so it has neither a gap nor a double run.
 */

import { Cron, CronPattern } from 'croner'
import { LIMITS, type UnixMs, unixMs } from '../../base/index.ts'
import {
  findClosestWord,
  mapValueKind,
  parseValueOrThrow,
  Refused,
  wordKind,
} from '../../base/values/index.ts'
import { findCronDialectWarning, isWildcardField, WEEKDAYS } from './dialects.ts'

const SECOND_MS = 1000
/** Offset changes are searched day by day. That is safe, because no time zone changes its offset twice within two days. */
const DAY_MS = 86_400_000
const NEVER = Number.POSITIVE_INFINITY
const SYNTAX = { mode: '5-or-6-parts', sloppyRanges: true } as const

export const CRON_PATTERN_KIND = wordKind(
  "minute, hour, day, month and weekday in quotes, such as '30 2 * * *', or @hourly, @daily, @weekly, @monthly or @yearly",
  (text) => {
    if (text === '@reboot')
      return new Refused('`populi submit --restart always` starts a server after each reboot')
    const fields = text.split(' ').length
    if (!text.startsWith('@') && fields !== 5 && fields !== 6) return new Refused()
    try {
      // Validates with `CronPattern`, because `Cron` would also accept a date.
      new CronPattern(text, undefined, SYNTAX)
      return readingsOf(text).nextRun(new Date(0)) === null ? new Refused('there is no such day') : text
    } catch (thrown) {
      return new Refused((thrown as Error).message.replace(/^\w+: |\.$/g, ''))
    }
  },
)

export const TIME_ZONE_KIND = wordKind('a time zone such as Europe/Berlin or UTC', (text) => {
  try {
    const { timeZone } = offsetFormat(text).resolvedOptions()
    // Use ICU's name only if it differs just in case, because ICU returns outdated names for some cities, such as Calcutta for Kolkata.
    return timeZone.toLowerCase() === text.toLowerCase() ? timeZone : text
  } catch {
    const zones = Intl.supportedValuesOf('timeZone')
    const city = `/${text.toLowerCase().replaceAll(' ', '_')}`
    const meant = zones.find((zone) => zone.toLowerCase().endsWith(city)) ?? findClosestWord(text, zones)
    return new Refused(meant && `did you mean ${meant}?`)
  }
})

/** The unambiguous zone abbreviations. ICU reads others as Java does: BST is Bangladesh, and EST and MST have no daylight saving time. */
const CLEAR_ABBREVIATIONS = /^(UTC|UCT|GMT|CET|EET|MET|WET|HST|JST|PST|PRC|ROC|ROK)$/i
const MEANT_ZONES: Readonly<Record<string, string>> = {
  BST: 'Europe/London',
  CST: 'America/Chicago or Asia/Shanghai',
  EST: 'America/New_York',
  IST: 'Asia/Kolkata, Europe/Dublin or Asia/Jerusalem',
  MST: 'America/Denver or America/Phoenix',
}

/** Validates a time zone in new input, rejecting ambiguous abbreviations. Stored schedules use the lenient parser above. */
export const STRICT_TIME_ZONE_KIND = mapValueKind(TIME_ZONE_KIND, (zone) => {
  if (!/^[a-z]{3}$/i.test(zone) || CLEAR_ABBREVIATIONS.test(zone)) return zone
  const meant = MEANT_ZONES[zone.toUpperCase()]
  return new Refused(
    `this abbreviation can mean several zones${meant === undefined ? '' : `; write ${meant}`}`,
  )
})

/**
 * Applies the crontab rule that day and weekday must both match if either begins with `*`. `croner` needs a `+` before the weekday for
 * that.
 */
export function applyCrontabDayRule(cron: string): string {
  const fields = cron.split(' ')
  const [day = '*', , weekday = '*'] = fields.slice(-3)
  if (fields.length < 5 || isWildcardField(day) || isWildcardField(weekday) || weekday.startsWith('+'))
    return cron
  return day.startsWith('*') || weekday.startsWith('*') ? fields.with(-1, `+${weekday}`).join(' ') : cron
}

/** Suggests a fix for an ambiguous weekday range. Sunday is both 0 and 7, and cron programs disagree on which number ends a range. */
function unclearWeekday(term: string): string | undefined {
  const [, first = '', step] = /^\+?(\w+)\/(\d+)$/.exec(term) ?? []
  const from = /\d/.test(first) ? Number(first) : WEEKDAYS.indexOf(first)
  if (from > 0 && (7 - from) % Number(step) === 0)
    return `write ${from}-7/${step} to include Sunday, or list the days`
  return /^\+?(0|sun)-sun/.test(term) ? 'write sun for that day, or * for all days' : undefined
}

/** Validates a cron pattern in new input, rejecting ambiguous weekday ranges. Stored schedules use the lenient parser above. */
export const STRICT_CRON_PATTERN_KIND = mapValueKind(CRON_PATTERN_KIND, (cron) => {
  const weekdays = cron.slice(cron.lastIndexOf(' ') + 1).toLowerCase()
  const [remedy] = weekdays.split(',').flatMap((term) => unclearWeekday(term) ?? [])
  return remedy === undefined
    ? CRON_PATTERN_KIND.read(applyCrontabDayRule(cron))
    : new Refused(`programs read the weekdays ${weekdays} differently; ${remedy}`)
})

/** A warning if another cron dialect would interpret the pattern differently. */
export const cronWarning = (cron: string): string | undefined =>
  findCronDialectWarning(cron, (text) => !(CRON_PATTERN_KIND.read(text) instanceof Refused))

const readingsOf = (cron: string): Cron => new Cron(cron, { ...SYNTAX, utcOffset: 0 })

const offsetFormat = (timeZone: string): Intl.DateTimeFormat =>
  new Intl.DateTimeFormat('en', { timeZone, year: 'numeric', timeZoneName: 'longOffset' })

/** A change of a zone's UTC offset at time `at`. If there is no change, both offsets are equal. */
interface Change {
  readonly at: number
  readonly beforeMs: number
  readonly afterMs: number
}

export class Timetable {
  private readonly readings: Cron
  private readonly format: Intl.DateTimeFormat
  private readonly isHourly: boolean
  private known: { readonly day: number; readonly change: Change } | undefined

  /** @throws CodedError `input.invalid` */
  constructor(cron: string, zone: string) {
    const pattern = parseValueOrThrow(CRON_PATTERN_KIND, '--cron', cron)
    this.readings = readingsOf(pattern)
    this.isHourly = new CronPattern(pattern, undefined, SYNTAX).hour.every(Boolean)
    this.format = offsetFormat(parseValueOrThrow(TIME_ZONE_KIND, '--zone', zone))
  }

  /** The first due time later than `after`; infinite when there is none. */
  next(after: number): number {
    for (let from = after; ;) {
      const day = Math.floor(from / DAY_MS)
      const due = this.nextAround(this.changeAround(day), from)
      const dayEnd = (day + 1) * DAY_MS
      if (due <= dayEnd || due === NEVER) return due
      // The UTC offset may change before `due`, so the search is repeated closer to it.
      from = Math.max(dayEnd, due - DAY_MS)
    }
  }

  /** The latest due time in (`after`, `until`]. Uses binary search, so the cost barely depends on the number of due times. */
  newest(after: number, until: number): UnixMs | undefined {
    let found = this.next(after)
    if (found > until) return undefined
    for (let end = until; this.next(found) <= end;) {
      const middle = Math.floor((found + end) / 2)
      const later = this.next(middle)
      if (later <= end) found = later
      else end = middle
    }
    return unixMs(found)
  }

  /** The number of due times in (`after`, `until`], capped at `LIMITS.scheduleMissedCountedMax`. */
  count(after: number, until: number): number {
    let times = 0
    for (let due = this.next(after); due <= until && times < LIMITS.scheduleMissedCountedMax; times++)
      due = this.next(due)
    return times
  }

  private nextAround({ at, beforeMs, afterMs }: Change, from: number): number {
    const byOldClock = this.nextWith(beforeMs, from)
    if (beforeMs === afterMs) return byOldClock
    const skippedMs = this.isHourly ? 0 : Math.max(0, afterMs - beforeMs)
    const repeatedMs = this.isHourly ? 0 : Math.max(0, beforeMs - afterMs)
    const byNewClock = this.nextWith(afterMs, Math.max(from, at + repeatedMs - 1))
    return Math.min(byOldClock < at + skippedMs ? byOldClock : NEVER, byNewClock)
  }

  private nextWith(offsetMs: number, from: number): number {
    const reading = Math.floor((from + offsetMs) / SECOND_MS) * SECOND_MS
    return (this.readings.nextRun(new Date(reading))?.getTime() ?? NEVER) - offsetMs
  }

  /** Finds a change of the UTC offset on `day` or the day before. A change late on the day before can still shift due times on `day`. */
  private changeAround(day: number): Change {
    if (this.known?.day === day) return this.known.change
    let [early, at] = [(day - 1) * DAY_MS, (day + 1) * DAY_MS]
    const [beforeMs, afterMs] = [this.offsetAt(early), this.offsetAt(at)]
    while (beforeMs !== afterMs && at - early > 1) {
      const middle = Math.floor((early + at) / 2)
      if (this.offsetAt(middle) === beforeMs) early = middle
      else at = middle
    }
    this.known = { day, change: { at, beforeMs, afterMs } }
    return this.known.change
  }

  private offsetAt(instant: number): number {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(this.format.format(instant)) ?? []
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60 * SECOND_MS
  }
}
