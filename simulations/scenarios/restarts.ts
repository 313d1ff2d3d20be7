import type { Random } from '../../src/base/index.ts'
import { drawFaults } from '../faults/draw.ts'
import type { Fault, TimedFault } from '../faults/fault.ts'
import { HOME } from './parts.ts'
import type { Scenario } from './scenario.ts'

const CALM_MS = 700
const SAFETY_MS = 3200
/** Part of the runs in which a node never comes back. Their tasks are not bound, because a bound task would wait for it. */
const LEAVES_PART = 0.15
/** Part of the runs in which the submitter restarts too. They are long, because it may then wait 30 s for a copy of itself. */
const SUBMITTER_RESTARTS_PART = 0.15

/** Most restarts take less time than a lease has left, and some take longer. */
function drawRestart(random: Random, machine: number): TimedFault[] {
  const atMs = random.integer(CALM_MS, SAFETY_MS - 1)
  const forMs = random.integer(20, random.float() < 0.25 ? 3500 : 400)
  const fault: Fault =
    random.float() < 0.5
      ? { kind: 'restart', machine, forMs }
      : { kind: 'crash', how: 'process', machine, forMs }
  const faults: TimedFault[] = [{ atMs, fault }]
  const draw = random.float()
  // The guardian then knows of starts, output and ends that the disk lacks.
  if (draw < 0.3) faults.push({ atMs: atMs - 500, fault: { kind: 'disk-stall', machine, forMs: 550 } })
  // The next node then cannot renew the leases that it takes over.
  else if (draw < 0.45)
    faults.push({ atMs, fault: { kind: 'isolate', machine, ways: 'both', forMs: SAFETY_MS } })
  return faults
}

/** Runs are short, so that thousands of them take minutes. */
export const restarts: Scenario = {
  name: 'restarts',
  summary: '2 or 3 machines whose nodes crash and restart while their detached commands go on',
  plan: (random) => {
    const machines = random.float() < 0.75 ? 2 : 3
    const first = random.float() < SUBMITTER_RESTARTS_PART ? 0 : 1
    const faults = drawFaults({
      random: random.fork(),
      machines,
      fromMs: CALM_MS,
      untilMs: SAFETY_MS,
      everyMsMin: 600,
      mix: {
        ...(first === 0 && { crash: 2, stop: 2 }),
        sleep: 1,
        stall: 1,
        'disk-stall': 3,
        'disk-slow': 3,
        reset: 1,
        echo: 2,
        quarantine: 1,
      },
    })
    for (let left = random.integer(2, 4); left > 0; left--)
      faults.push(...drawRestart(random, random.integer(first, machines - 1)))
    const leaves = random.float() < LEAVES_PART
    if (leaves)
      faults.push({
        atMs: random.integer(2 * CALM_MS, SAFETY_MS - 1),
        fault: { kind: 'leave', machine: 1, how: 'process' },
      })
    return {
      ...HOME,
      hasSurvivors: true,
      hasOneUser: true,
      machines,
      config: { ...HOME.config, timings: { ...HOME.config.timings, stableLearnerMs: 200 } },
      leases: { ...HOME.leases, pauseMs: 100_000 },
      tasks: {
        kinds: leaves ? 'movable' : 'nights',
        pauseMs: 550,
        workMsMax: 2500,
        muchLines: 6000,
        retriesPart: 0,
      },
      safetyMs: SAFETY_MS,
      restWithinMs: 90_000,
      faults: faults.sort((one, other) => one.atMs - other.atMs),
    }
  },
}
