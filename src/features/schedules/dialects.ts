/** Warns about patterns from other cron dialects that are valid here but have a different meaning. */

export const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']
const FIELDS = ['second', 'minute', 'hour', 'day', 'month', 'weekday']

export const isWildcardField = (field: string): boolean => field === '*' || field === '?'

/** Explains how the pattern is interpreted, if its author may have meant something else. @param isValid whether a string is a valid cron pattern. */
export function findCronDialectWarning(cron: string, isValid: (cron: string) => boolean): string | undefined {
  const fields = cron.split(' ')
  if (fields.length < 5) return undefined
  const names = FIELDS.slice(-fields.length)
  const other = withYear(fields, isValid) ?? otherWeekdays(fields) ?? otherMeaning(fields)
  const reading = fields.map((field, at) => `${names[at]} ${field}`).join(', ')
  return other && `'${cron}' is read as ${reading}; ${other}`
}

/** Suggests a corrected pattern if the sixth field may be meant as a year, as in AWS and some libraries. */
function withYear(fields: readonly string[], isValid: (cron: string) => boolean): string | undefined {
  const [minute = '', hour = '', day = '', month = '', weekday = '', year] = fields
  const isAws = day === '?' || weekday === '?'
  // A pattern with only wildcards after its first field is the usual way to write "every N seconds", so its last field is not a year.
  const countsSeconds = !isAws && minute.startsWith('*') && fields.slice(1).every(isWildcardField)
  if (year !== '*' || countsSeconds) return undefined
  const meant = [minute, hour, day, month, isAws ? byName(weekday, 1) : weekday]
    .join(' ')
    .replaceAll('?', '*')
  return isValid(meant) ? `if the last field is the year, as for AWS, write '${meant}'` : undefined
}

/** Warns if weekday numbers may follow Quartz or AWS, where Sunday is 1. Such patterns are recognised by `?` in the day field. */
function otherWeekdays(fields: readonly string[]): string | undefined {
  const [day, , weekday = ''] = fields.slice(-3)
  const [here, there] = [byName(weekday, 0), byName(weekday, 1)]
  if (day !== '?' || here === there) return undefined
  return `the weekday ${weekday} is ${here} here and ${there} for Quartz and AWS, so write the name that you mean`
}

/** Replaces weekday numbers with names, except after `#` and `/`, where numbers are counts. */
const byName = (weekdays: string, sunday: number): string =>
  weekdays.replace(/(?<![#/\d])\d(?!\d)/g, (digit) => WEEKDAYS[(Number(digit) - sunday + 7) % 7] ?? digit)

function otherMeaning(fields: readonly string[]): string | undefined {
  const [day = '', month, weekday = ''] = fields.slice(-3)
  if (month === '?' || fields.slice(0, -3).includes('?'))
    return '? means every value here, and not the time of the start, so write * or a number'
  const isEither =
    fields.length === 6 && !isWildcardField(day) && !isWildcardField(weekday) && !weekday.startsWith('+')
  return isEither
    ? `either the day or the weekday is enough here, and Spring needs both; for that, write +${weekday}`
    : undefined
}
