import type { Random } from '../../src/base/index.ts'
import type { Fault } from '../faults/fault.ts'
import { drawTimings, HOME, LEASE_TTL_MS } from './parts.ts'
import type { Scenario } from './scenario.ts'

const CALM_MS = 3000
const FAILOVER_EVERY_MS = 1300
const FAILOVERS = 8

/** Every fault strikes the leader. Slow paths make elections overlap, and a short log makes the former leader need a snapshot. */
export const failovers: Scenario = {
  name: 'failovers',
  summary: '3 busy machines whose leader is lost every second, on slow paths and with a short log',
  plan: (random) => ({
    ...HOME,
    config: { ...HOME.config, timings: { ...drawTimings(random), stableLearnerMs: 200 } },
    raftOptions: { compactEntriesMax: 10 },
    paths: { ...HOME.paths, delayMsMax: random.integer(10, 80), spikePart: 0.05 },
    leases: { keys: 3, ttlMs: LEASE_TTL_MS, pauseMs: 100 },
    // The paths stay slow after the faults, so a task may lose its lease and begin again.
    restWithinMs: 40_000,
    safetyMs: CALM_MS + FAILOVERS * FAILOVER_EVERY_MS,
    faults: Array.from({ length: FAILOVERS }, (_, at) => ({
      atMs: CALM_MS + at * FAILOVER_EVERY_MS,
      fault: drawLoss(random),
    })),
  }),
}

function drawLoss(random: Random): Fault {
  const [machine, forMs, draw] = ['leader', random.integer(100, 2500), random.float()] as const
  if (draw < 0.4) return { kind: 'crash', machine, how: 'process', forMs }
  if (draw < 0.7) return { kind: 'isolate', machine, ways: 'both', forMs }
  return { kind: 'stall', machine, forMs }
}
