import { drawFaults } from '../faults/draw.ts'
import { HOME, LEASE_TTL_MS } from './parts.ts'
import type { Scenario } from './scenario.ts'

const SAFETY_MS = 20_000
const CALM_MS = 1500

export const keepers: Scenario = {
  name: 'keepers',
  summary: 'a laptop hands tasks to 2 keepers and withdraws some, while all three crash, stop and sleep',
  plan: (random) => ({
    ...HOME,
    neverVote: [2],
    laptops: [2],
    // Slow disks make it likely that a fault strikes between two writes of one hand-over.
    disks: { ...HOME.disks, writeMsMin: 2, writeMsMax: random.integer(5, 40) },
    leases: { keys: 1, ttlMs: LEASE_TTL_MS, pauseMs: SAFETY_MS },
    tasks: undefined,
    handOverEveryMs: 200,
    safetyMs: SAFETY_MS,
    restWithinMs: 60_000,
    faults: drawFaults({
      random: random.fork(),
      machines: HOME.machines,
      fromMs: CALM_MS,
      untilMs: SAFETY_MS,
      everyMsMin: 300,
      mix: {
        crash: 6,
        stop: 2,
        sleep: 2,
        stall: 1,
        'disk-stall': 1,
        'disk-fail': 0.5,
        reset: 3,
        block: 2,
        isolate: 1,
        'stall-stream': 1,
      },
    }),
  }),
}
