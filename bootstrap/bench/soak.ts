/** `bench soak`: whether a submitter and a worker grow under mixed tasks, while a second worker sleeps, restarts and crashes. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { present } from '../../src/base/index.ts'
import type { DemoNode } from '../testbeds/demo-node.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { PackagedCluster } from './packaged-cluster.ts'
import { installHeapProbe, type SoakSample, sampleNode } from './soak-samples.ts'
import { runSoakArray, runSoakCommands, runSoakFileTasks, TASKS_PER_SOAK_ROUND } from './soak-work.ts'
import { median, rounded } from './stats.ts'

const ROUND_MS = 30_000
const ROUNDS_PER_FAULT = 4
const ROUNDS_PER_SAMPLE = 2
const LEASE_MS = 20_000

const sleepFor = (ms: number) => async (node: DemoNode) => {
  node.signal('SIGSTOP')
  await sleep(ms)
  node.signal('SIGCONT')
}

const FAULTS: readonly ((node: DemoNode) => Promise<void>)[] = [
  (node) => node.crash().then(() => node.up()),
  sleepFor(LEASE_MS * 1.5),
  (node) => node.end('SIGTERM').then(() => node.up()),
  sleepFor(LEASE_MS / 4),
]

export async function reportSoak({ options, folder, say, started }: Bench): Promise<Report> {
  const env = { ...installHeapProbe(folder), POPULI_LEASE_TTL_MS: `${LEASE_MS}` }
  const { nodes } = await started(new PackagedCluster(folder, options.nodes, env))
  const nodeAt = (at: number): DemoNode => present(nodes[at], 'three nodes')
  const [submitter, worker, unsteady] = [nodeAt(0), nodeAt(1), nodeAt(2)]
  const watched = Object.entries({ submitter, worker }).map(([role, node]) => ({
    role,
    node,
    samples: [] as SoakSample[],
  }))
  const rounds = (options.minutes * 60_000) / ROUND_MS
  const begin = performance.now()
  let failures = 0
  for (let round = 0; round < rounds; round++) {
    const fault =
      round % ROUNDS_PER_FAULT === 0 ? FAULTS[(round / ROUNDS_PER_FAULT) % FAULTS.length] : undefined
    const work = [
      runSoakArray(submitter, async () => fault?.(unsteady)),
      runSoakCommands(submitter, worker.name),
      runSoakFileTasks(submitter, worker.name, join(folder, 'project')),
    ]
    for (const result of await Promise.allSettled(work))
      if (result.status === 'rejected') say(`failure ${++failures}, in round ${round}: ${result.reason}`)
    for (const { role, node, samples } of round % ROUNDS_PER_SAMPLE === 0 ? watched : []) {
      samples.push(await sampleNode(node, folder))
      say(`round ${round} ${role} ${JSON.stringify(samples.at(-1))}`)
    }
    await sleep(Math.max(0, begin + (round + 1) * ROUND_MS - performance.now()))
  }
  const quarters = Object.fromEntries(watched.map(({ role, samples }) => [role, mediansByQuarter(samples)]))
  const [tasks, minutes] = [rounds * TASKS_PER_SOAK_ROUND, Math.round((performance.now() - begin) / 60_000)]
  say(`${tasks} tasks in ${minutes} minutes; the median of each quarter:`)
  for (const [role, fields] of Object.entries(quarters))
    for (const [name, values] of Object.entries(fields)) say(`${role} ${name}: ${values.join(', ')}`)
  if (failures > 0) throw new BenchFailure(`${failures} checks have failed`)
  return { ours: { tasks, minutes, ...quarters }, peer: null, ratio: null }
}

function mediansByQuarter(samples: readonly SoakSample[]): Record<string, number[]> {
  const quarters = [...Map.groupBy(samples, (_, at) => Math.floor((4 * at) / samples.length)).values()]
  const mediansOf = (name: string): number[] =>
    quarters.map((quarter) => rounded(median(quarter.map((sample) => sample[name] ?? 0)), 1))
  return Object.fromEntries(Object.keys(samples[0] ?? {}).map((name) => [name, mediansOf(name)]))
}
