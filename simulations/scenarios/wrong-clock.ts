import type { Random } from '../../src/base/index.ts'
import type { TimedFault } from '../faults/fault.ts'
import { HOME } from './parts.ts'
import type { Plan, Scenario } from './scenario.ts'

/** Long enough that 7 % of it exceed the margin for the proof. */
const LEASE_TTL_MS = 12_000
const SAFETY_MS = 125_000
const RATE_ERROR = 0.07
/** The index of the virtual machine. It has no vote, so the others have a leader while it is away. */
const VIRTUAL = 3
/** It is away for longer than a lease each time, so that its tasks move. */
const AWAY_FROM_MS = [9000, 72_000, 102_000]
const AWAY_MS = { min: 14_000, max: 19_000 } as const
/** A node compares its clock when it connects, and a minute after its start. Its record then has to reach the others. */
export const NOTICED_BY_MS = 66_000
export const REPAIRED_AT_MS = SAFETY_MS - 1

export type WrongClock = 'stops' | 'slow' | 'fast'
const KINDS: readonly WrongClock[] = ['stops', 'slow', 'fast']

export function planWithClock(kind: WrongClock, random: Random): Plan {
  const away = AWAY_FROM_MS.flatMap((atMs, at): readonly TimedFault[] => {
    const forMs = random.integer(AWAY_MS.min, AWAY_MS.max)
    const isolated = { kind: 'isolate', machine: VIRTUAL, ways: 'both' } as const
    if (kind !== 'stops') return [{ atMs, fault: { ...isolated, forMs } }]
    // In the worst case it wakes without a network, and nobody can tell it that its leases have ended.
    const alone = at === 0 ? [{ atMs, fault: { ...isolated, forMs: forMs + LEASE_TTL_MS } }] : []
    return [{ atMs, fault: { kind: 'sleep', machine: VIRTUAL, forMs, stopsClock: true } }, ...alone]
  })
  // A task that waits for the machine and may move goes on waiting until the owner has repaired the clock.
  const repair: TimedFault = { atMs: REPAIRED_AT_MS, fault: { kind: 'stop', machine: VIRTUAL, forMs: 1000 } }
  const rate = kind === 'slow' ? 1 - RATE_ERROR : 1 + RATE_ERROR
  const drift: TimedFault = { atMs: 0, fault: { kind: 'clock-rate', machine: VIRTUAL, rate } }
  return {
    ...HOME,
    config: { ...HOME.config, leaseTtlMs: LEASE_TTL_MS },
    machines: VIRTUAL + 1,
    neverVote: [VIRTUAL],
    clocksAreUnbounded: true,
    overlaps: {
      overlapMsMax: (kind === 'stops' ? 1 : RATE_ERROR) * LEASE_TTL_MS,
      noticedByMs: NOTICED_BY_MS,
    },
    leases: { ...HOME.leases, pauseMs: 10_000 },
    tasks: { pauseMs: 4000, workMsMax: 3 * LEASE_TTL_MS, kinds: 'nights' },
    safetyMs: SAFETY_MS,
    restWithinMs: 10 * LEASE_TTL_MS,
    faults: [...(kind === 'stops' ? [] : [drift]), ...away, repair],
  }
}

/** The faults that users report of the clock under WSL2, on a machine that does not know of them in advance. */
export const wrongClock: Scenario = {
  name: 'wrong-clock',
  summary: '4 machines, of which one has a clock that stops during its sleep, or runs 7 % off',
  plan: (random) => planWithClock(KINDS[random.integer(0, KINDS.length - 1)] ?? 'stops', random),
}
