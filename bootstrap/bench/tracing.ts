/** `bench tracing`: the loads of `leases` and `tasks`, in turns on a mesh that sends traces and on one that does not. */
import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Bench, Report } from './bench.ts'
import { until } from './contestant.ts'
import { EmbeddedCluster } from './embedded-cluster.ts'
import { median, rounded } from './stats.ts'
import type { Work } from './task-service.ts'

const WARM_UP_MS = 200
const LOADS = ['grants', 'commands', 'functions'] as const

/** Each load runs for one round, and resolves to its rate per second. */
type Loads = Readonly<Record<(typeof LOADS)[number], () => Promise<number>>>

/** Takes every request, and counts its bytes. */
class Sink {
  bytes = 0
  private readonly server = createServer((request, response) => {
    request.on('data', (piece: Buffer) => {
      this.bytes += piece.length
    })
    request.on('end', () => response.end('{}'))
  })

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  async start(): Promise<void> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
  }

  async end(): Promise<void> {
    await once(this.server.close(), 'close')
  }
}

export async function reportTracing(bench: Bench): Promise<Report> {
  const { options, say, started } = bench
  const sink = await started(new Sink())
  const traced = await startMesh(bench, 'traced', { POPULI_OTEL_ENDPOINT: sink.url, POPULI_OTEL_AUDIT: '1' })
  const plain = await startMesh(bench, 'plain', { OTEL_SDK_DISABLED: 'true' })
  const report: Record<keyof Report, Record<string, unknown>> = { ours: {}, peer: {}, ratio: {} }
  for (const load of LOADS) {
    const rounds: { traced: number; plain: number }[] = []
    // The meshes take turns in going first. Round 0 does not count, because programs are still being compiled.
    for (let round = 0; round <= options.rounds; round += 1) {
      const before = round % 2 === 0 ? await plain[load]() : undefined
      const rates = { traced: await traced[load](), plain: before ?? (await plain[load]()) }
      if (round > 0) rounds.push(rates)
    }
    const ratios = rounds.map((rates) => rounded(rates.traced / rates.plain, 3))
    const [ours, peer] = [median(rounds.map((one) => one.traced)), median(rounds.map((one) => one.plain))]
    report.ours[load] = ours
    report.peer[load] = peer
    report.ratio[load] = { median: median(ratios), rounds: ratios }
    say(
      `${load.padEnd(10)} ${ours.toFixed(0)}/s with traces, ${peer.toFixed(0)}/s without; ratio ${median(ratios).toFixed(3)} (rounds from ${Math.min(...ratios)} to ${Math.max(...ratios)})`,
    )
  }
  await until('the collector has received something', 10_000, async () => sink.bytes > 0)
  say(`the collector has received ${rounded(sink.bytes / 2 ** 20)} MiB`)
  return report
}

async function startMesh(bench: Bench, name: string, env: Readonly<Record<string, string>>): Promise<Loads> {
  const { nodes, clients, seconds } = bench.options
  const folder = join(bench.folder, name)
  await mkdir(folder)
  const cluster = await bench.started(
    new EmbeddedCluster(folder, nodes, { ...env, POPULI_LEASE_TTL_MS: '120000' }),
  )
  const { submitter } = await cluster.roles()
  const leases = await cluster.openLoad()
  const measureMs = seconds * 1000
  const tasks = async (work: Work): Promise<number> =>
    (await submitter.measure({ work, clients, warmUpMs: WARM_UP_MS, measureMs })).tasksPerSecond
  return {
    grants: async () => (await leases.measure(clients, WARM_UP_MS, measureMs)).grantsPerSecond,
    commands: () => tasks({ kind: 'command', argv: ['true'] }),
    functions: () => tasks({ kind: 'function', name: 'noop' }),
  }
}
