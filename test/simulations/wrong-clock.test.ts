/** The bounds that "Where P1 ends" states for a clock that stops, or runs 7 % off. */
import { expect, it } from 'vitest'
import type { Observer } from '../../simulations/observation.ts'
import { runSeed } from '../../simulations/run-seed.ts'
import type { Plan, Scenario } from '../../simulations/scenarios/index.ts'
import {
  NOTICED_BY_MS,
  planWithClock,
  REPAIRED_AT_MS,
  type WrongClock,
} from '../../simulations/scenarios/wrong-clock.ts'
import { peerOf } from '../../simulations/world/foundation.ts'

/** A slow clock leads to an overlap in about four runs of five, and any change to the nodes draws the runs anew. */
const SEEDS = [1, 2, 3, 4, 5] as const
const WRONG = peerOf('m4')

async function run(kind: WrongClock, seed: number, change = (plan: Plan) => plan) {
  const offered = { bound: 0, movable: 0 }
  const observer: Observer = {
    observe: (one) => {
      if (one.type !== 'task-recorded' || one.state !== 'offered') return
      if (one.atMs < NOTICED_BY_MS || one.atMs >= REPAIRED_AT_MS) return
      if (one.worker === WRONG && one.node !== WRONG) offered[one.isBound ? 'bound' : 'movable'] += 1
    },
  }
  const scenario = {
    name: kind,
    summary: '',
    plan: (random) => change(planWithClock(kind, random)),
  } satisfies Scenario
  const { violation } = await runSeed({ scenario, seed, observers: [observer] })
  return { violation, ...offered }
}

it.each<WrongClock>(['stops', 'slow', 'fast'])(
  '4 machines, one clock %s: tasks overlap only within the bound, and it gets no movable task once it was noticed',
  async (kind) => {
    const { violation, bound, movable } = await run(kind, SEEDS[0])
    expect({ violation, movable }).toEqual({ violation: undefined, movable: 0 })
    expect(bound).toBeGreaterThan(0)
  },
)

it.each<WrongClock>(['stops', 'slow'])(
  '4 machines, one clock %s: tasks go on overlapping if the nodes do not compare their clocks',
  async (kind) => {
    let blind: Awaited<ReturnType<typeof run>> | undefined
    for (const seed of SEEDS) {
      blind = await run(kind, seed, (plan) => ({
        ...plan,
        config: { ...plan.config, leaseClock: 'reliable' },
      }))
      if (blind.violation) break
    }
    expect(blind?.violation?.checker).toBe('bounded-overlap')
    expect(blind?.movable).toBeGreaterThan(0)
  },
)
