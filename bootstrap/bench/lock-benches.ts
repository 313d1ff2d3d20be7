/** The benches of the lease authority: alone, or alternating with etcd. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import type { Contestant } from './contestant.ts'
import { EtcdCluster } from './etcd-cluster.ts'
import { benchFailover } from './failover.ts'
import { benchHistory } from './history.ts'
import { benchLeases, benchRounds, type LeaseStatistics, leaseLine } from './leases.ts'
import { PopuliCluster } from './populi-cluster.ts'
import { lastRelease } from './sources.ts'
import { rounded } from './stats.ts'

interface Groups {
  readonly ours: PopuliCluster
  readonly peer: EtcdCluster | undefined
}

export async function startGroups({ options, folder, say, started }: Bench): Promise<Groups> {
  const ours = await started(new PopuliCluster(folder, options.nodes))
  const peer =
    options.peer === undefined ? undefined : await started(await newEtcd(folder, 'peer', options.nodes))
  say(`${options.nodes} voters, ${options.clients} clients`)
  return { ours, peer }
}

export const shapeOf = ({ options: { nodes, clients } }: Bench) => ({ voters: nodes, clients })

export async function reportLeases(bench: Bench): Promise<Report> {
  if (bench.options.peer === 'release') return compareWithRelease(bench)
  const { ours, peer } = await startGroups(bench)
  const { options, say } = bench
  const result = await benchLeases(ours, peer, { ...options, say })
  const own = { ...shapeOf(bench), ...result.ours }
  say(`\npopuli                 ${leaseLine(result.ours)}`)
  if (peer === undefined || result.peer === undefined) return { ours: own, peer: null, ratio: null }
  const { txn, lease } = result.peer
  say(`etcd                   ${leaseLine(lease)}`)
  say(`etcd, shared lease     ${leaseLine(txn)}`)
  const ratio = { ...leaseRatio(result.ours, lease), toSharedLease: leaseRatio(result.ours, txn) }
  say(
    `ours / etcd            ${ratio.grantsPerSecond} x the grants, ${ratio.p50Ms} x the p50 (shared lease: ${ratio.toSharedLease.grantsPerSecond} x, ${ratio.toSharedLease.p50Ms} x)`,
  )
  return { ours: own, peer: { ...nameOf(peer), ...lease, sharedLease: txn, ...shapeOf(bench) }, ratio }
}

async function compareWithRelease(bench: Bench): Promise<Report> {
  const { options, folder, say, started } = bench
  const release = await lastRelease(folder)
  const ours = await started(new PopuliCluster(folder, options.nodes))
  const peer = await started(new PopuliCluster(release.root, options.nodes, {}, release))
  const entrants = []
  for (const contestant of [ours, peer])
    entrants.push({ label: contestant.name, contestant, load: await contestant.openLoad() })
  const [own, other] = await benchRounds(entrants, { ...options, say, isWarm: false })
  if (own === undefined || other === undefined) throw new BenchFailure('nothing was measured')
  say(`\npopuli   ${leaseLine(own)}\nrelease  ${leaseLine(other)}`)
  const serverCpuMsPerGrant = rounded(own.serverCpuMsPerGrant / other.serverCpuMsPerGrant)
  return {
    ours: { ...shapeOf(bench), ...own },
    peer: { ...nameOf(peer), ...other, ...shapeOf(bench) },
    ratio: { ...leaseRatio(own, other), serverCpuMsPerGrant },
  }
}

export const leaseRatio = (ours: LeaseStatistics, theirs: LeaseStatistics) => ({
  grantsPerSecond: rounded(ours.grantsPerSecond / theirs.grantsPerSecond),
  p50Ms: rounded(ours.p50Ms / theirs.p50Ms),
  p99Ms: rounded(ours.p99Ms / theirs.p99Ms),
})

export async function reportFailover(bench: Bench): Promise<Report> {
  const { ours, peer } = await startGroups(bench)
  const { options, say, folder, started } = bench
  const entrants: { label: string; contestant: Contestant }[] = [{ label: 'populi', contestant: ours }]
  if (peer !== undefined) entrants.push({ label: 'etcd', contestant: peer })
  if (peer !== undefined && options.tuned) {
    // The timings of our `lan` preset.
    const flags = ['--heartbeat-interval', '50', '--election-timeout', '300']
    const tuned = await started(await newEtcd(folder, 'tuned', options.nodes, flags))
    entrants.push({ label: 'etcd 50/300', contestant: tuned })
  }
  const [own, other, tuned] = await benchFailover(entrants, { ...options, say })
  if (own === undefined) throw new BenchFailure('nothing was measured')
  say('')
  for (const [index, statistics] of [own, other, tuned].entries())
    if (statistics)
      say(`${entrants[index]?.label.padEnd(22)} median ${statistics.medianMs} ms, max ${statistics.maxMs} ms`)
  const ourStatistics = { ...shapeOf(bench), ...own }
  if (peer === undefined || other === undefined) return { ours: ourStatistics, peer: null, ratio: null }
  const ratio = {
    medianMs: rounded(own.medianMs / other.medianMs),
    maxMs: rounded(own.maxMs / other.maxMs),
  }
  const theirs = { ...nameOf(peer), ...other, ...(tuned && { tuned }), ...shapeOf(bench) }
  return { ours: ourStatistics, peer: theirs, ratio }
}

export async function reportHistory(bench: Bench): Promise<Report> {
  const { ours } = await startGroups(bench)
  const { options, say } = bench
  const statistics = await benchHistory(ours, { ...options, say })
  say(
    `\nmemory ${statistics.rssEarlyMiB} MiB early, ${statistics.rssLateMiB} MiB late, ${statistics.rssMaxMiB} MiB at most; ready ${statistics.restartMs} ms after a restart, ${statistics.restartAfterKillMs} ms after a kill`,
  )
  return { ours: { ...shapeOf(bench), ...statistics }, peer: null, ratio: null }
}

async function newEtcd(
  folder: string,
  name: string,
  voters: number,
  flags: readonly string[] = [],
): Promise<EtcdCluster> {
  await mkdir(join(folder, name))
  return new EtcdCluster(join(folder, name), voters, flags)
}

export const nameOf = ({ name, version }: Contestant) => ({ name, version })
