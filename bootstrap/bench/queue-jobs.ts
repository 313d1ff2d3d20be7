/** The jobs of `bench queue`: a stretch of a trace, scaled so that a day takes about two minutes. */
import { present, Random } from '../../src/base/index.ts'
import { BenchFailure } from './bench-failure.ts'
import { median } from './stats.ts'

export interface Job {
  readonly submittedSeconds: number
  /** On the fastest card. */
  readonly durationSeconds: number
  readonly gpus: number
  readonly person: string
}

export interface Workload {
  readonly jobs: number
  readonly people: readonly string[]
  readonly gpusMax: number
  /** How many of the fastest cards the jobs would keep busy while they arrive. */
  readonly load: number
}

/** A start takes up to a second, which would dominate shorter jobs. A longer one would outlast the day on a slow card. */
export const DURATION_SECONDS = { min: 4, median: 7, max: 14 }
const HEADER = 'submitted_s,duration_s,gpus,team'

export function parseTrace(csv: string): Job[] {
  const [header, ...rows] = csv.trim().split(/\r?\n/)
  if (header !== HEADER) throw new BenchFailure(`--trace: expected ${HEADER} in line 1`)
  const jobs = rows.map((row, at) => {
    const [, submitted, duration, gpus, person] =
      /^(\d+(?:\.\d+)?),(\d+(?:\.\d+)?),(\d+),(.+)$/.exec(row) ?? []
    if (person === undefined)
      throw new BenchFailure(`--trace: expected three numbers and a team in line ${at + 2}`)
    return {
      submittedSeconds: Number(submitted),
      durationSeconds: Number(duration),
      gpus: Number(gpus),
      person,
    }
  })
  return jobs
    .filter((job) => job.durationSeconds > 0 && job.gpus > 0)
    .sort((a, b) => a.submittedSeconds - b.submittedSeconds)
}

/** Poisson arrivals and log-uniform durations. A quarter of the jobs take two GPUs. */
export function generateTrace(seed: number): Job[] {
  const random = new Random(seed)
  const { min, max } = DURATION_SECONDS
  let submittedSeconds = 0
  return Array.from({ length: 1000 }, () => {
    submittedSeconds -= Math.log(1 - random.float())
    return {
      submittedSeconds,
      durationSeconds: min * (max / min) ** random.float(),
      gpus: random.float() < 0.25 ? 2 : 1,
      person: `${random.integer(1, 2)}`,
    }
  })
}

const listDistinct = (jobs: readonly Job[], key: 'person' | 'gpus') => [
  ...new Set(jobs.map((job) => job[key])),
]

/** The seed picks consecutive jobs among which are all sizes and enough teams. The teams are dealt out to the people. */
export function pickJobs(
  trace: readonly Job[],
  { jobs, people, gpusMax, load }: Workload,
  seed: number,
): Job[] {
  const stretches = trace
    .filter(({ gpus }) => gpus <= gpusMax)
    .map((_, at, all) => all.slice(at, at + jobs))
    .filter(
      (one) =>
        one.length === jobs &&
        listDistinct(one, 'gpus').length === gpusMax &&
        listDistinct(one, 'person').length >= people.length,
    )
  const stretch = stretches[new Random(seed).integer(0, stretches.length - 1)]
  if (stretch === undefined)
    throw new BenchFailure(
      `--trace: expected ${jobs} consecutive jobs of ${people.length} or more teams, with each number of GPUs up to ${gpusMax}`,
    )
  const teams = listDistinct(stretch, 'person')
  const factor = DURATION_SECONDS.median / median(stretch.map((job) => job.durationSeconds))
  const scaleDuration = (job: Job): number =>
    Math.min(DURATION_SECONDS.max, Math.max(DURATION_SECONDS.min, factor * job.durationSeconds))
  const daySeconds = stretch.reduce((sum, job) => sum + job.gpus * scaleDuration(job), 0) / load
  const arrivals = stretch.map((job) => job.submittedSeconds)
  const [first, last] = [Math.min(...arrivals), Math.max(...arrivals)]
  return stretch.map((job) => ({
    submittedSeconds: (daySeconds * (job.submittedSeconds - first)) / (last - first || 1),
    durationSeconds: scaleDuration(job),
    gpus: job.gpus,
    person: present(people[teams.indexOf(job.person) % people.length], 'a person'),
  }))
}
