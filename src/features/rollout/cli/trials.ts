/**
 * The trials of the drill. A switch trial runs the same action with the switch on and then off. Every counter must be nonzero while it is
 * on, or a broken counter would pass, and zero while it is off. The other trials inject faults that normal operation rarely shows.
 */

import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LIMITS } from '../../../base/index.ts'
import type { SwitchName } from '../../../node/control/index.ts'
import { buildProcessGoneCheck } from '../../../os/index.ts'
import type { DrillTrialView } from '../spec.ts'
import { type DrillNode, type DrillNodePair, pollUntil } from './drill-node.ts'

/** Long enough to see traffic: nodes probe each other every second, and redial a lost neighbour even sooner. */
const LISTEN_MS = 2500
/** How long to wait for in-flight messages to arrive. */
const SETTLE_MS = 500

/** Counter values by name. */
type Counts = Readonly<Record<string, number>>

const countsText = (counts: Counts): string =>
  Object.entries(counts)
    .map(([meter, count]) => `${meter}: ${count}`)
    .join(', ')

const isNothing = (counts: Counts): boolean => Object.values(counts).every((count) => count === 0)

function judged(name: SwitchName, on: Counts, off: Counts): DrillTrialView {
  const passed = Object.values(on).every((count) => count > 0) && isNothing(off)
  return { name, passed, whileOn: countsText(on), seen: countsText(off) }
}

async function whileOff(node: DrillNode, name: SwitchName, count: () => Promise<Counts>): Promise<Counts> {
  await node.turn(name, false)
  const counts = await count()
  await node.turn(name, true)
  return counts
}

const trial = async (
  node: DrillNode,
  name: SwitchName,
  count: () => Promise<Counts>,
): Promise<DrillTrialView> => judged(name, await count(), await whileOff(node, name, count))

/** Counts the bytes that one node sends and the other receives during `action`. */
async function traffic(
  [from, to]: readonly [DrillNode, DrillNode],
  protocol: string | undefined,
  action: () => Promise<Counts>,
): Promise<Counts> {
  const read = (): Promise<[number, number]> =>
    Promise.all([from.bytes('sent', protocol), to.bytes('received', protocol)])
  const before = await read()
  const counts = await action()
  const after = await read()
  return { ...counts, 'bytes sent': after[0] - before[0], arrived: after[1] - before[1] }
}

/** Tries to run one task on the worker. */
function taskTraffic({ submitter, worker }: DrillNodePair): Promise<Counts> {
  return traffic([submitter, worker], 'task', async () => {
    const { state } = await submitter.finish(worker.command('true'))
    // The result is acknowledged after the task ends, and that message must be counted too.
    await pollUntil('all messages of a task have arrived', async () => {
      const sent = await submitter.bytes('sent', 'task')
      await sleep(SETTLE_MS)
      return (
        sent === (await submitter.bytes('sent', 'task')) && sent === (await worker.bytes('received', 'task'))
      )
    })
    return { tasks: Number(state === 'completed') }
  })
}

/** Turning the switch off on either node alone must stop remote work. */
async function remote(pair: DrillNodePair): Promise<DrillTrialView> {
  const { submitter, worker } = pair
  const on = await taskTraffic(pair)
  const off = await whileOff(submitter, 'remote', () => taskTraffic(pair))
  // The submitter may not know yet that the worker's switch is off, and may still send an offer. The task must not run.
  const { tasks = 0 } = await whileOff(worker, 'remote', () => taskTraffic(pair))
  await submitter.untilCanUse(worker)
  return judged('remote', on, { ...off, tasks: tasks + (off['tasks'] ?? 0) })
}

/** Tests the `scoring` switch. The worker runs with `--lending=last`, which affects its placement score only while scoring is on. */
const scoring = ({ submitter, worker }: DrillNodePair): Promise<DrillTrialView> =>
  trial(submitter, 'scoring', async () => {
    await submitter.untilCanUse(worker)
    const { nodes } = await submitter.client.plan(worker.command('true'))
    const { link = 0, fit = 0, owner = 0 } = nodes.find(({ node }) => node === worker.nodeId)?.score ?? {}
    return { 'points besides the load': link + fit + owner }
  })

/** Acts as a legacy client that joins, sends a heartbeat and reads these paths. */
async function visit(node: DrillNode, paths: readonly string[]): Promise<Counts> {
  const record = { id: randomUUID(), capabilities: {}, version: 'drill', last_seen_unix_ms: Date.now() }
  const answers = [
    await node.http('/v1/populi/join', record),
    await node.http('/v1/populi/heartbeat', record),
    ...(await Promise.all(paths.map((path) => node.http(path)))),
  ]
  const joined = (await node.client.nodes()).filter(({ nodeId }) => nodeId === record.id)
  return { 'requests served': answers.filter(({ ok }) => ok).length, 'clients joined': joined.length }
}

const clients = ({ submitter }: DrillNodePair): Promise<DrillTrialView> =>
  trial(submitter, 'clients', () => visit(submitter, ['/v1/populi/nodes', '/v1/populi/exec/leases']))

const joining = ({ submitter }: DrillNodePair): Promise<DrillTrialView> =>
  trial(submitter, 'join', () => visit(submitter, []))

async function mesh({ submitter, worker }: DrillNodePair): Promise<DrillTrialView> {
  const [address = ''] = (await worker.client.status()).peerAddresses
  const port = Number(/\/tcp\/(\d+)/.exec(address)?.[1])
  const result = await trial(worker, 'mesh', async () => {
    await sleep(SETTLE_MS)
    return traffic([worker, submitter], undefined, async () => {
      // Requesting the overview makes the worker try to contact the other node.
      await Promise.all([worker.client.overview(), sleep(LISTEN_MS)])
      return { 'open ports': Number(await isOpen(port)) }
    })
  })
  await submitter.untilCanUse(worker)
  return result
}

function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(false))
  })
}

export const SWITCH_TRIALS = { remote, scoring, clients, join: joining, mesh } as const satisfies Record<
  SwitchName,
  (pair: DrillNodePair) => Promise<DrillTrialView>
>

const CANCELS = 20

const result = (name: DrillTrialView['name'], passed: boolean, counts: Counts): DrillTrialView => ({
  name,
  passed,
  whileOn: undefined,
  seen: countsText(counts),
})

/** Checks that a newly joined machine runs no remote tasks, and listens only on loopback. */
export async function runDefaultsTrial(pair: DrillNodePair): Promise<DrillTrialView> {
  const { peerAddresses, facadeUrls } = await pair.worker.client.status()
  const beyond = [...peerAddresses, ...facadeUrls].filter((address) => !address.includes('/127.0.0.1'))
  const counts = { ...(await taskTraffic(pair)), 'ports beyond loopback': beyond.length }
  return result('defaults', isNothing(counts), counts)
}

/** Only measures cancel latencies. `populi rollout check` evaluates them, so that a busy machine does not fail the drill. */
export async function runCancelTrial({
  submitter,
  worker,
}: DrillNodePair): Promise<{ trial: DrillTrialView; cancelsMs: number[] }> {
  const { client } = submitter
  const cancelsMs: number[] = []
  for (let count = 0; count < CANCELS; count++) {
    const { taskId } = await client.submit({ ...worker.command('sleep', '60'), demand: {} })
    await pollUntil('a task runs', async () => (await client.task(taskId)).state === 'running')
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

export async function runSecretsTrial({ submitter, worker }: DrillNodePair): Promise<DrillTrialView> {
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

/** A script that detects overlapping runs of a task. The first run saves its PID and sleeps; the second fails if that process is still alive. */
const ONE_OWNER = `if [ -e "$0" ]; then ${buildProcessGoneCheck('$(cat "$0")')}; else echo $$ >"$0.new"; mv "$0.new" "$0"; exec sleep 60; fi`

/** Kills the worker during a task, which must then run locally and have one result. */
export async function runLostWorkerTrial({ submitter, worker }: DrillNodePair): Promise<DrillTrialView> {
  const mark = join(worker.dataDir, 'first-run')
  const command = worker.command('sh', '-c', ONE_OWNER, mark)
  const task = await submitter.client.submit({ ...command, fallback: 'local', demand: {} })
  await pollUntil('a task runs', async () => existsSync(mark))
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
