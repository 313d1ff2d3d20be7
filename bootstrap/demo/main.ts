/**
 * `npm run demo`: shows the main use on one machine, and with `--training` how a training survives its machine. `--json` makes the last line of stdout one JSON object, and
 * `--keep` leaves the mesh running.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { DemoNode } from '../testbeds/demo-node.ts'
import { formMesh } from '../testbeds/form-mesh.ts'
import { outlastNight } from './night.ts'
import { loseWorker, workRemotely } from './scenario.ts'
import { loseTrainer } from './training.ts'

const { values: options } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
    training: { type: 'boolean', default: false },
  },
})

if (process.platform !== 'linux') {
  const next = 'Run it on a Linux machine. docs/operating/macos.md says what a Mac can do in a mesh.'
  process.stderr.write(`demo: its nodes run commands, and populi does that only on Linux. ${next}\n`)
  process.exit(1)
}

const startedAt = performance.now()
const elapsedMs = (): number => Math.round(performance.now() - startedAt)

/** With `--json` the lines for people go to stderr, so that stdout contains only JSON. */
function say(line: string): void {
  const stream = options.json ? process.stderr : process.stdout
  stream.write(`${String(elapsedMs()).padStart(6)} ms  ${line}\n`)
}

async function show(node: DemoNode): Promise<void> {
  for (const command of ['status', 'nodes --wide', 'leases']) {
    const stream = options.json ? process.stderr : process.stdout
    stream.write(`\n$ populi ${command}\n${await node.cli(command.split(' '))}`)
  }
}

async function demo(nodes: readonly [DemoNode, DemoNode, DemoNode]): Promise<boolean> {
  const [desk, attic, nas] = nodes
  const leader = await formMesh(desk, [attic, nas], say)
  const tasks = await workRemotely(desk, [attic, nas], say)
  const { ok: fellBack, ...fallback } = await loseWorker(desk, attic, say)
  const night = await outlastNight(desk, nas, attic, say)
  await show(desk)
  const ok = night.ok && fellBack && tasks.every((task) => task.ok)
  const names = nodes.map(({ name }) => name)
  const report = { ok, nodes: names, leader, tasks, fallback, night, elapsedMs: elapsedMs() }
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`)
  else say(ok ? 'done: everything held' : 'FAILED: see above')
  return ok
}

async function train([desk, ...others]: readonly [DemoNode, DemoNode, DemoNode]): Promise<boolean> {
  await formMesh(desk, others, say)
  const { exitCode, printed, checkpoint } = await loseTrainer(desk, others, say)
  const ok = exitCode === 0 && printed.length === 2 && checkpoint === '2\n'
  if (options.json) process.stdout.write(`${JSON.stringify({ ok, printed, elapsedMs: elapsedMs() })}\n`)
  else say(ok ? 'done: the training went on from its checkpoint' : 'FAILED: see above')
  return ok
}

const folder = await mkdtemp(join(tmpdir(), 'populi-demo-'))
const nodes = [
  new DemoNode(folder, 'desk'),
  new DemoNode(folder, 'attic'),
  new DemoNode(folder, 'nas'),
] as const

async function cleanUp(): Promise<void> {
  await Promise.all(nodes.map((node) => node.end('SIGTERM')))
  await rm(folder, { recursive: true, force: true })
}

process.once('SIGINT', () => void cleanUp().then(() => process.exit(130)))

try {
  process.exitCode = (await (options.training ? train(nodes) : demo(nodes))) ? 0 : 1
  if (options.keep) {
    for (const node of nodes) node.release()
    say(`the mesh keeps running: npm run populi -- --data-dir ${nodes[0].dataDir} status`)
    say(
      `end it with: kill ${nodes
        .map(({ pid }) => pid)
        .filter(Boolean)
        .join(' ')}; rm -r ${folder}`,
    )
  } else await cleanUp()
} catch (failure) {
  process.stderr.write(`demo: ${failure instanceof Error ? failure.message : String(failure)}\n`)
  process.stderr.write(`the logs of the nodes are in ${folder}\n`)
  await Promise.all(nodes.map((node) => node.end('SIGTERM')))
  process.exitCode = 1
}
