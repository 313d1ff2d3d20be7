import { drawFaults } from '../faults/draw.ts'
import type { TimedFault } from '../faults/fault.ts'
import { HOME } from './parts.ts'
import type { Scenario } from './scenario.ts'

const SAFETY_MS = 60_000

/** A laptop that listens on no network, beside machines that are shut down in good order and start again. */
export const oneWay: Scenario = {
  name: 'one-way',
  summary: '2 to 4 machines, of which one cannot be dialled, with orderly restarts',
  plan: (random) => {
    const machines = random.integer(2, 4)
    // Only one, because two such machines can never connect to each other.
    const undialable = [machines - 1]
    const restart: TimedFault = {
      atMs: random.integer(3000, 20_000),
      fault: { kind: 'stop', machine: random.integer(0, machines - 2), forMs: random.integer(500, 15_000) },
    }
    const mix = { stop: 4, crash: 2, sleep: 2, move: 1, reset: 1 }
    const others = drawFaults({
      random: random.fork(),
      machines,
      fromMs: 3000,
      untilMs: SAFETY_MS,
      everyMsMin: 4000,
      mix,
    })
    return {
      ...HOME,
      machines,
      undialable,
      laptops: undialable,
      leases: { ...HOME.leases, pauseMs: 5000 },
      tasks: { ...HOME.tasks, pauseMs: 10_000 },
      safetyMs: SAFETY_MS,
      grantWithinMs: 30_000,
      restWithinMs: 60_000,
      faults: [restart, ...others].toSorted((one, other) => one.atMs - other.atMs),
    }
  },
}
