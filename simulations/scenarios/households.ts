import type { Random } from '../../src/base/index.ts'
import { drawFaults, type FaultMix } from '../faults/draw.ts'
import type { Fault, TimedFault } from '../faults/fault.ts'
import { drawRaftOptions, drawTimings, HOME, LEASE_TTL_MS } from './parts.ts'
import type { Plan, Scenario } from './scenario.ts'

const DAY_MS = 9000
const NIGHT_MS = 11_000
const DAYS = 2
const SAFETY_MS = DAYS * (DAY_MS + NIGHT_MS)
/** Machines go off and come back within this time of each other. */
const DUSK_MS = 2000
const LAPTOP_PART = 0.4
const OFF_AT_NIGHT_PART = { laptop: 0.9, other: 0.35 } as const
const TASKS = 40

/** Two to four machines of which most are off at night, with or without notice, while tasks run that last for several leases. */
export const households: Scenario = {
  name: 'households',
  summary: '2 to 4 machines that follow days and nights, with tasks that have to go on meanwhile',
  plan: (random) =>
    householdWith(random, {
      crash: 2,
      stall: 1,
      'disk-stall': 1,
      reset: 2,
      cut: 2,
      block: 1,
      isolate: 2,
      move: 1,
      echo: 4,
    }),
}

/** The same households, in which the journal of a submitter goes back in time. */
export const olderJournals: Scenario = {
  name: 'older-journals',
  summary: 'households whose submitters are restored from older copies, or exist twice',
  plan: (random) => {
    if (random.float() < 0.5) {
      const plan = householdWith(random, { 'journal-restore': 8, cut: 2, isolate: 3, crash: 1 })
      return { ...plan, journalsGoBack: true }
    }
    // A whole disk is restored only while the other machines are on (`restored-disks.ts`).
    const plan = { ...householdWith(random, {}), machines: 3, laptops: [], journalsGoBack: true }
    const mix = { 'disk-restore': 6, double: 2, cut: 2, isolate: 3, sleep: 1 }
    // Commands on a machine that exists twice are not judged, so it is always the same one.
    const faults = faultsOf(random, plan.machines, mix).map(({ atMs, fault }) => ({
      atMs,
      fault: fault.kind === 'double' ? { ...fault, machine: 0 } : fault,
    }))
    return { ...plan, faults }
  },
}

/** Tasks that begin under a lease, because a voter is spare, and are bound later. Random faults rarely come in these orders. */
export const lateBindings: Scenario = {
  name: 'late-bindings',
  summary: 'long tasks that lose their majority, or whose submitter forgets that it has bound them',
  plan: (random) => ({
    ...householdWith(random, {}),
    laptops: [],
    safetyMs: 28_000,
    tasks: { pauseMs: 2000, workMsMax: 25_000, kinds: 'nights' },
    ...drawLateBinding(random),
  }),
}

function drawLateBinding(random: Random): Partial<Plan> {
  const draw = random.float()
  if (draw < 0.4) return majorityGoes(random)
  if (draw < 0.6) return CANCEL_IS_LATE
  return draw < 0.8 ? journalForgets(random) : JOURNAL_LACKS_ATTEMPT
}

/** The submitter offers a task again at the moment when it meets the worker that runs it. */
const JOURNAL_LACKS_ATTEMPT: Partial<Plan> = {
  machines: 2,
  journalsGoBack: true,
  safetyMs: 14_000,
  tasks: { pauseMs: 700, workMsMax: 25_000, kinds: 'nights' },
  faults: [
    { atMs: 1500, fault: { kind: 'journal-restore', machine: 0, afterMs: 3500, forMs: 100 } },
    { atMs: 4800, fault: { kind: 'cut', from: 0, to: 1, forMs: 7500 } },
  ],
}

/** No lease protects an attempt that the journal lacks, and its worker does not hear that it should end it. */
const CANCEL_IS_LATE: Partial<Plan> = {
  machines: 4,
  neverVote: [1, 2, 3],
  paths: { ...HOME.paths, delayMsMin: 25, delayMsMax: 30 },
  journalsGoBack: true,
  safetyMs: 16_000,
  faults: [
    { atMs: 2000, fault: { kind: 'stop', machine: 0, forMs: 14_000 } },
    {
      atMs: 4000,
      fault: { kind: 'journal-restore', machine: 1, afterMs: 3500, forMs: 100, reachesWorkers: true },
    },
    // A stall belongs to one connection, and the time of the restart is not known in advance.
    ...Array.from(
      { length: 80 },
      (_, at): TimedFault => ({
        atMs: 7500 + 50 * at,
        fault: { kind: 'stall-stream', from: 1, to: 2, protocol: 'task', forMs: 5000 },
      }),
    ),
  ],
}

const majorityGoes = (random: Random): Partial<Plan> => ({
  machines: 4,
  faults: [0, 1].map((machine) => ({
    atMs: 13_000 + 2000 * machine,
    fault: goesOff(random, machine, 13_000),
  })),
})

/** The submitter, machine 0, binds its tasks while machine 2 is off. Its journal goes back while the worker, machine 1, is cut off. */
const journalForgets = (random: Random): Partial<Plan> => ({
  machines: 3,
  journalsGoBack: true,
  faults: [
    {
      atMs: 6000,
      fault: { kind: 'journal-restore', machine: 0, afterMs: 7500, forMs: random.integer(50, 500) },
    },
    { atMs: 9000, fault: { kind: 'stop', machine: 2, forMs: 3000 } },
    { atMs: 13_000, fault: { kind: 'split', group: [1], isLoud: true, forMs: 15_000 } },
  ],
})

function householdWith(random: Random, mix: FaultMix): Plan {
  const machines = random.integer(2, 4)
  const laptops = Array.from({ length: machines }, (_, at) => at).filter(() => random.float() < LAPTOP_PART)
  const faults = [...nightsOf(random.fork(), machines, laptops), ...faultsOf(random, machines, mix)]
  return {
    ...HOME,
    config: { ...HOME.config, timings: drawTimings(random) },
    raftOptions: drawRaftOptions(random),
    machines,
    laptops,
    leases: { keys: 1, ttlMs: LEASE_TTL_MS, pauseMs: SAFETY_MS },
    tasks: { pauseMs: (SAFETY_MS * machines) / TASKS, workMsMax: NIGHT_MS, kinds: 'nights' },
    safetyMs: SAFETY_MS,
    restWithinMs: 120_000,
    faults: faults.toSorted((one, other) => one.atMs - other.atMs),
  }
}

const faultsOf = (random: Random, machines: number, mix: FaultMix): TimedFault[] =>
  drawFaults({ random: random.fork(), machines, fromMs: 1500, untilMs: SAFETY_MS, everyMsMin: 1200, mix })

function nightsOf(random: Random, machines: number, laptops: readonly number[]): TimedFault[] {
  const faults: TimedFault[] = []
  for (let day = 0; day < DAYS; day++) {
    for (let machine = 0; machine < machines; machine++) {
      if (random.float() >= OFF_AT_NIGHT_PART[laptops.includes(machine) ? 'laptop' : 'other']) continue
      const atMs = day * (DAY_MS + NIGHT_MS) + DAY_MS + random.integer(0, DUSK_MS)
      faults.push({ atMs, fault: goesOff(random, machine, NIGHT_MS - random.integer(0, DUSK_MS)) })
    }
  }
  return faults
}

function goesOff(random: Random, machine: number, forMs: number): Fault {
  const draw = random.float()
  if (draw < 0.5) return { kind: 'sleep', machine, forMs }
  return draw < 0.8 ? { kind: 'stop', machine, forMs } : { kind: 'crash', machine, how: 'power', forMs }
}
