/**
 * `bench facade`: measures the requests of old clients over HTTP, compared with leases of etcd over its own HTTP
 * interface. The rules are those of `leases.ts`: rounds in turns, each grant released before the next, only grants
 * counted, each group asked at its leader by the same client. Round 0 does not count. It is equally long for both, and
 * gives the runtime time to compile new code.
 */
import { present } from '../../src/base/index.ts'
import type { Bench, Report } from './bench.ts'
import type { EtcdCluster } from './etcd-cluster.ts'
import { benchRounds, type Entrant, type LeaseStatistics } from './leases.ts'
import { leaseRatio, nameOf, shapeOf, startGroups } from './lock-benches.ts'
import type { FacadeOperation } from './lock-service.ts'
import type { PopuliCluster } from './populi-cluster.ts'

/** Numbers of clients that are measured in addition to `--clients`. */
const ALONE = 1
const CROWD = 256
/**
 * Length of round 0. V8 needs this long to compile frequently used code. Without it, the first ten seconds would be a
 * quarter slower than the steady state of a server that runs for months.
 */
const COMPILE_SECONDS = 15

/**
 * Other writes of old clients. They are measured at `--clients`, and only for us, because etcd has nothing comparable.
 */
const OTHERS = ['join', 'heartbeat', 'deliver', 'claim', 'ack'] as const satisfies readonly FacadeOperation[]

type ByClients = Record<string, LeaseStatistics>

export async function reportFacade(bench: Bench): Promise<Report> {
  const { ours, peer } = await startGroups(bench)
  const { clients } = bench.options
  const [own, theirs]: [ByClients, ByClients] = [{}, {}]
  for (const count of new Set([ALONE, clients, CROWD])) {
    const [mine, other] = await benchGrants(bench, ours, peer, count)
    if (mine !== undefined) own[count] = mine
    if (other !== undefined) theirs[count] = other
  }
  const others = await benchOthers(bench, ours)
  const mine = present(own[clients], 'the measured figures')
  const statistics = { ...shapeOf(bench), ...mine, byClients: own, ...others }
  const other = theirs[clients]
  if (peer === undefined || other === undefined) return { ours: statistics, peer: null, ratio: null }
  const ratio = leaseRatio(mine, other)
  bench.say(
    `\nours / etcd at ${clients} clients: ${ratio.grantsPerSecond} x the grants, ${ratio.p50Ms} x the p50`,
  )
  const byClients = Object.fromEntries(
    Object.entries(theirs).map(([count, one]) => [count, leaseRatio(present(own[count], count), one)]),
  )
  return {
    ours: statistics,
    peer: { ...nameOf(peer), ...shapeOf(bench), ...other, byClients: theirs },
    ratio: { ...ratio, byClients },
  }
}

async function benchGrants(
  { options, say }: Bench,
  ours: PopuliCluster,
  peer: EtcdCluster | undefined,
  clients: number,
): Promise<readonly LeaseStatistics[]> {
  say(`\ngrants, ${clients} clients`)
  const entrants: Entrant[] = [{ label: 'populi', contestant: ours, load: await ours.openHttpLoad('grant') }]
  if (peer !== undefined) entrants.push({ label: 'etcd', contestant: peer, load: await peer.openHttpLoad() })
  const round0 = { isWarm: false, compileSeconds: clients === ALONE ? options.seconds : COMPILE_SECONDS }
  return benchRounds(entrants, { ...options, clients, say, ...round0 })
}

async function benchOthers(
  { options, say }: Bench,
  ours: PopuliCluster,
): Promise<Record<string, { perSecond: number; p50Ms: number; p99Ms: number }>> {
  say(`\nother writes, ${options.clients} clients`)
  const statistics: Record<string, { perSecond: number; p50Ms: number; p99Ms: number }> = {}
  for (const operation of OTHERS) {
    const entrant = { label: operation, contestant: ours, load: await ours.openHttpLoad(operation) }
    const [one] = await benchRounds([entrant], { ...options, rounds: 1, say: () => undefined, isWarm: false })
    const { grantsPerSecond: perSecond, p50Ms, p99Ms } = present(one, operation)
    statistics[operation] = { perSecond, p50Ms, p99Ms }
    say(
      `${operation.padEnd(10)} ${perSecond.toFixed(0).padStart(6)} /s   p50 ${p50Ms.toFixed(2)} ms   p99 ${p99Ms.toFixed(2)} ms`,
    )
  }
  return statistics
}
