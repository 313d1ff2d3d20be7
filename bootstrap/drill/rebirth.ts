/** The founder of a mesh leaves in good order, loses its disk, and returns without a key press (docs/internals/drills.md). */
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CodedError } from '../../src/base/index.ts'
import { controlSocketPath, type NodeView } from '../../src/node/control/index.ts'
import { type ControlClient, controlClient } from '../testbeds/control-client.ts'
import { CliFailure, DemoNode } from '../testbeds/demo-node.ts'
import { DrillFailure } from './drill-failure.ts'
import { until } from './waiting.ts'

/** It only decides when a drill that hangs is reported. */
const TIMEOUT_MS = 240_000
const POLL_MS = 200
/** No lease ends because the machine is slow. */
const ENV = { POPULI_LEASE_TTL_MS: '120000', POPULI_PEER_PORT: '0', POPULI_FACADE_PORT: '0' }

type Say = (text: string) => void
type Cast = Readonly<Record<'attic' | 'rented' | 'desk' | 'nas' | 'reborn', DemoNode>>

/** @returns the exit code. */
export async function drillRebirth(argv: readonly string[], say: Say): Promise<number> {
  if (argv.length > 0) throw new DrillFailure(`rebirth has no options, but got ${argv.join(' ')}`)
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const node = (name: string, env = {}): DemoNode => new DemoNode(folder, name, { ...ENV, ...env })
  const attic = node('attic', { VOX_MESH_LABELS: 'photos', POPULI_NODE_ROLE: 'production' })
  const cast = {
    attic,
    rented: node('rented'),
    desk: node('desk'),
    nas: node('nas'),
    reborn: node('empty-disk'),
  }
  try {
    await form(cast)
    say('ok   attic has founded a mesh with three voters and a worker')
    await leave(cast, join(folder, 'archive'), say)
    await comeBack(cast, say)
  } catch (failure) {
    if (!(failure instanceof DrillFailure || failure instanceof CliFailure)) throw failure
    say(`FAIL ${failure.message}\nthe logs of the nodes are in ${folder}`)
    return 1
  } finally {
    await Promise.all(Object.values(cast).map((one) => one.end('SIGKILL')))
    if (existsSync(controlSocketPath(cast.reborn.dataDir))) await cast.reborn.cli(['down'])
  }
  await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  return 0
}

function check(isSo: boolean, otherwise: string): void {
  if (!isSo) throw new DrillFailure(otherwise)
}

/** A mesh that changes its voters may be without a leader for a moment, so errors count as "not yet". */
const once = (
  node: DemoNode,
  what: string,
  isSo: (control: ControlClient) => Promise<boolean>,
): Promise<void> =>
  until(
    `${node.name}: ${what}`,
    TIMEOUT_MS,
    () =>
      isSo(controlClient(node.dataDir)).catch((thrown: unknown) => {
        if (thrown instanceof CodedError) return false
        throw thrown
      }),
    POLL_MS,
  )

/** Repeats a command while its exit code says "try again", as a script would. */
async function insist(node: DemoNode, args: readonly string[]): Promise<string> {
  const end = performance.now() + TIMEOUT_MS
  for (;;) {
    try {
      return await node.cli(args)
    } catch (failure) {
      if (!String(failure).includes('ended with 5:') || performance.now() > end) throw failure
    }
  }
}

const sees = (node: DemoNode, name: string, isSo: (view: NodeView) => boolean = () => true): Promise<void> =>
  once(node, `sees ${name} as expected`, async (control) =>
    (await control.nodes()).some(
      (view) =>
        view.nodeId === name &&
        view.status === 'alive' &&
        view.link?.path !== undefined &&
        view.remoteExecute &&
        isSo(view),
    ),
  )

const hasVoters = (node: DemoNode, count: number): Promise<void> =>
  once(node, `has a leader and ${count} voters`, async (control) => {
    await control.leases()
    return (await control.status()).authority.voters.length === count
  })

/** The worker joins first, so that it knows the other admins only from attic. */
async function form({ attic, rented, desk, nas }: Cast): Promise<void> {
  await attic.cli(['init', '--node-id', 'attic'])
  await attic.up()
  for (const node of [rented, desk, nas]) {
    const invite = await insist(attic, ['invite', '--role', node === rented ? 'worker' : 'admin'])
    await node.cli(['join', '-', '--node-id', node.name], invite)
    await node.up()
    await sees(attic, node.name)
    await sees(node, 'attic')
  }
  for (const node of [attic, desk, nas]) await hasVoters(node, 3)
  await sees(rented, 'desk')
  await sees(desk, 'nas')
}

async function leave({ attic, desk, nas }: Cast, archive: string, say: Say): Promise<void> {
  await insist(attic, ['schedule', 'add', 'report', '--cron', '0 0 29 2 *', '--', 'echo', 'of attic'])
  const work = 'echo last words; echo 7 > "$POPULI_ARTIFACTS/score"'
  const taskId = (await attic.cli(['submit', '--on', 'attic', '--', 'sh', '-c', work])).trim()
  await attic.cli(['wait', taskId])
  await once(attic, 'has the artifact', async () =>
    (await attic.cli(['artifacts', taskId])).includes('score'),
  )
  const command = ['leave', '--yes', '--archive', archive]
  const refusal = await insist(attic, command).catch(String)
  check(
    refusal.includes('still needed for: schedule report'),
    `attic was not held by its schedule: ${refusal}`,
  )
  say('ok   attic may not leave while a schedule ends with it')

  await insist(desk, ['admin', 'freeze', 'attic'])
  await insist(desk, ['schedule', 'adopt', 'report'])
  await once(
    attic,
    'nothing needs it',
    async (control) => (await control.depends({ node: 'attic' })).needs.length === 0,
  )
  await insist(attic, command)
  await attic.end('SIGKILL')
  await rm(attic.dataDir, { recursive: true, maxRetries: 5 })
  const kept = (name: string): Promise<string> =>
    readFile(join(archive, 'tasks', taskId, name), 'utf8').catch(String)
  check(
    (await kept('stdout')) + (await kept('artifacts/score')) === 'last words\n7\n',
    'the archive lacks a result',
  )
  for (const node of [desk, nas])
    await once(node, 'goes on without attic', async (control) => {
      await control.leases()
      return (await control.nodes()).every(({ nodeId }) => nodeId !== 'attic')
    })
  say('ok   attic has left and its disk is empty; the archive has its output and artifact')
}

async function comeBack({ desk, reborn }: Cast, say: Say): Promise<void> {
  const begin = performance.now()
  const invite = await insist(desk, ['invite', '--like', 'attic'])
  const said = await reborn.cli(['join', '-', '--node-id', 'attic', '--lend', '--wait-ready'], invite)
  check(said.includes('A trial task has run.'), `the new machine is not ready: ${said}`)
  say(`ok   a new attic was ready ${Math.round((performance.now() - begin) / 1000)} s after the invite`)
  await sees(
    desk,
    'attic',
    ({ labels, fleetRole }) => labels.join() === 'photos' && fleetRole === 'production',
  )
  await hasVoters(desk, 3)
  await runs(desk, ['--label', 'photos'])
  say('ok   it has the label, the fleet role and the vote of the old one, and gets its work')
  await sees(reborn, 'rented')
  await runs(reborn, ['--on', 'rented'])
  check(
    (await reborn.cli(['schedule', 'run', 'report', '-f'])).includes('of attic'),
    'the schedule did not run',
  )
  say('ok   the worker takes its tasks, and the schedule still runs')
}

async function runs(node: DemoNode, where: readonly string[]): Promise<void> {
  const taskId = await node.cli(['submit', ...where, '--deadline', `${TIMEOUT_MS / 1000}s`, '--', 'true'])
  await node.cli(['wait', taskId.trim()])
}
