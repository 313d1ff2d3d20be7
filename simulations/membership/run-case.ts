/**
 * Runs one case with one seed: the members start and reach agreement, then the script of the case runs and is judged.
 */
import { assert, Random } from '../../src/base/index.ts'
import type { MembershipOptions } from '../../src/membership/index.ts'
import type { Case } from './cases.ts'
import { Judge } from './judge.ts'
import { type Script, Stage } from './stage.ts'
import type { Outcome } from './statistics.ts'
import { World } from './world.ts'

export interface RunInit {
  readonly one: Case
  readonly options: MembershipOptions
  readonly nodes: number
  readonly seed: number
  /** `undefined` for the usual length of the case. */
  readonly hours: number | undefined
}

const HOUR_MS = 3_600_000
const START_WITHIN_MS = 2000
/** Limit for the start, until all members have heard of each other. */
const WARM_UP_MS_MAX = 1_800_000
/** Time until unneeded connections from the start are closed. */
const SETTLE_MS = 150_000
/** Mean time between two changes of a member's record, because a task starts or ends. */
const RECORD_MEAN_MS = 600_000

export function runCase({ one, options, nodes, seed, hours = one.hours(nodes) }: RunInit): Outcome {
  const random = new Random(seed)
  const judge = new Judge(nodes)
  const world = new World({
    nodes,
    options,
    quality: one.quality,
    random: random.fork(),
    facts: judge,
  })
  warmUp(world, judge, random)
  const fromMs = world.now
  const startDegreeMax = world.degreeMax
  const stage = new Stage(world, judge, random.fork(), fromMs + hours * HOUR_MS)
  world.resetMeasures()
  judge.begin(fromMs)
  for (let node = 0; node < nodes; node += 1) stage.play(changeRecords(stage, node))
  let isOver = false
  stage.play(one.script(stage), () => {
    isOver = true
  })
  while (!isOver) world.run(world.now + 1000)
  return { ...outcomeOf(world, judge, stage, world.now - fromMs), startDegreeMax }
}

function warmUp(world: World, judge: Judge, random: Random): void {
  for (let node = 0; node < world.nodes; node += 1)
    world.stage(random.float() * START_WITHIN_MS, () => world.start(node))
  world.run(START_WITHIN_MS)
  while (!judge.isAgreed() && world.now < WARM_UP_MS_MAX) world.run(world.now + 1000)
  world.run(world.now + SETTLE_MS)
}

function* changeRecords(stage: Stage, node: number): Script {
  for (let tasks = 1; ; tasks += 1) {
    yield stage.exponentialMs(RECORD_MEAN_MS)
    stage.world.changeRecord(node, tasks % 8)
  }
}

function outcomeOf(
  world: World,
  judge: Judge,
  stage: Stage,
  lastedMs: number,
): Omit<Outcome, 'startDegreeMax'> {
  assert(lastedMs > 0, 'a case takes time')
  const traffic = world.traffic.statistics()
  const { detections } = stage
  const found = (of: (one: (typeof detections)[number]) => number | undefined): number[] =>
    detections.map(of).filter((ms) => ms !== undefined)
  const everywhereMs = found((one) => one.everywhereMs)
  return {
    nodes: world.nodes,
    memberHours: judge.memberHours(world.now),
    errors: judge.errors,
    traffic,
    degreeMax: world.degreeMax,
    firstSuspicionMs: found((one) => one.firstSuspicionMs),
    firstDeadMs: found((one) => one.firstDeadMs),
    everywhereMs,
    missed: detections.length - everywhereMs.length,
    convergedMs: stage.convergedMs,
    unconverged: stage.unconverged,
    steps: world.steps,
    traces: [world.traceHash],
    busiestBytesPerSecond: (traffic.payloadBytesMax * 1000) / lastedMs,
  }
}
