/**
 * Compares the mesh with one scheduler that has the same rules, knows everything and decides at once.
 * `node simulations/central-scheduler.ts RUNS [TRACE]` prints the ratio; see docs/internals/simulations.md.
 */

import { readFileSync } from 'node:fs'
import { assert, Random } from '../src/base/index.ts'
import type { Observation } from './observation.ts'
import { runSeed } from './run-seed.ts'
import { CALM_MS, FAST_CARD, planGpuRun, SLOW_CARD } from './scenarios/gpus.ts'
import type { GpuJob } from './workload/gpu-client.ts'
import { REFERENCE_SPEED } from './world/virtual-gpus.ts'

/** The fastest machine comes first. */
const CARDS = [
  [FAST_CARD, FAST_CARD],
  [SLOW_CARD, SLOW_CARD],
] as const
const JOBS = 30
const MEAN_WORK_MS = 6000
const LOAD = 0.9
const PEOPLE = 3

interface Run {
  readonly job: GpuJob
  readonly machine: number
  readonly endMs: number
  /** The waiting jobs that came before it, in time or in the queue. */
  readonly passed: readonly GpuJob[]
}

class CentralScheduler {
  readonly runs: Run[] = []
  readonly waiting: GpuJob[] = []
  private readonly draining = new Set<GpuJob>()

  /** Starts the next job. @returns whether there was one. */
  step(nowMs: number): boolean {
    const running = this.runs.filter(({ endMs }) => endMs > nowMs)
    const count = (isMeant: (run: Run) => boolean): number =>
      running.filter(isMeant).reduce((sum, { job }) => sum + job.gpus, 0)
    const used = ({ from }: GpuJob): number => count(({ job }) => job.from === from)
    const turn = ({ from }: GpuJob): number => this.runs.findLastIndex(({ job }) => job.from === from)
    this.waiting.sort(
      (a, b) =>
        b.priority - a.priority ||
        Number(this.draining.has(b)) - Number(this.draining.has(a)) ||
        used(a) - used(b) ||
        turn(a) - turn(b) ||
        a.atMs - b.atMs,
    )
    const free = CARDS.map((cards, at) => cards.length - count(({ machine }) => machine === at))
    for (const [place, job] of this.waiting.entries()) {
      const machine = free.findIndex((cards) => cards >= job.gpus)
      const speed = CARDS[machine]?.[0].speed
      if (speed !== undefined) {
        const passed = this.waiting.filter((one, at) => at < place || one.atMs < job.atMs)
        this.runs.push({ job, machine, passed, endMs: nowMs + (job.workMs * REFERENCE_SPEED) / speed })
        this.waiting.splice(place, 1)
        return true
      }
      const drained = free.findIndex(
        (cards, at) =>
          cards > 0 && cards + count((run) => run.machine === at && run.passed.includes(job)) >= job.gpus,
      )
      if (drained < 0) continue
      free[drained] = 0
      this.draining.add(job)
    }
    return false
  }
}

function listCentralEnds(jobs: readonly GpuJob[]): readonly number[] {
  const scheduler = new CentralScheduler()
  for (let nowMs = 0; scheduler.runs.length < jobs.length;) {
    const times = [...jobs.map(({ atMs }) => atMs), ...scheduler.runs.map(({ endMs }) => endMs)]
    nowMs = Math.min(...times.filter((ms) => ms > nowMs))
    scheduler.waiting.push(...jobs.filter(({ atMs }) => atMs === nowMs))
    while (scheduler.step(nowMs));
  }
  return scheduler.runs.map(({ endMs }) => endMs)
}

async function listMeshEnds(jobs: readonly GpuJob[], seed: number): Promise<readonly number[]> {
  const ends: number[] = []
  const withGpus = new Set<string>()
  const observe = (fact: Observation): void => {
    if (fact.type === 'execution-started' && fact.gpus) withGpus.add(fact.execution)
    if (fact.type === 'execution-ended' && withGpus.has(fact.execution)) ends.push(fact.atMs)
  }
  const { violation } = await runSeed({
    seed,
    isTraced: false,
    scenario: {
      name: 'central',
      summary: '',
      plan: () => ({ ...planGpuRun({ cards: CARDS, jobs }), restWithinMs: 1e6 }),
    },
    observers: [{ observe }],
  })
  assert(violation === undefined && ends.length === jobs.length, `every job runs once: ${violation?.message}`)
  return ends
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0)

/** Draws jobs, or a stretch of a trace with the columns `submitted_s,duration_s,gpus,team`, and scales their times to `LOAD`. */
function drawJobs(random: Random, trace: string | undefined): readonly GpuJob[] {
  const rows = trace
    ?.trim()
    .split(/\r?\n/)
    .slice(1)
    .map((line) => line.split(','))
  const first = random.integer(0, Math.max(0, (rows?.length ?? 0) - JOBS))
  const teams = [...new Set(rows?.map((row) => row[3]))]
  const raw =
    rows?.slice(first, first + JOBS).map(([at, work, gpus, team]) => ({
      at: Number(at),
      work: Number(work),
      gpus: Math.min(2, Number(gpus)),
      team: teams.indexOf(team),
    })) ??
    Array.from({ length: JOBS }, () => ({
      at: random.float(),
      work: -Math.log(1 - random.float()),
      gpus: random.float() < 0.25 ? 2 : 1,
      team: random.integer(1, PEOPLE),
    }))
  const workScale = (MEAN_WORK_MS * raw.length) / sum(raw.map(({ work }) => work))
  const capacity = sum(CARDS.flat().map(({ speed }) => speed / REFERENCE_SPEED))
  const spanMs = sum(raw.map(({ work, gpus }) => work * workScale * gpus)) / capacity / LOAD
  const [from, to] = [Math.min(...raw.map(({ at }) => at)), Math.max(...raw.map(({ at }) => at))]
  return raw.map(({ at, work, gpus, team }, index) => ({
    atMs: 2 * CALM_MS + index + Math.round(((at - from) / (to - from || 1)) * spanMs),
    workMs: Math.ceil(work * workScale) || 1,
    gpus,
    from: 1 + (team % PEOPLE),
    priority: 128,
  }))
}

/** The mesh's mean time from submission to end, divided by the central scheduler's. */
export async function compareWithCentral(runs: number, trace?: string): Promise<number> {
  const total = { mesh: 0, central: 0 }
  for (let seed = 1; seed <= runs; seed++) {
    const jobs = drawJobs(new Random(seed), trace)
    const submitted = sum(jobs.map(({ atMs }) => atMs))
    total.mesh += sum(await listMeshEnds(jobs, seed)) - submitted
    total.central += sum(listCentralEnds(jobs)) - submitted
  }
  return total.mesh / total.central
}

if (process.argv[1] === import.meta.filename) {
  const [runs = '20', file] = process.argv.slice(2)
  process.stdout.write(
    `${(await compareWithCentral(Number(runs), file && readFileSync(file, 'utf8'))).toFixed(3)}\n`,
  )
}
