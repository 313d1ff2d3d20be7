/** The targets of the failure detector with the preset `lan`. */
import type { Statistics } from './statistics.ts'

export interface CaseStatistics extends Statistics {
  readonly name: string
  readonly nodes: number
}

export interface Verdict {
  readonly what: string
  readonly got: number
  readonly limit: number
  readonly isMet: boolean
}

const EVERYWHERE_MS_MAX = [
  [10, 6000],
  [100, 10_000],
  [1000, 14_000],
] as const
const PAYLOAD_BYTES_PER_SECOND_MAX = 1500
const CONVERGED_MS_MAX = 30_000
/** With slow observers: one in 500 member-hours. */
const FALSE_DEATHS_PER_HOUR_MAX = 0.002
/** Cases with living members and at most 5 % loss. */
const CALM = /^(steady-[015]|tcp-5|overload)$/

export const verdicts = (all: readonly CaseStatistics[]): readonly Verdict[] => all.flatMap(verdictsOf)

function verdictsOf(one: CaseStatistics): Verdict[] {
  const found: Verdict[] = []
  const atMost = (what: string, got: number, limit: number): void => {
    found.push({ what: `${one.name}, ${one.nodes} members: ${what}`, got, limit, isMet: got <= limit })
  }
  if (one.name === 'crash-silent') {
    const limit = EVERYWHERE_MS_MAX.find(([nodes]) => one.nodes <= nodes)?.[1] ?? EVERYWHERE_MS_MAX[2][1]
    atMost('declared dead everywhere, p50 in ms', one.everywhereMs?.p50 ?? Number.NaN, limit)
    atMost('never detected', one.missed ?? 0, 0)
  }
  if (CALM.test(one.name)) {
    atMost('false deaths', one.falseDeaths, 0)
    atMost('payload in bytes per second', one.payloadBytesPerNodeSecond, PAYLOAD_BYTES_PER_SECOND_MAX)
  }
  if (one.name === 'slow-observers')
    atMost('false deaths per member-hour', one.falseDeathsPerMemberHour, FALSE_DEATHS_PER_HOUR_MAX)
  if (one.name === 'partition') {
    atMost('all views equal after the heal, in ms', one.convergedMs?.p99 ?? Number.NaN, CONVERGED_MS_MAX)
    atMost('never equal', one.unconverged ?? 0, 0)
  }
  return found
}
