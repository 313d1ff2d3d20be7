import { drawFaults } from '../faults/draw.ts'
import { drawRaftOptions, drawTimings, HOME, LEASE_TTL_MS } from './parts.ts'
import type { Scenario } from './scenario.ts'

const SAFETY_MS = 50_000
const CALM_MS = 2500

export const schedules: Scenario = {
  name: 'schedules',
  summary:
    '3 machines with schedules that are due every second, under crashes, partitions and changes of leader',
  plan: (random) => ({
    ...HOME,
    config: { ...HOME.config, timings: drawTimings(random) },
    raftOptions: drawRaftOptions(random),
    leases: { keys: 1, ttlMs: LEASE_TTL_MS, pauseMs: SAFETY_MS },
    tasks: undefined,
    schedules: 4,
    safetyMs: SAFETY_MS,
    restWithinMs: 30_000,
    faults: drawFaults({
      random: random.fork(),
      machines: HOME.machines,
      fromMs: CALM_MS,
      untilMs: SAFETY_MS,
      everyMsMin: 700,
      mix: {
        crash: 4,
        stop: 1.5,
        sleep: 1.5,
        stall: 1,
        'disk-stall': 1,
        reset: 2,
        cut: 2,
        block: 2,
        isolate: 3,
        split: 1,
        'slow-path': 1,
      },
    }),
  }),
}
