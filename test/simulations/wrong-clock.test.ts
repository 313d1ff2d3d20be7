/** The bounds that "Where P1 ends" states for a clock that stops, or runs 7 % off. */
import { expect, it } from 'vitest'
import type { Observer } from '../../simulations/observation.ts'
import { runSeed } from '../../simulations/run-seed.ts'
import type { Plan, Scenario } from '../../simulations/scenarios/index.ts'
import { NOTICED_BY_MS, planWithClock, type WrongClock } from '../../simulations/scenarios/wrong-clock.ts'
import { peerOf } from '../../simulations/world/foundation.ts'

const SEED = 4
const WRONG = peerOf('m4')

async function run(kind: WrongClock, change = (plan: Plan) => plan) {
  const offered = { bound: 0, movable: 0 }
  const observer: Observer = {
    observe: (one) => {
      if (one.type !== 'task-recorded' || one.state !== 'offered' || one.atMs < NOTICED_BY_MS) return
      if (one.worker === WRONG && one.node !== WRONG) offered[one.isBound ? 'bound' : 'movable'] += 1
    },
  }
  const scenario = {
    name: kind,
    summary: '',
    plan: (random) => change(planWithClock(kind, random)),
  } satisfies Scenario
  const { violation } = await runSeed({ scenario, seed: SEED, observers: [observer] })
  return { violation, ...offered }
}

it.each<WrongClock>(['stops', 'slow', 'fast'])(
  '4 machines, one clock %s: tasks overlap only within the bound, and it gets no movable task once it was noticed',
  async (kind) => {
    const { violation, bound, movable } = await run(kind)
    expect({ violation, movable }).toEqual({ violation: undefined, movable: 0 })
    expect(bound).toBeGreaterThan(0)
  },
)

it.each<WrongClock>(['stops', 'slow'])(
  '4 machines, one clock %s: tasks go on overlapping if the nodes do not compare their clocks',
  async (kind) => {
    const blind = await run(kind, (plan) => ({ ...plan, config: { ...plan.config, leaseClock: 'reliable' } }))
    expect(blind.violation?.checker).toBe('bounded-overlap')
    expect(blind.movable).toBeGreaterThan(0)
  },
)
