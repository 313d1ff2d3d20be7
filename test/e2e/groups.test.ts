/** Each node has a network of its own, so that a wrong address or interface cannot work by way of loopback. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { processesOf } from './support/conditions.ts'
import { canMakeMachines, Machines } from './support/machines.ts'

const TORCHRUN = fileURLToPath(new URL('../../node_modules/.cache/torch/bin/torchrun', import.meta.url))
const SCRIPT = new URL('../../bootstrap/testbeds/torch/all_reduce.py', import.meta.url)

const hasMachines = canMakeMachines()
const hasTorch = existsSync(TORCHRUN)
if (!hasMachines)
  process.stderr.write('the tests of tasks on several machines are skipped: only root can make networks\n')
if (!hasTorch)
  process.stderr.write('the test with a real torchrun is skipped: run bootstrap/testbeds/torch/install.sh\n')

describe.skipIf(!hasMachines)('2 real nodes in one local network', () => {
  let folder: string
  let project: string
  let machines: Machines
  let desk: DemoNode
  let attic: DemoNode

  function makeNode(name: string, env: Readonly<Record<string, string>>): DemoNode {
    const host = machines.addressOf(name)
    const where = { POPULI_PEER_HOST: host, POPULI_FACADE_HOST: host, POPULI_FACADE_LEGACY: 'false' }
    // Loading PyTorch can stall a small machine for longer than the short leases of the demo.
    const leases = { POPULI_LEASE_TTL_MS: '30000' }
    return new DemoNode(
      folder,
      name,
      { ...where, ...leases, ...env },
      { peer: 9846, facade: 9847 },
      machines.on(name),
    )
  }

  async function populi(at: DemoNode, ...args: readonly string[]) {
    const child = at.start(args, project)
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { out, err, code }
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-groups-'))
    project = join(folder, 'project')
    await cp(SCRIPT, join(project, 'all_reduce.py'))
    machines = new Machines(['switch', 'desk', 'attic'])
    // PyTorch looks up the names of addresses. Without a route, that fails at once.
    for (const [ip = '', ...inside] of [machines.on('desk'), machines.on('attic')])
      execFileSync(ip, [...inside, 'ip', 'route', 'del', 'default'])
    desk = makeNode('desk', { POPULI_PLACEMENT_GROUPS: 'true' })
    attic = makeNode('attic', {})
    await formMesh(desk, [attic], () => undefined, AbortSignal.timeout(240_000))
  })

  afterAll(async () => {
    await Promise.all([desk, attic].map((node) => node.end('SIGKILL')))
    machines.remove()
    await rm(folder, { recursive: true, force: true })
  })

  it.skipIf(!hasTorch)(
    'torchrun needs no option for an all-reduce, and the files of both come home',
    async () => {
      const options = ['--on', 'Attic, desk', '--files', '--no-environment']
      const { out, err, code } = await populi(desk, 'run', ...options, '--', TORCHRUN, 'all_reduce.py')
      expect(code, err).toBe(0)
      expect(out).toContain('[attic] rank 0 of 2 has the sum 11\n')
      expect(out).toContain('[desk] rank 1 of 2 has the sum 11\n')
      for (const name of ['sum0', 'sum1']) expect(await readFile(join(project, name), 'utf8')).toBe('11')
    },
  )

  it('a command that fails on one machine ends on the other, and its exit code is that of the task', async () => {
    const script = `if [ $PET_NODE_RANK = 1 ]; then echo $POPULI_TASK_ID $GLOO_SOCKET_IFNAME; mkdir "$0"; sleep 600; fi
      until [ -e "$0" ]; do sleep 0.1; done; printf broken >&2; exit 7`
    const { out, err, code } = await populi(
      desk,
      'run',
      '--machines',
      '2',
      '--',
      'sh',
      '-c',
      script,
      join(folder, 'go'),
    )
    expect([code, out]).toEqual([7, expect.stringMatching(/^\[desk\] \d+ lan0\n$/)])
    expect(err).toMatch(/\[attic\] broken\n.*failed: exit code 7 on attic/s)
    expect(await processesOf(out.split(' ')[1] ?? '')).toEqual([])
  })

  it('populi retry repeats a group on the same machines, and refuses one of its members', async () => {
    const script = 'test -e "$0" && echo rank $PET_NODE_RANK'
    const ready = join(folder, 'ready')
    const first = (await desk.cli(['submit', '--on', 'desk,attic', '--', 'sh', '-c', script, ready])).trim()
    expect((await populi(desk, 'wait', first)).code).toBe(1)
    expect((await populi(desk, 'retry', String(Number(first) + 1))).err).toContain(`group ${first}`)
    await writeFile(ready, '')
    const second = (await desk.cli(['retry', first])).trim()
    const lines = (await desk.cli(['logs', '-f', second])).trim().split('\n')
    expect(lines.toSorted()).toEqual(['[attic] rank 1', '[desk] rank 0'])
  })

  it('the pilot is off by default', async () => {
    expect((await populi(attic, 'run', '--machines', '2', 'true')).err).toContain('populi up --groups')
  })

  it.each([
    ['9', 'to 8'],
    ['2 --on desk,desk', 'at least 2 different machines'],
    ['2 --on desk,atic', 'there is no node "atic"'],
    ['2 --retries 1', '`--retries` does not work together with `--machines`'],
  ])('--machines %s is refused', async (options, message) => {
    const { out, err } = await populi(desk, 'submit', '--machines', ...options.split(' '), 'true')
    expect([out, err]).toEqual(['', expect.stringContaining(message)])
  })
})
