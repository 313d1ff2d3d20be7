/** `bench interrupt`: each task of a session interrupts the one before it, on another node. The results come from the tasks' records. */

import { setTimeout } from 'node:timers/promises'
import type { TaskDetailView } from '../../src/node/control/index.ts'
import { type ControlClient, controlClient } from '../testbeds/control-client.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { packagedMesh } from './packaged-cluster.ts'
import { percentile, rounded } from './stats.ts'

const POLL_MS = 10

export async function reportInterrupt(bench: Bench): Promise<Report> {
  const client = controlClient((await packagedMesh(bench)).dataDir)
  const ended: TaskDetailView[] = []
  const startMs: number[] = []
  let last = await running(client)
  for (let round = 0; round < bench.options.rounds; round += 1) {
    const from = performance.now()
    const next = await running(client)
    startMs.push(performance.now() - from)
    ended.push(await client.task(last.taskId))
    last = next
  }
  const quietMs = ended.map(({ cancelLatencyMs = Number.POSITIVE_INFINITY }) => cancelLatencyMs)
  const ours = {
    tasks: ended.length,
    quietP95Ms: rounded(percentile(quietMs, 0.95)),
    nextRunsP95Ms: rounded(percentile(startMs, 0.95)),
    withOneResult: ended.filter(({ finalResults }) => finalResults === 1).length,
  }
  bench.say(`${ours.tasks} tasks, ${ours.withOneResult} with exactly one final result`)
  bench.say(
    `p95: the old one is quiet after ${ours.quietP95Ms} ms, the new one runs after ${ours.nextRunsP95Ms} ms`,
  )
  return { ours, peer: null, ratio: null }
}

async function running(client: ControlClient): Promise<TaskDetailView> {
  const command = { argv: ['sleep', '3600'], cwd: undefined, env: {}, timeoutMs: undefined }
  const { taskId } = await client.submit({
    ...command,
    on: 'n2',
    demand: { session: 'bench', queue: 'interrupt' },
  })
  for (;;) {
    const task = await client.task(taskId)
    if (task.state === 'running') return task
    if (task.endedUnixMs !== undefined) throw new BenchFailure(`a task has ended early: ${task.error}`)
    await setTimeout(POLL_MS)
  }
}
