/**
 * Makes one run. A plan and a seed determine the world, the workload and the schedule of faults. First the faults
 * strike (safety), then everything is healed and has to finish (liveness). The observers judge the run.
 */
import type { Random } from '../src/base/index.ts'
import { FaultInjector } from './faults/injector.ts'
import type { Observer } from './observation.ts'
import type { Plan } from './scenarios/scenario.ts'
import { Household } from './workload/household.ts'
import { Theft } from './workload/theft.ts'
import { World } from './world/world.ts'

/** How often the workload is checked for unfinished work. */
const REST_POLL_MS = 100
/** Number of consecutive checks that must find nothing, because work may still be on its way. */
const IDLE_POLLS = 5

export interface RunInit {
  readonly plan: Plan
  readonly random: Random
  readonly observers: readonly Observer[]
  /** Called after each event; `true` ends the run. */
  readonly isOver: () => boolean
}

export interface RunStatistics {
  /** Number of events. */
  readonly steps: number
  readonly simulatedMs: number
  /** Number of accepted tasks. */
  readonly lives: number
  /** Errors of nodes that no fault excuses. */
  readonly defects: readonly string[]
}

export async function runPlan({ plan, random, observers, isOver }: RunInit): Promise<RunStatistics> {
  const world = await World.create({
    random: random.fork(),
    names: Array.from({ length: plan.machines }, (_, at) => nameOf(at)),
    config: plan.config,
    neverVote: plan.neverVote.map(nameOf),
    laptops: plan.laptops?.map(nameOf),
    raftOptions: plan.raftOptions,
    hasSurvivors: plan.hasSurvivors,
    hasRelays: plan.hasRelays,
    paths: plan.paths,
    disks: plan.disks,
    clockRateSpread: plan.clockRateSpread,
    observers,
  })
  for (const at of plan.undialable ?? []) world.makeUndialable(world.machine(at))
  const household = new Household(world, plan, random.fork())
  const theft = new Theft(world, plan)
  const injector = new FaultInjector(world, plan.config.driftRatio / 2, {
    join: () => household.invite(),
    left: (machine) => household.left(machine),
    quarantine: (machine, on) => household.quarantine(machine, on),
    theft: (fault) => theft.happens(fault),
  })
  const ended = (): boolean => world.defects.length > 0 || isOver()
  world.observe({ type: 'phase', phase: 'safety' })
  injector.schedule(plan.faults)
  theft.start()
  household.start()
  await world.run(plan.safetyMs, ended)
  if (!ended()) await rest(world, plan, { injector, household, theft }, ended)
  return {
    steps: world.queue.steps,
    simulatedMs: world.queue.nowMs,
    lives: household.lives,
    defects: world.defects,
  }
}

const nameOf = (index: number): string => `m${index + 1}`

async function rest(
  world: World,
  plan: Plan,
  { injector, household, theft }: { injector: FaultInjector; household: Household; theft: Theft },
  ended: () => boolean,
): Promise<void> {
  injector.heal()
  world.observe({ type: 'phase', phase: 'heal' })
  household.stop()
  const { queue, network } = world
  const untilMs = queue.nowMs + plan.restWithinMs
  theft.answer()
  household.probe()
  for (let quiet = 0; quiet < IDLE_POLLS && queue.nowMs < untilMs && !ended();) {
    await world.run(queue.nowMs + REST_POLL_MS, ended)
    const isConnected = !network.isReconnecting && network.listApart().length === 0
    quiet = household.isAtRest && theft.isOver && isConnected ? quiet + 1 : 0
  }
  if (ended()) return
  theft.report()
  for (const [node, peer] of network.listApart())
    world.observe({ type: 'link-state', node, peer, state: 'apart' })
  world.observe({ type: 'phase', phase: 'end' })
}
