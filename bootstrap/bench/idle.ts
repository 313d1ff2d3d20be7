/**
 * `bench idle`: measures the cost of idle nodes. For each node process and its guardian it reports CPU time, memory,
 * wake-ups and growth of memory.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { assert } from '../../src/base/index.ts'
import { childrenOf, type ProcessUsage, usageOf } from './process-usage.ts'
import { median, rounded, slope } from './stats.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** Not counted: connections, voters and caches settle, and memory that the start used is collected. */
const SETTLE_MS = MINUTE_MS
const SAMPLES = 60
/**
 * The first third of the samples is ignored for growth, because caches and compiled code fill up in the first half hour
 * and then stay the same.
 */
const SETTLING_PART = 3

/** Median and maximum over all processes of a kind. */
interface Spread {
  readonly median: number
  readonly max: number
}

interface ProcessStatistics {
  /** Percent of one core. */
  readonly cpuPercent: Spread
  readonly rssMiB: Spread
  readonly pssMiB: Spread
  /** Slope of a line through the RSS samples, without the first third. */
  readonly growthMiBPerHour: Spread
  readonly wakeUpsPerSecond: Spread
  readonly writtenKiBPerSecond: Spread
}

export interface IdleStatistics {
  readonly nodes: number
  readonly minutes: number
  readonly node: ProcessStatistics
  readonly guardian: ProcessStatistics
}

interface IdleOptions {
  readonly minutes: number
  readonly say: (line: string) => void
}

/** One sample of a process, with its time. */
export interface UsageSample extends ProcessUsage {
  readonly atMs: number
}

export async function benchIdle(
  nodes: readonly number[],
  { minutes, say }: IdleOptions,
): Promise<IdleStatistics> {
  const guardians = nodes.map((pid) => {
    const [guardian, ...others] = childrenOf(pid)
    assert(guardian !== undefined && others.length === 0, 'a node has its guardian for a child, and no other')
    return guardian
  })
  await sleep(SETTLE_MS)
  const watched = [...nodes, ...guardians].map((pid) => ({ pid, samples: [sampleOf(pid)] }))
  for (let sample = 1; sample <= SAMPLES; sample += 1) {
    await sleep((minutes * MINUTE_MS) / SAMPLES)
    for (const { pid, samples } of watched) samples.push(sampleOf(pid))
    if (sample % (SAMPLES / 10) === 0) say(`${rounded((minutes * sample) / SAMPLES, 1)} minutes`)
  }
  const series = watched.map(({ samples }) => samples)
  return {
    nodes: nodes.length,
    minutes,
    node: statisticsOf(series.slice(0, nodes.length)),
    guardian: statisticsOf(series.slice(nodes.length)),
  }
}

const sampleOf = (pid: number): UsageSample => ({ atMs: performance.now(), ...usageOf(pid) })

/** @param series samples of each process of a kind; at least two per process. */
export function statisticsOf(series: readonly (readonly UsageSample[])[]): ProcessStatistics {
  const spread = (measure: (samples: readonly UsageSample[]) => number): Spread => {
    const values = series.map(measure)
    return { median: rounded(median(values)), max: rounded(Math.max(...values)) }
  }
  const middleOf = (name: 'rssMiB' | 'pssMiB') =>
    spread((samples) => median(samples.map((sample) => sample[name])))
  return {
    cpuPercent: spread((samples) => 100 * perMs(samples, 'cpuMs')),
    rssMiB: middleOf('rssMiB'),
    pssMiB: middleOf('pssMiB'),
    growthMiBPerHour: spread((samples) => {
      const settled = samples.slice(Math.floor(samples.length / SETTLING_PART))
      return HOUR_MS * slope(settled.map(({ atMs, rssMiB }) => [atMs, rssMiB]))
    }),
    wakeUpsPerSecond: spread((samples) => 1000 * perMs(samples, 'wakeUps')),
    writtenKiBPerSecond: spread((samples) => (1000 * perMs(samples, 'writtenBytes')) / 1024),
  }
}

/** Average growth of a total from the first to the last sample. */
function perMs(samples: readonly UsageSample[], sum: 'cpuMs' | 'wakeUps' | 'writtenBytes'): number {
  const [first, last] = [samples[0], samples.at(-1)]
  assert(first !== undefined && last !== undefined && last.atMs > first.atMs, 'two samples')
  return (last[sum] - first[sum]) / (last.atMs - first.atMs)
}

export function idleLine({
  cpuPercent,
  rssMiB,
  pssMiB,
  growthMiBPerHour,
  ...rest
}: ProcessStatistics): string {
  const { wakeUpsPerSecond, writtenKiBPerSecond } = rest
  return [
    `CPU ${of(cpuPercent)} %`,
    `RSS ${of(rssMiB)} MiB`,
    `PSS ${of(pssMiB)} MiB`,
    `growth ${of(growthMiBPerHour)} MiB/h`,
    `${of(wakeUpsPerSecond)} wake-ups/s`,
    `${of(writtenKiBPerSecond)} KiB/s written`,
  ].join('   ')
}

const of = (spread: Spread): string => `${spread.median} (max ${spread.max})`
