/**
 * `bench leases`: measures grants per second and the latency of a grant. Rounds of the contestants alternate, so that
 * other load on the machine slows all of them alike. Each result is the median of its rounds.
 */
import { assert } from '../../src/base/index.ts'
import type { Contestant } from './contestant.ts'
import type { EtcdCluster } from './etcd-cluster.ts'
import type { Measured } from './load.ts'
import type { LoadProcess } from './load-process.ts'
import { cpuMsOf } from './process-usage.ts'
import { median, rounded } from './stats.ts'

const WARM_UP_MS = 1000

/** CPU time per grant and its release, which decides the rate on a machine with few cores. */
interface CpuPerGrant {
  readonly serverCpuMsPerGrant: number
  readonly loadCpuMsPerGrant: number
}

export interface LeaseStatistics extends Measured, CpuPerGrant {
  /** Grants per second of each round. */
  readonly rounds: readonly number[]
}

export interface Entrant {
  readonly label: string
  readonly contestant: Contestant
  readonly load: LoadProcess
}

interface LeaseOptions {
  readonly rounds: number
  readonly seconds: number
  readonly clients: number
  readonly say: (line: string) => void
  /** If false, there is a round 0, which does not count. */
  readonly isWarm?: boolean
  /** Length of round 0. The default is that of the other rounds. */
  readonly compileSeconds?: number
}

interface LeaseResults {
  readonly ours: LeaseStatistics
  /** `lease` does the same work as ours, and `txn` uses the form that is fastest for etcd. */
  readonly peer?: { readonly txn: LeaseStatistics; readonly lease: LeaseStatistics }
}

export async function benchLeases(
  ours: Contestant,
  peer: EtcdCluster | undefined,
  options: LeaseOptions,
): Promise<LeaseResults> {
  const entrants: Entrant[] = [{ label: 'populi', contestant: ours, load: await ours.openLoad() }]
  if (peer !== undefined)
    entrants.push(
      { label: 'etcd', contestant: peer, load: await peer.openLoad('lease') },
      { label: 'etcd, shared lease', contestant: peer, load: await peer.openLoad('txn') },
    )
  const [own, lease, txn] = await benchRounds(entrants, options)
  assert(own !== undefined, 'we take part')
  return { ours: own, ...(lease && txn && { peer: { txn, lease } }) }
}

/** Measures the contestants in turns. Each load process ends afterwards. @returns the results of each, in order. */
export async function benchRounds(
  entrants: readonly Entrant[],
  options: LeaseOptions,
): Promise<readonly LeaseStatistics[]> {
  const measured = entrants.map((): RoundStatistics[] => [])
  for (let round = options.isWarm === false ? 0 : 1; round <= options.rounds; round += 1)
    for (const [index, entrant] of entrants.entries()) {
      const statistics = await runRound(entrant, round, options)
      if (round > 0) measured[index]?.push(statistics)
    }
  await Promise.all(entrants.map(({ load }) => load.end()))
  return measured.map(statistics)
}

type RoundStatistics = Measured & CpuPerGrant

async function runRound(entrant: Entrant, round: number, options: LeaseOptions): Promise<RoundStatistics> {
  const { load, contestant, label } = entrant
  const servers = (): number => contestant.pids().reduce((sum, pid) => sum + cpuMsOf(pid), 0)
  const before = { servers: servers(), load: cpuMsOf(load.pid) }
  const seconds = (round === 0 ? options.compileSeconds : undefined) ?? options.seconds
  const result = await load.measure(options.clients, WARM_UP_MS, seconds * 1000)
  // Both the CPU time and the number of grants include the warm-up. The last round trip is in neither.
  const grants = result.grantsPerSecond * (seconds + WARM_UP_MS / 1000)
  const cpu = {
    serverCpuMsPerGrant: rounded((servers() - before.servers) / grants, 3),
    loadCpuMsPerGrant: rounded((cpuMsOf(load.pid) - before.load) / grants, 3),
  }
  options.say(`round ${String(round).padStart(2)}  ${label.padEnd(22)} ${leaseLine({ ...result, ...cpu })}`)
  return { ...result, ...cpu }
}

export function leaseLine(one: RoundStatistics): string {
  const rate = one.grantsPerSecond.toFixed(0).padStart(6)
  const cpu = `${one.serverCpuMsPerGrant.toFixed(2)} + ${one.loadCpuMsPerGrant.toFixed(2)}`
  return `${rate} grants/s   p50 ${one.p50Ms.toFixed(2)} ms   p99 ${one.p99Ms.toFixed(2)} ms   CPU per grant ${cpu} ms`
}

function statistics(measured: readonly RoundStatistics[]): LeaseStatistics {
  const of = (key: keyof Measured | keyof CpuPerGrant): number =>
    rounded(median(measured.map((one) => one[key])), 3)
  return {
    grantsPerSecond: of('grantsPerSecond'),
    p50Ms: of('p50Ms'),
    p99Ms: of('p99Ms'),
    maxMs: of('maxMs'),
    serverCpuMsPerGrant: of('serverCpuMsPerGrant'),
    loadCpuMsPerGrant: of('loadCpuMsPerGrant'),
    rounds: measured.map(({ grantsPerSecond }) => grantsPerSecond),
  }
}
