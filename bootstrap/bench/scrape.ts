/**
 * `bench scrape`: how long a node takes to give its results to Prometheus, its own and those of another node. Scrapes
 * follow one another without a pause over one connection, so the results are those of code that the runtime has compiled.
 */
import { formMesh } from '../testbeds/form-mesh.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { buildProgram, PackagedNode } from './packaged-cluster.ts'
import { cpuMsOf } from './process-usage.ts'
import { RawHttp } from './raw-http.ts'
import { median, percentile, rounded } from './stats.ts'

/** Scrapes before the measurement, in which the runtime compiles the code. */
const WARM_UP = 50

interface Statistics {
  readonly p50Ms: number
  readonly p95Ms: number
  readonly kib: number
}

export async function reportScrape({ options, folder, say, started }: Bench): Promise<Report> {
  const { nodes: count, rounds } = options
  await buildProgram()
  const nodes = Array.from({ length: count }, (_, at) => new PackagedNode(folder, `n${at + 1}`))
  const [asked, other] = nodes
  if (asked === undefined || other === undefined) throw new BenchFailure('two nodes are needed')
  await started({
    start: async () => void (await formMesh(asked, nodes.slice(1), () => undefined)),
    end: async () => void (await Promise.all(nodes.map((node) => node.end('SIGTERM')))),
  })
  const { facadeUrls, pid } = await asked.status()
  const http = await RawHttp.open(new URL(facadeUrls[0] ?? '').host)
  await scrapes(http, '/metrics', WARM_UP)
  const cpuBefore = cpuMsOf(pid)
  const own = await scrapes(http, '/metrics', rounds)
  const cpuMs = rounded((cpuMsOf(pid) - cpuBefore) / rounds)
  await scrapes(http, `/metrics?node=${other.name}`, WARM_UP)
  const ofOther = await scrapes(http, `/metrics?node=${other.name}`, rounds)
  http.close()
  say(`${count} nodes, ${rounds} scrapes`)
  say(`own figures           ${line(own)}   CPU time ${cpuMs} ms`)
  say(`those of another node ${line(ofOther)}`)
  return { ours: { nodes: count, own, other: ofOther, cpuMs }, peer: null, ratio: null }
}

const line = ({ p50Ms, p95Ms, kib }: Statistics): string => `p50 ${p50Ms} ms   p95 ${p95Ms} ms   ${kib} KiB`

async function scrapes(http: RawHttp, path: string, times: number): Promise<Statistics> {
  const took: number[] = []
  let chars = 0
  for (let time = 0; time < times; time += 1) {
    const from = performance.now()
    const { status, body } = await http.get(path)
    took.push(performance.now() - from)
    if (status !== 200) throw new BenchFailure(`${path} was answered with ${status}: ${body}`)
    chars = body.length
  }
  return {
    p50Ms: rounded(median(took)),
    p95Ms: rounded(percentile(took, 0.95)),
    kib: rounded(chars / 1024, 1),
  }
}
