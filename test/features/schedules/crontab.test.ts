/** Our reading of cron patterns against cronsim, which follows Debian's cron. `bootstrap/python/install.sh` installs it. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Random } from '../../../src/base/index.ts'
import { Refused } from '../../../src/base/values/index.ts'
import {
  applyCrontabDayRule,
  STRICT_CRON_PATTERN_KIND,
  Timetable,
} from '../../../src/features/schedules/timetable.ts'
import { ROOT } from '../../tidy/repository.ts'

const PYTHON = join(ROOT, 'node_modules/.cache/python/bin/python')
const TIMES = 6
const SCRIPT = `
import datetime as d, itertools, json, sys
from cronsim import CronSim, CronSimError
def times(pattern, after):
    try: return [t.timestamp() * 1000 for t in itertools.islice(CronSim(pattern, d.datetime.fromtimestamp(after / 1000, d.timezone.utc)), ${TIMES})]
    except CronSimError: return None
json.dump([times(*asked) for asked in json.load(sys.stdin)], sys.stdout)`

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')
const DAYS = 'sun mon tue wed thu fri sat'.split(' ')

function patternOf(random: Random): string {
  const between = (min: number, max: number): number => random.integer(min, max)
  const field = (
    min: number,
    max: number,
    names: readonly string[] = [],
    ...special: readonly string[]
  ): string => {
    const value = (number: number): string => (between(1, 4) === 1 && names[number - min]) || String(number)
    const term = (): string => {
      const [from, step] = [between(min, max), between(1, max)]
      const range = `${value(from)}-${value(between(from, max))}`
      const forms = [
        '*',
        `*/${step}`,
        value(from),
        value(from),
        range,
        `${range}/${step}`,
        `${value(from)}/${step}`,
        ...special,
      ]
      return forms[between(0, forms.length - 1)] ?? ''
    }
    return between(1, 4) === 1
      ? '*'
      : Array.from({ length: between(1, 4) === 1 ? between(2, 3) : 1 }, term).join()
  }
  const nth = between(1, 2) === 1 ? `${between(0, 7)}#${between(1, 5)}` : `${between(0, 7)}L`
  const seconds = between(1, 10) === 1 ? [field(0, 59)] : []
  return [
    ...seconds,
    field(0, 59),
    field(0, 23),
    field(1, 31, [], 'L'),
    field(1, 12, MONTHS),
    field(0, 7, DAYS, nth),
  ].join(' ')
}

if (!existsSync(PYTHON))
  process.stderr.write('the comparison with cronsim is skipped: `bootstrap/python/install.sh` installs it\n')

it.skipIf(!existsSync(PYTHON))('10,000 random patterns are due when cronsim says so, or are refused', () => {
  const random = new Random(37)
  const asked = Array.from(
    { length: 10_000 },
    () => [patternOf(random), Date.UTC(2027, 0, random.integer(1, 1461), 23, 58)] as const,
  )
  const theirs: (number[] | null)[] = JSON.parse(
    execFileSync(PYTHON, ['-c', SCRIPT], { input: JSON.stringify(asked), maxBuffer: 2 ** 26 }).toString(),
  )
  let compared = 0
  const different = asked.flatMap(([pattern, after], at) => {
    const [stored, expected] = [applyCrontabDayRule(pattern), theirs[at]]
    if (STRICT_CRON_PATTERN_KIND.read(pattern) instanceof Refused) return []
    compared += 1
    const timetable = new Timetable(stored, 'UTC')
    let due = after
    // cronsim gives up after fifty years without a match.
    const ours = Array.from({ length: expected?.length || 1 }, () => {
      due = timetable.next(due)
      return due
    })
    const show = (times?: readonly number[] | null) => times?.map((time) => new Date(time).toJSON()).join()
    return ours.join() === expected?.join() ? [] : `${pattern}: ${show(ours)} instead of ${show(expected)}`
  })
  expect(different.slice(0, 20), `${different.length} differ`).toEqual([])
  expect(compared).toBeGreaterThan(8500)
})
