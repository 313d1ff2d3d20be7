/** What one round does. Its seed decides all of it, so a round can be repeated without those before it. */
import { present, Random } from '../../../src/base/index.ts'
import type { MachineName } from '../household-machine.ts'

const DISK_FAULTS = ['full disk', 'unwritable folders'] as const
const CRASHES = ['killed files process', 'killed node'] as const
/** On the worker, these end the commands. */
const SHUTDOWNS = ['killed machine', 'populi down'] as const
type FaultKind = (typeof DISK_FAULTS | typeof CRASHES | typeof SHUTDOWNS)[number]

/** A shutdown excuses a failed task, so some rounds have none. Consecutive seeds take turns. */
const MIXES: readonly (readonly FaultKind[])[] = [
  [...DISK_FAULTS, ...CRASHES, ...SHUTDOWNS],
  [...DISK_FAULTS, ...CRASHES],
  [...DISK_FAULTS, 'killed files process', ...SHUTDOWNS],
  [...DISK_FAULTS, 'killed files process'],
]

export const FOLDERS = ['first', 'second'] as const
const JOBS = 9
const JOB_EVERY_MS = 2500
const FLOOD_EVERY_ROUNDS = 5

export interface Fault {
  readonly kind: FaultKind
  readonly machine: MachineName
  /** `files` is that folder of the data directory, and `projects` the disk with the user's folders. */
  readonly target: 'data' | 'files' | 'projects'
  readonly moment: 'at the submission' | 'before the end' | 'after the end'
  /** The array member at whose end it strikes. A server ends at an update. */
  readonly member: number
  readonly delayMs: number
  readonly lastsMs: number
}

export interface JobPlan {
  readonly name: string
  /** `scratch` fills the worker's disk for two seconds, and `flood` leaves it full. `after` follows the job before it. */
  readonly kind: 'single' | 'array' | 'shared' | 'checkpoint' | 'after' | 'server' | 'scratch' | 'flood'
  readonly folder: string
  readonly startMs: number
  /** How long each array member, or each version of a server, runs. */
  readonly runsMs: readonly number[]
  readonly smallFiles: number
  readonly largeBytes: number
  readonly exitCode: number
  readonly hasRetries: boolean
  readonly faults: readonly Fault[]
}

export interface Plan {
  readonly seed: number
  readonly keeper: MachineName
  readonly jobs: readonly JobPlan[]
  /** It runs alone after the others, because a worker without space may refuse them. Its folder is then too large for other tasks. */
  readonly flood: JobPlan | undefined
}

const pick = <const Item>(random: Random, items: readonly Item[]): Item =>
  present(items[random.integer(0, items.length - 1)], 'an item')

export function drawPlan(seed: number): Plan {
  const random = new Random(seed)
  const keeper = pick(random, ['nas', 'nas', 'nas', 'desk'])
  const mix = present(MIXES[seed % MIXES.length], 'a mix')

  /** The faults of one call strike together. */
  function drawFaults(members: number): Fault[] {
    const machine = pick(random, ['desk', 'desk', 'desk', keeper, keeper, 'laptop'])
    const moment = pick(random, [
      'at the submission',
      'before the end',
      'before the end',
      'after the end',
      'after the end',
    ])
    const member = random.integer(1, members)
    // The results reach the other machines later.
    const spanMs =
      moment === 'at the submission' ? 1500 : pick(random, machine === 'desk' ? [50, 300] : [300, 1200])
    const delayMs = random.integer(0, spanMs)
    const kinds = new Set([pick(random, mix), ...pick(random, [[], [], [pick(random, mix)]])])
    return mix
      .filter((kind) => kinds.has(kind))
      .map((kind): Fault => {
        const target = pick<Fault['target']>(random, ['data', machine === 'laptop' ? 'projects' : 'files'])
        const isLong = DISK_FAULTS.some((one) => one === kind) && random.float() < 0.2
        const lastsMs = isLong ? random.integer(5000, 12_000) : random.integer(200, 2500)
        return { kind, machine, target, moment, member, delayMs, lastsMs }
      })
  }

  function drawJob(kind: JobPlan['kind'], at: number, folder: string): JobPlan {
    const members = kind === 'array' || kind === 'shared' ? 3 : kind === 'server' ? 2 : 1
    const exitCode = kind === 'single' || kind === 'flood' ? pick(random, [0, 0, 42]) : 0
    return {
      name: `${kind}-${at}`,
      kind,
      folder,
      startMs: at * JOB_EVERY_MS,
      runsMs: Array.from({ length: members }, () => random.integer(0, kind === 'checkpoint' ? 15_000 : 2000)),
      smallFiles: pick(random, [1, 5, 40]),
      largeBytes: pick(random, [5000, 50_000, 300_000]),
      exitCode,
      hasRetries: exitCode === 0 && kind !== 'server' && random.float() < 0.3,
      faults: [...drawFaults(members), ...drawFaults(members)],
    }
  }

  const jobs: JobPlan[] = []
  while (jobs.length < JOBS) {
    const kind = pick(random, [
      'single',
      'single',
      'array',
      'shared',
      'shared',
      'checkpoint',
      'after',
      'after',
      'server',
      'scratch',
    ])
    const last = jobs.at(-1)
    if (kind !== 'after') jobs.push(drawJob(kind, jobs.length, pick(random, FOLDERS)))
    else if (last?.exitCode === 0 && last.kind !== 'server')
      jobs.push(drawJob(kind, jobs.length, last.folder))
  }
  const flood = seed % FLOOD_EVERY_ROUNDS === 0 ? drawJob('flood', 0, 'flooded') : undefined
  return { seed, keeper, jobs, flood }
}

/** A task without faults, which takes a copy that the others have left. */
export const planNextJob = (name: string, folder: string): JobPlan => ({
  name,
  kind: 'single',
  folder,
  startMs: 0,
  runsMs: [0],
  smallFiles: 1,
  largeBytes: 5000,
  exitCode: 0,
  hasRetries: false,
  faults: [],
})
