/**
 * The results of runs of one case: totals and samples that can be added up over seeds, and the metrics derived from
 * them.
 */
import type { Errors } from './judge.ts'
import type { TrafficStatistics } from './traffic.ts'

const SECONDS_PER_HOUR = 3600

/** The result of one run, or of several together. */
export interface Outcome {
  readonly nodes: number
  readonly memberHours: number
  readonly errors: Readonly<Errors>
  readonly traffic: TrafficStatistics
  /** Highest number of connections that one member had at once, and the same during the start of all members. */
  readonly degreeMax: number
  readonly startDegreeMax: number
  /** One value per crash, in milliseconds after it. Crashes that were never detected are counted in `missed`. */
  readonly firstSuspicionMs: readonly number[]
  readonly firstDeadMs: readonly number[]
  readonly everywhereMs: readonly number[]
  readonly missed: number
  /** Time from the heal, the wake-up or the start until all members had the same view. */
  readonly convergedMs: readonly number[]
  readonly unconverged: number
  readonly steps: number
  /** One per run. */
  readonly traces: readonly string[]
  /** The highest rate at which one member sent in any run, in bytes per second. */
  readonly busiestBytesPerSecond: number
}

export interface Percentiles {
  readonly samples: number
  readonly p50: number
  readonly p99: number
}

export interface Statistics {
  readonly memberHours: number
  readonly firstSuspicionMs?: Percentiles
  readonly firstDeadMs?: Percentiles
  readonly everywhereMs?: Percentiles
  readonly missed?: number
  readonly falseSuspicions: number
  readonly falseDeaths: number
  readonly falseDeathViews: number
  readonly falseSuspicionsPerMemberHour: number
  readonly falseDeathsPerMemberHour: number
  readonly payloadBytesPerNodeSecond: number
  readonly gossipBytesPerNodeSecond: number
  /** Rate of the member that sent most. */
  readonly payloadBytesPerSecondMax: number
  readonly wireBytesPerNodeSecond: number
  readonly messagesPerNodeSecond: number
  readonly degreeMax: number
  readonly startDegreeMax: number
  readonly convergedMs?: Percentiles
  readonly unconverged?: number
  readonly events: number
  readonly trace: string
}

export function addUp(outcomes: readonly [Outcome, ...Outcome[]]): Outcome {
  return outcomes.reduce((one, other) => ({
    nodes: one.nodes,
    memberHours: one.memberHours + other.memberHours,
    errors: sum(one.errors, other.errors),
    traffic: sum(one.traffic, other.traffic),
    degreeMax: Math.max(one.degreeMax, other.degreeMax),
    startDegreeMax: Math.max(one.startDegreeMax, other.startDegreeMax),
    firstSuspicionMs: [...one.firstSuspicionMs, ...other.firstSuspicionMs],
    firstDeadMs: [...one.firstDeadMs, ...other.firstDeadMs],
    everywhereMs: [...one.everywhereMs, ...other.everywhereMs],
    missed: one.missed + other.missed,
    convergedMs: [...one.convergedMs, ...other.convergedMs],
    unconverged: one.unconverged + other.unconverged,
    steps: one.steps + other.steps,
    traces: [...one.traces, ...other.traces],
    busiestBytesPerSecond: Math.max(one.busiestBytesPerSecond, other.busiestBytesPerSecond),
  }))
}

function sum<Sums extends { readonly [Key in keyof Sums]: number }>(one: Sums, other: Sums): Sums {
  const keys = Object.keys(one) as (keyof Sums)[]
  return Object.fromEntries(keys.map((key) => [key, one[key] + other[key]])) as Sums
}

export function statisticsOf(outcome: Outcome): Statistics {
  const { memberHours, errors, traffic, missed, unconverged, convergedMs, everywhereMs } = outcome
  const memberSeconds = memberHours * SECONDS_PER_HOUR
  const hadCrashes = everywhereMs.length + missed > 0
  const hadToConverge = convergedMs.length + unconverged > 0
  return {
    memberHours,
    ...(hadCrashes
      ? {
          firstSuspicionMs: percentiles(outcome.firstSuspicionMs),
          firstDeadMs: percentiles(outcome.firstDeadMs),
          everywhereMs: percentiles(everywhereMs),
          missed,
        }
      : {}),
    ...errors,
    falseSuspicionsPerMemberHour: errors.falseSuspicions / memberHours,
    falseDeathsPerMemberHour: errors.falseDeaths / memberHours,
    payloadBytesPerNodeSecond: traffic.payloadBytes / memberSeconds,
    gossipBytesPerNodeSecond: traffic.gossipPayloadBytes / memberSeconds,
    payloadBytesPerSecondMax: outcome.busiestBytesPerSecond,
    wireBytesPerNodeSecond: traffic.wireBytes / memberSeconds,
    messagesPerNodeSecond: traffic.messages / memberSeconds,
    degreeMax: outcome.degreeMax,
    startDegreeMax: outcome.startDegreeMax,
    ...(hadToConverge ? { convergedMs: percentiles(convergedMs), unconverged } : {}),
    events: outcome.steps,
    trace: outcome.traces.join('-'),
  }
}

/** Percentiles by the nearest rank. */
function percentiles(samples: readonly number[]): Percentiles {
  const sorted = [...samples].sort((a, b) => a - b)
  const at = (ratio: number): number =>
    sorted[Math.min(sorted.length - 1, Math.max(0, Math.ceil(ratio * sorted.length) - 1))] ?? Number.NaN
  return { samples: sorted.length, p50: at(0.5), p99: at(0.99) }
}
