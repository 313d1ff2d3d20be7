/** The cases: what happens to the members in a run. To add one, write an entry here. */
import type { Ending } from './facts.ts'
import { LAN, type PathQuality } from './paths.ts'
import type { Script, Stage } from './stage.ts'

export interface Case {
  readonly name: string
  readonly summary: string
  readonly quality: PathQuality
  /** Simulated length of a run unless `--hours` is given. */
  readonly hours: (nodes: number) => number
  readonly script: (stage: Stage) => Script
}

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS
/** If a death or an agreement takes longer, it counts as never reached. */
const TIMEOUT_MS = 5 * MINUTE_MS

/** About the same number of member-hours for each size, but long enough for the heartbeats of a large mesh. */
const usualHours = (nodes: number): number => Math.max(0.15, 30 / nodes)

const UPTIME_MEAN_MS = 10 * MINUTE_MS
const DOWNTIME_MEAN_MS = 2 * MINUTE_MS
const SLOW_RATIO = 0.1
/** According to Lifeguard §V a slow member is blocked for 128 ms to 32 s, and then runs for 1 ms to 16 s. */
const BLOCKED_MS = [128, 32_768] as const
const RUNNING_MS = [1, 16_384] as const
const STARVED_MS = [100, 6000] as const
const SERVED_MS = [10, 1000] as const
const CUT_RATIO = 0.03
const CUT_FOR_MS = 5 * MINUTE_MS
const SLEEP_MS = 20 * MINUTE_MS
const WAKE_WITHIN_MS = 2 * SECOND_MS

const steady = (name: string, quality: Partial<PathQuality>, summary: string): Case => ({
  name,
  summary,
  quality: { ...LAN, ...quality },
  hours: usualHours,
  script: rest,
})

const crashes = (name: string, how: Ending, summary: string): Case => ({
  name,
  summary,
  quality: LAN,
  hours: () => 0.5,
  script: (stage) => crashOneAfterAnother(stage, how),
})

export const CASES: readonly Case[] = [
  ...[0, 1, 5, 10, 20, 30].map((percent) =>
    steady(
      `steady-${percent}`,
      { lossRatio: percent / 100 },
      `all members are healthy; ${percent} % of the messages are lost`,
    ),
  ),
  ...[5, 20].map((percent) =>
    steady(
      `tcp-${percent}`,
      { lossRatio: percent / 100, loss: 'resend' },
      `all members are healthy; ${percent} % of the messages are lost and resent, as by TCP`,
    ),
  ),
  crashes('crash-silent', 'silent', 'one member after another loses its power'),
  crashes('crash-closed', 'closed', 'one member after another is killed; its kernel closes its connections'),
  {
    name: 'asymmetric',
    summary:
      'paths lose 0 to 30 % of the messages, and 3 % of them work in one direction only, different ones every five minutes',
    quality: { ...LAN, lossRatio: 0.3, isUneven: true },
    hours: usualHours,
    script: cutPaths,
  },
  {
    name: 'slow-observers',
    summary: 'a tenth of the members repeatedly freeze for 0.1 to 32 s and run for up to 16 s',
    quality: LAN,
    // Long enough to detect a rate of one false death in 500 member-hours (`targets.ts`).
    hours: (nodes) => Math.max(0.15, 600 / nodes),
    script: slowObservers,
  },
  {
    name: 'overload',
    summary: 'every other minute, all members repeatedly wait 0.1 to 6 s for the CPU and run for up to 1 s',
    quality: LAN,
    hours: usualHours,
    script: overload,
  },
  {
    name: 'churn',
    summary: 'each member runs for ten minutes on average, and then leaves, is killed or loses its power',
    quality: { ...LAN, lossRatio: 0.01 },
    hours: usualHours,
    script: churn,
  },
  {
    name: 'flapping',
    summary: 'a tenth of the members repeatedly lose their network for 1 to 10 s',
    quality: { ...LAN, lossRatio: 0.01 },
    hours: usualHours,
    script: flapping,
  },
  {
    name: 'wake-up',
    summary: 'half of the members, then all, sleep for twenty minutes and wake up together',
    quality: LAN,
    hours: () => 1,
    script: wakeUp,
  },
  {
    name: 'partition',
    summary: 'the network splits into two halves, and is healed after an hour',
    quality: LAN,
    hours: () => 1,
    script: partition,
  },
]

export const caseNamed = (name: string): Case | undefined => CASES.find((one) => one.name === name)

function* rest(stage: Stage): Script {
  yield stage.leftMs
}

function* crashOneAfterAnother(stage: Stage, how: Ending): Script {
  const { world, judge, random } = stage
  while (stage.leftMs > 0) {
    const [node] = stage.some(1) as [number]
    const detection = judge.expectDetection(node, world.now)
    stage.detections.push(detection)
    world.end(node, how)
    yield* stage.waitFor(() => detection.everywhereMs !== undefined, TIMEOUT_MS)
    yield 5 * SECOND_MS
    world.start(node)
    yield* stage.waitFor(() => judge.isAgreed(), TIMEOUT_MS)
    yield 5 * SECOND_MS + random.float() * 5 * SECOND_MS
  }
}

function* cutPaths(stage: Stage): Script {
  const { world, random, nodes } = stage
  while (stage.leftMs > 0) {
    const cuts: [number, number][] = []
    for (let from = 0; from < nodes; from += 1)
      for (let to = 0; to < nodes; to += 1)
        if (from !== to && random.float() < CUT_RATIO) cuts.push([from, to])
    for (const [from, to] of cuts) world.cut(from, to, true)
    yield CUT_FOR_MS
    for (const [from, to] of cuts) world.cut(from, to, false)
  }
}

function* slowObservers(stage: Stage): Script {
  for (const node of stage.some(Math.ceil(stage.nodes * SLOW_RATIO))) stage.play(slow(stage, node))
  yield stage.leftMs
}

function* slow(stage: Stage, node: number): Script {
  const { world } = stage
  for (;;) {
    yield stage.anyMagnitude(RUNNING_MS)
    world.block(node)
    yield stage.anyMagnitude(BLOCKED_MS)
    world.unblock(node)
  }
}

function* overload(stage: Stage): Script {
  while (stage.leftMs > 0) {
    yield MINUTE_MS
    for (let node = 0; node < stage.nodes; node += 1) stage.play(starve(stage, node, MINUTE_MS))
    yield MINUTE_MS
  }
}

function* starve(stage: Stage, node: number, forMs: number): Script {
  const { world } = stage
  for (const until = world.now + forMs; world.now < until;) {
    yield stage.anyMagnitude(SERVED_MS)
    world.block(node)
    yield stage.anyMagnitude(STARVED_MS)
    world.unblock(node)
  }
}

function* churn(stage: Stage): Script {
  for (let node = 0; node < stage.nodes; node += 1) stage.play(comeAndGo(stage, node))
  yield stage.leftMs
}

function* comeAndGo(stage: Stage, node: number): Script {
  const endings: readonly [Ending, Ending, Ending] = ['leave', 'closed', 'silent']
  for (;;) {
    yield stage.exponentialMs(UPTIME_MEAN_MS)
    stage.world.end(node, endings[stage.random.integer(0, 2)] as Ending)
    yield stage.exponentialMs(DOWNTIME_MEAN_MS)
    stage.world.start(node)
  }
}

function* flapping(stage: Stage): Script {
  for (const node of stage.some(Math.ceil(stage.nodes * SLOW_RATIO))) stage.play(flap(stage, node))
  yield stage.leftMs
}

function* flap(stage: Stage, node: number): Script {
  const { world, random } = stage
  for (;;) {
    yield (5 + random.float() * 15) * SECOND_MS
    world.setNetwork(node, false)
    yield (1 + random.float() * 9) * SECOND_MS
    world.setNetwork(node, true)
  }
}

function* wakeUp(stage: Stage): Script {
  const { world, random, nodes } = stage
  for (let round = 0; stage.leftMs > 0; round += 1) {
    const sleepers = stage.some(round % 2 === 0 ? Math.floor(nodes / 2) : nodes)
    for (const node of sleepers) world.sleep(node)
    yield SLEEP_MS
    for (const node of sleepers)
      world.stage(world.now + random.float() * WAKE_WITHIN_MS, () => world.wake(node))
    yield WAKE_WITHIN_MS
    yield* stage.converge(TIMEOUT_MS)
    yield MINUTE_MS
  }
}

function* partition(stage: Stage): Script {
  const { world, nodes } = stage
  const parts = new Uint8Array(nodes)
  for (const node of stage.some(Math.floor(nodes / 2))) parts[node] = 1
  world.partition(parts)
  yield stage.leftMs
  world.heal()
  yield* stage.converge(TIMEOUT_MS)
  yield MINUTE_MS
}
