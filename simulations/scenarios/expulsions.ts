import type { Random } from '../../src/base/index.ts'
import { drawFaults } from '../faults/draw.ts'
import type { Fault, TimedFault } from '../faults/fault.ts'
import { drawRaftOptions, drawTimings, HOME, LEASE_TTL_MS } from './parts.ts'
import type { Scenario } from './scenario.ts'

const SAFETY_MS = 5500
/** When a mesh of several machines has its voters. */
const CALM_MS = 1500

/**
 * Machines are stolen, and the owner and the thief expel each other's machines while some of them are cut off or away. In a
 * third of the runs the stolen ones are the majority, so that others have to take over, perhaps on two sides of a partition.
 */
export const expulsions: Scenario = {
  name: 'expulsions',
  summary:
    '3 to 5 machines, of which one or most are stolen; machines that are cut off or away while others are expelled',
  plan: (random) => {
    const machines = random.integer(3, 5)
    const thief = random.integer(0, machines - 1)
    const others = drawFaults({
      random: random.fork(),
      machines,
      fromMs: CALM_MS,
      untilMs: SAFETY_MS,
      everyMsMin: 800,
      mix: { crash: 1, stop: 0.5, sleep: 0.5, reset: 0.5, cut: 2, block: 1, isolate: 2, split: 2 },
    })
    const timings = { ...drawTimings(random), stableLearnerMs: random.integer(200, 600), raftTickMs: 50 }
    const raftOptions = drawRaftOptions(random)
    const theft = drawTheft(random.fork(), machines, thief)
    const more = random.float() < 1 / 3 ? Math.ceil(machines / 2) - 1 : 0
    const stolen = Array.from({ length: more + 1 }, (_, at) => (thief + at) % machines)
    return {
      ...HOME,
      config: { ...HOME.config, timings },
      raftOptions,
      machines,
      stolen,
      leases: { keys: 2, ttlMs: LEASE_TTL_MS, pauseMs: more > 0 ? 800 : 2500 },
      tasks: { pauseMs: 5000, workMsMax: 1000, kinds: 'work' },
      // A machine that took over and then lost its power waits until its former process has certainly ended, and then for leases.
      grantWithinMs: 11_000,
      restWithinMs: 16_000,
      safetyMs: more > 0 ? SAFETY_MS + 1000 : SAFETY_MS,
      faults: [...theft, ...drawLosses(random.fork(), machines, stolen), ...others].sort(
        (a, b) => a.atMs - b.atMs,
      ),
    }
  },
}

/** The owner expels all stolen machines, on one of those that he still has, or on two sides of a partition. */
function drawLosses(random: Random, machines: number, stolen: readonly number[]): readonly TimedFault[] {
  const left = Array.from({ length: machines }, (_, at) => at).filter((at) => !stolen.includes(at))
  const [desk = 0] = left
  const isCutOff = random.float() < 0.5
  if (stolen.length === 1) return []
  const cut: Fault = { kind: 'split', group: [desk], isLoud: random.float() < 0.5, forMs: SAFETY_MS }
  const commands = (isCutOff ? left : [desk]).map((machine, at) => ({
    atMs: random.integer(CALM_MS, at === 0 ? SAFETY_MS / 2 : SAFETY_MS),
    fault: { kind: 'expel', machine, subject: stolen[0] ?? 0 } as const,
  }))
  if (isCutOff) return [{ atMs: CALM_MS, fault: cut }, ...commands]
  // The log of the stolen machines reaches the others late.
  const firstMs = Math.min(...commands.map(({ atMs }) => atMs))
  const stalls = stolen.flatMap((from) =>
    left.map((to) => ({
      atMs: Math.max(CALM_MS, firstMs - random.integer(100, 900)),
      fault: { kind: 'stall-stream', from, to, protocol: 'raft', forMs: SAFETY_MS } as const,
    })),
  )
  return random.float() < 0.5 ? [...stalls, ...commands] : commands
}

function drawTheft(random: Random, machines: number, thief: number): readonly TimedFault[] {
  const other = (): number => (thief + random.integer(1, machines - 1)) % machines
  /** The machine on which the owner notices the theft. The thief tries to be faster. */
  const desk = other()
  const faults: TimedFault[] = []
  const perhaps = (part: number, fault: () => Fault): void => {
    if (random.float() < part) faults.push({ atMs: random.integer(CALM_MS, SAFETY_MS), fault: fault() })
  }
  // In the other runs the owner notices the theft after the faults.
  perhaps(0.7, () => ({ kind: 'expel', machine: desk, subject: thief }))
  perhaps(0.2, () => ({ kind: 'expel', machine: other(), subject: thief }))
  // Without a second voter, nobody could answer.
  if (machines > 3) perhaps(0.4, () => ({ kind: 'expel', machine: thief, subject: other() }))
  perhaps(0.3, () => ({ kind: 'sabotage', machine: thief, subject: other() }))
  if (machines > 3) perhaps(0.3, () => ({ kind: 'smuggle', machine: thief, subject: desk }))
  perhaps(0.3, () => ({ kind: 'use-invite' }))
  for (let at = 0; at < 2; at++)
    perhaps(0.3, () => ({
      kind: 'away',
      machine: random.integer(0, machines - 1),
      forMs: random.integer(500, 6000),
      days: random.integer(30, 300),
    }))
  const typed = faults.find(({ fault }) => fault.kind === 'expel' && fault.machine === desk)
  if (typed === undefined || random.float() > 0.3) return faults
  // The machine that has made the invite crashes before a leader has used it up.
  const inviter = thief === 0 ? 1 : 0
  const crash = { kind: 'crash', machine: inviter, how: 'process', forMs: random.integer(10, 100) } as const
  faults.push({ atMs: typed.atMs + random.integer(10, 200), fault: crash })
  faults.push({ atMs: CALM_MS, fault: { kind: 'use-invite' } })
  return faults
}
