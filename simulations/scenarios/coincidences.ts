import { present, type Random } from '../../src/base/index.ts'
import type { Fault, TimedFault } from '../faults/fault.ts'
import { drawTimings, HOME, LEASE_TTL_MS } from './parts.ts'
import type { Scenario } from './scenario.ts'

const CALM_MS = 3500
const SAFETY_MS = 9000
const FOLLOWERS = [1, 2]

const at = (atMs: number, ...faults: readonly Fault[]): TimedFault[] =>
  faults.map((fault) => ({ atMs, fault }))

/** Machine 0 is the founder, and leads at first. */
const COINCIDENCES: readonly ((random: Random) => readonly TimedFault[])[] = [
  // The power fails in the middle of a write.
  (random) =>
    [1, 2, 0].flatMap((machine, round) => [
      ...at(CALM_MS + 2000 * round, { kind: 'disk-stall', machine, forMs: 400 }),
      ...at(CALM_MS + 2000 * round + 300, {
        kind: 'disk-damage',
        machine,
        damage: 'torn',
        forMs: random.integer(100, 300),
      }),
    ]),
  // Renewals reach the leader at about the time when their leases are due.
  (random) =>
    [CALM_MS, CALM_MS + 3000].flatMap((atMs) =>
      FOLLOWERS.flatMap((from) =>
        at(atMs, { kind: 'stall-stream', from, to: 0, protocol: 'rpc', forMs: random.integer(1400, 2000) }),
      ),
    ),
  // The answer to a grant is late, and no renewal gets through.
  (random) =>
    FOLLOWERS.flatMap((machine) => [
      ...at(CALM_MS, {
        kind: 'stall-stream',
        from: 0,
        to: machine,
        protocol: 'rpc',
        forMs: random.integer(1000, 2000),
      }),
      ...at(CALM_MS + 400, { kind: 'stall-stream', from: machine, to: 0, protocol: 'rpc', forMs: 4000 }),
    ]),
  // Two candidates that do not hear each other ask the same voter.
  () => [
    ...at(CALM_MS, { kind: 'cut', from: 1, to: 2, forMs: SAFETY_MS }),
    ...[0, 1500, 3000, 4500].flatMap((afterMs) =>
      [0, ...FOLLOWERS].flatMap((machine) =>
        at(CALM_MS + afterMs, { kind: 'crash', machine, how: 'process', forMs: 50 }),
      ),
    ),
  ],
  // The founder is cut off and restarts at about the time when the others get their votes.
  (random) =>
    at(
      random.integer(2650, 2900),
      { kind: 'split', group: [0], isLoud: true, forMs: 4000 },
      { kind: 'crash', machine: 0, how: 'process', forMs: 50 },
    ),
]

/** Faults that do harm only together, and that a random schedule rarely draws so. Slow disks widen the windows. */
export const coincidences: Scenario = {
  name: 'coincidences',
  summary: '3 machines with slow disks, and two faults that meet in a write, a renewal or an election',
  plan: (random) => ({
    ...HOME,
    config: { ...HOME.config, timings: { ...drawTimings(random), stableLearnerMs: 200 } },
    disks: { writeMsMin: 20, writeMsMax: 60, spikePart: 0 },
    paths: { ...HOME.paths, delayMsMax: 40 },
    leases: { keys: 12, ttlMs: LEASE_TTL_MS, pauseMs: 300 },
    safetyMs: SAFETY_MS,
    faults: present(
      COINCIDENCES[random.integer(0, COINCIDENCES.length - 1)],
      'a coincidence',
    )(random).toSorted((one, other) => one.atMs - other.atMs),
  }),
}
