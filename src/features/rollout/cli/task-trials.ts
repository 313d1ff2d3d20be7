/** The trials of the drill that are not about a switch. They provoke what a calm week does not show. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../../base/index.ts'
import { failsIfAlive } from '../../../os/index.ts'
import type { TrialView } from '../spec.ts'
import { type DrillNode, type Pair, until } from './drill-node.ts'
import { countsText, isNothing, taskTraffic } from './switch-trials.ts'

const CANCELS = 20

const result = (
  name: TrialView['name'],
  passed: boolean,
  counts: Readonly<Record<string, number>>,
): TrialView => ({
  name,
  passed,
  whileOn: undefined,
  seen: countsText(counts),
})

/** A machine that has only joined runs nothing for others, and listens on loopback alone. */
export async function defaults(pair: Pair): Promise<TrialView> {
  const { peerAddresses, facadeUrls } = await pair.worker.client.status()
  const beyond = [...peerAddresses, ...facadeUrls].filter((address) => !address.includes('/127.0.0.1'))
  const counts = { ...(await taskTraffic(pair)), 'ports beyond loopback': beyond.length }
  return result('defaults', isNothing(counts), counts)
}

/** The times are judged by `populi rollout check`, so that a busy machine does not fail the drill. */
export async function cancels({
  submitter,
  worker,
}: Pair): Promise<{ trial: TrialView; cancelsMs: number[] }> {
  const { client } = submitter
  const cancelsMs: number[] = []
  for (let count = 0; count < CANCELS; count++) {
    const { taskId } = await client.submit({ ...worker.command('sleep', '60'), demand: {} })
    await until('a task runs', async () => (await client.task(taskId)).state === 'running')
    await client.cancel(taskId)
    const { cancelLatencyMs, mayBeRunning, finalResults } = await client.task(taskId)
    if (cancelLatencyMs !== undefined && !mayBeRunning && finalResults === 1) cancelsMs.push(cancelLatencyMs)
  }
  const counts = {
    cancels: CANCELS,
    'proven quiet': cancelsMs.length,
    'slowest in ms': Math.max(0, ...cancelsMs),
  }
  return { trial: result('cancel', cancelsMs.length === CANCELS, counts), cancelsMs }
}

export async function secrets({ submitter, worker }: Pair): Promise<TrialView> {
  const texts = (await Promise.all([submitter, worker].map(telemetryOf))).flat()
  const lines = texts.flatMap((text) => text.split('\n'))
  const found = lines.filter((line) => line.includes(worker.secret)).length
  const counts = { 'lines of logs, events and metrics': lines.length, 'with a planted secret': found }
  return result('secrets', found === 0 && !texts.includes(''), counts)
}

async function telemetryOf(node: DrillNode): Promise<readonly string[]> {
  const all = { kinds: [], node: undefined, sinceUnixMs: undefined, limit: LIMITS.eventsKept }
  const events = (await node.client.events(all)).map((event) => JSON.stringify(event))
  return [node.log, events.join('\n'), (await node.http('/metrics')).text]
}

/** The first run leaves its process id and waits. The second one fails if that process is still alive. */
const ONE_OWNER = `if [ -e "$0" ]; then ${failsIfAlive('$(cat "$0")')}; else echo $$ >"$0.new"; mv "$0.new" "$0"; exec sleep 60; fi`

/** Kills the worker during a task, which must then run locally and have one result. */
export async function lostWorker({ submitter, worker }: Pair): Promise<TrialView> {
  const mark = join(worker.dataDir, 'first-run')
  const command = worker.command('sh', '-c', ONE_OWNER, mark)
  const task = await submitter.client.submit({ ...command, fallback: 'local', demand: {} })
  await until('a task runs', async () => existsSync(mark))
  await worker.kill()
  const { state, node, exitCode, finalResults } = await submitter.ended(task)
  const isHome = state === 'completed' && node === submitter.nodeId
  const counts = {
    'tasks finished at home': Number(isHome),
    overlaps: Number(exitCode === 1),
    'final results': finalResults,
  }
  return result('lost worker', isHome && finalResults === 1, counts)
}
