/**
 * `bench detect`: measures how long it takes until the others know that a member is lost. After SIGKILL the kernel
 * closes the connections of the member, so the others can notice it at once. After SIGSTOP the member is silent but its
 * connections stay open, as with a cut cable, so only unanswered probes can tell.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { BenchFailure } from './bench-failure.ts'
import { median, rounded } from './stats.ts'

/** Pause after all members see each other again, in which suspicions, health values and reconnects settle. */
const SETTLE_MS = 5000
/** Time after which a lost member counts as never noticed. */
const NOTICED_WITHIN_MS = 120_000

/** Servers that watch each other, identified by index. */
export interface WatchGroup {
  readonly name: string
  readonly version: string
  readonly size: number
  start(): Promise<void>
  end(): Promise<void>
  /** Sets the one handler, which is called as soon as `observer` reports that `lost` is dead. */
  onLost(handler: (observer: number, lost: number) => void): void
  kill(member: number): Promise<void>
  /** Restarts a killed member. */
  revive(member: number): Promise<void>
  /** Sends SIGSTOP; `resume` sends SIGCONT. */
  pause(member: number): void
  resume(member: number): Promise<void>
  /** Resolves when all members see each other. */
  whole(): Promise<void>
}

/** Medians of the times from the signal until the first, and until the last, of the other members reports the death. */
export interface DetectStatistics {
  readonly killFirstMs: number
  readonly killAllMs: number
  readonly stopFirstMs: number
  readonly stopAllMs: number
}

interface DetectOptions {
  readonly rounds: number
  readonly say: (line: string) => void
}

/** For each of the others, the time of its report in milliseconds after the signal. */
type Noticed = ReadonlyMap<number, number>

/** The groups take turns, so that other load on the machine slows all of them alike. */
export async function benchDetect(
  groups: readonly WatchGroup[],
  { rounds, say }: DetectOptions,
): Promise<readonly DetectStatistics[]> {
  const runners = groups.map((group) => ({ group, kills: [] as Noticed[], stops: [] as Noticed[] }))
  for (let round = 1; round <= rounds; round += 1) {
    for (const { group, kills, stops } of runners) {
      const victim = round % group.size
      const kill = await strike(group, victim, (member) => group.kill(member))
      await group.revive(victim)
      const stop = await strike(group, victim, async (member) => group.pause(member))
      await group.resume(victim)
      kills.push(kill)
      stops.push(stop)
      say(`round ${round}  ${group.name.padEnd(8)} kill ${textOf(kill)}   stop ${textOf(stop)}`)
    }
  }
  return runners.map(({ kills, stops }) => statisticsOf(kills, stops))
}

async function strike(
  group: WatchGroup,
  victim: number,
  signal: (member: number) => Promise<void>,
): Promise<Noticed> {
  await group.whole()
  await sleep(SETTLE_MS)
  const noticed = new Map<number, number>()
  const all = Promise.withResolvers<void>()
  const from = performance.now()
  group.onLost((observer, lost) => {
    if (lost !== victim || observer === victim || noticed.has(observer)) return
    noticed.set(observer, performance.now() - from)
    if (noticed.size === group.size - 1) all.resolve()
  })
  await signal(victim)
  const late = sleep(NOTICED_WITHIN_MS, 'late' as const, { ref: false })
  if ((await Promise.race([all.promise, late])) === 'late')
    throw new BenchFailure(
      `${group.name}: ${noticed.size} of ${group.size - 1} noticed within ${NOTICED_WITHIN_MS} ms`,
    )
  return noticed
}

const firstOf = (noticed: Noticed): number => Math.min(...noticed.values())
const lastOf = (noticed: Noticed): number => Math.max(...noticed.values())
const textOf = (noticed: Noticed): string =>
  `${firstOf(noticed).toFixed(0).padStart(6)} to ${lastOf(noticed).toFixed(0).padStart(6)} ms`

export function statisticsOf(kills: readonly Noticed[], stops: readonly Noticed[]): DetectStatistics {
  return {
    killFirstMs: rounded(median(kills.map(firstOf)), 1),
    killAllMs: rounded(median(kills.map(lastOf)), 1),
    stopFirstMs: rounded(median(stops.map(firstOf)), 1),
    stopAllMs: rounded(median(stops.map(lastOf)), 1),
  }
}

/** Our results divided by those of the peer: below 1 is faster. */
export const detectRatio = (ours: DetectStatistics, peer: DetectStatistics): DetectStatistics => ({
  killFirstMs: rounded(ours.killFirstMs / peer.killFirstMs, 3),
  killAllMs: rounded(ours.killAllMs / peer.killAllMs, 3),
  stopFirstMs: rounded(ours.stopFirstMs / peer.stopFirstMs, 3),
  stopAllMs: rounded(ours.stopAllMs / peer.stopAllMs, 3),
})

export const detectLine = ({ killFirstMs, killAllMs, stopFirstMs, stopAllMs }: DetectStatistics): string =>
  `kill ${killFirstMs} ms (all ${killAllMs} ms)   stop ${stopFirstMs} ms (all ${stopAllMs} ms)`
