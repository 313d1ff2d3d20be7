/**
 * `drill overlay --measure`: what a rented machine 80 ms away costs the machines at home, and how soon a command starts
 * on it. Rounds with it, without it and with a fourth machine at home take turns, so that other load slows all alike.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { present } from '../../../src/base/index.ts'
import { median, rounded } from '../../bench/stats.ts'
import { enrol } from '../../testbeds/form-mesh.ts'
import { DrillFailure } from '../drill-failure.ts'
import { measureOutput } from './measure-output.ts'
import { type HostName, ROUND_TRIP_MS } from './overlay-network.ts'
import type { OverlayWorld } from './overlay-world.ts'

const HOME = ['desk', 'nas', 'attic'] as const
type HomeName = (typeof HOME)[number]
const FOURTH = ['cellar', 'box'] as const

/**
 * Pause after all machines see each other again. A node that was stopped distrusts itself for some seconds, and then
 * confirms the loss of others later.
 */
const SETTLE_MS = 15_000
const COMMANDS = 15
/** Rounds in which box itself is lost, which takes a minute. */
const BOX_LOSSES = 2

/** Times in milliseconds from the fault until all machines at home knew of it. */
interface Loss {
  readonly killedMs: number
  readonly silentMs: number
}

interface Round extends Loss {
  readonly leaderMs: number
}

export async function measureOverlay(
  world: OverlayWorld,
  rounds: number,
  say: (text: string) => void,
): Promise<void> {
  await measureCommands(world, say)
  await measureOutput(world, say)
  await enrol(world.nodes.desk, world.nodes.cellar)
  await world.nodes.box.end('SIGTERM')
  const played = { alone: [] as Round[], cellar: [] as Round[], box: [] as Round[] }
  const far: Loss[] = []
  for (let round = 1; round <= rounds; round += 1) {
    played.alone.push(await play(world, round))
    say(`round ${round} alone: ${textOf(played.alone.slice(-1))}`)
    for (const name of FOURTH) {
      await world.nodes[name].up()
      await world.reaches('desk', name)
      played[name].push(await play(world, round))
      say(`round ${round} with ${name}: ${textOf(played[name].slice(-1))}`)
      if (name === 'box' && round <= BOX_LOSSES) far.push(await loseBox(world))
      await world.nodes[name].end('SIGTERM')
    }
  }
  say(`median alone: ${textOf(played.alone)}`)
  for (const name of FOURTH) say(`median with ${name}: ${textOf(played[name])}`)
  say(`median box itself: ${lossText(far)}`)
}

const textOf = (rounds: readonly Round[]): string =>
  `new leader after ${medianOf(rounds.map(({ leaderMs }) => leaderMs))}, ${lossText(rounds)}`

const lossText = (losses: readonly Loss[]): string =>
  `killed machine noticed after ${medianOf(losses.map(({ killedMs }) => killedMs))}, silent one after ${medianOf(losses.map(({ silentMs }) => silentMs))}`

const medianOf = (values: readonly number[]): string => `${Math.round(median(values))} ms`

async function play(world: OverlayWorld, round: number): Promise<Round> {
  const leader = await settled(world)
  const successor = since(world, async () => {
    const witness = present(witnessesOf(leader)[0], 'another machine')
    const seen = (await world.status(witness)).authority.leader
    return seen !== undefined && seen !== leader
  })
  const [leaderMs, killedMs] = await Promise.all([successor, untilKilledIsNoticed(world, leader)])
  await world.nodes[leader].up()
  await settled(world)
  const silentMs = await untilSilentIsNoticed(world, present(HOME[round % HOME.length], 'a machine at home'))
  return { leaderMs, killedMs, silentMs }
}

/** Loses the rented machine itself. */
async function loseBox(world: OverlayWorld): Promise<Loss> {
  await settled(world)
  const killedMs = await untilKilledIsNoticed(world, 'box')
  await world.nodes.box.up()
  for (const from of HOME) await world.reaches(from, 'box')
  await settled(world)
  return { killedMs, silentMs: await untilSilentIsNoticed(world, 'box') }
}

const witnessesOf = (lost: HostName): readonly HomeName[] => HOME.filter((name) => name !== lost)

async function untilKilledIsNoticed(world: OverlayWorld, name: HostName): Promise<number> {
  const noticed = since(world, () => isGone(world, name))
  await world.nodes[name].end('SIGKILL')
  return noticed
}

/** The node is silent while its connections stay open, as with a cut cable. */
async function untilSilentIsNoticed(world: OverlayWorld, name: HostName): Promise<number> {
  process.kill(world.nodes[name].pid, 'SIGSTOP')
  try {
    return await since(world, () => isGone(world, name))
  } finally {
    process.kill(world.nodes[name].pid, 'SIGCONT')
  }
}

/** Waits until the household is whole and leads itself. @returns the leader. */
async function settled(world: OverlayWorld): Promise<HomeName> {
  for (const from of HOME) for (const to of HOME) if (from !== to) await world.reaches(from, to)
  const leaderOf = async (): Promise<HomeName | undefined> => {
    const { leader, voters } = (await world.status('desk')).authority
    return voters.length === HOME.length && voters.every((name) => name !== 'box')
      ? HOME.find((name) => name === leader)
      : undefined
  }
  await world.until('the machines at home vote and lead', async () => (await leaderOf()) !== undefined)
  await sleep(SETTLE_MS)
  const leader = await leaderOf()
  if (leader === undefined) throw new DrillFailure('the leader changed without a fault')
  return leader
}

async function isGone(world: OverlayWorld, lost: HostName): Promise<boolean> {
  const seen = await Promise.all(witnessesOf(lost).map((from) => world.statusOf(from, lost)))
  return seen.every((status) => status === 'dead')
}

/** @returns the milliseconds from this call until the condition is true. */
async function since(world: OverlayWorld, condition: () => Promise<boolean>): Promise<number> {
  const startedAt = performance.now()
  await world.until('the others notice the fault', condition, 10)
  return performance.now() - startedAt
}

/** The command prints when it starts. All machines here share the clock of the kernel. */
async function measureCommands(world: OverlayWorld, say: (text: string) => void): Promise<void> {
  await settled(world)
  const startMs = { nas: [] as number[], box: [] as number[] }
  for (let turn = 0; turn <= COMMANDS; turn += 1)
    for (const on of ['nas', 'box'] as const) {
      const givenAt = performance.timeOrigin + performance.now()
      const printed = await world.run('desk', on, ['date', '+%s%N'])
      // The first command on each machine makes connections and compiles code.
      if (turn > 0) startMs[on].push(Number(printed) / 1e6 - givenAt)
    }
  const [near, far] = [median(startMs.nas), median(startMs.box)]
  const trips = rounded((far - near) / ROUND_TRIP_MS, 1)
  say(
    `a command starts after ${rounded(near, 0)} ms on the LAN and after ${rounded(far, 0)} ms on box: ${trips} round trips of ${ROUND_TRIP_MS} ms more`,
  )
}
