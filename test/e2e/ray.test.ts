/** Each node has processes of its own and a network without a route out, as two machines at one switch have. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { NIGHTLY } from '../nightly.ts'
import { canMakeMachines, Machines } from './support/machines.ts'
import { typedIn } from './support/mesh.ts'

const BIN = fileURLToPath(new URL('../../node_modules/.cache/python/bin', import.meta.url))
const PYTHON = join(BIN, 'python')
const ON_BOTH = [
  '--on',
  'desk,attic',
  '--cores',
  '1',
  '--memory',
  '2GiB',
  '--files',
  '--no-environment',
  '--ray',
]
const REPORT = {
  ranks: ['0/2', '1/2'],
  cores: 2,
  memoryGib: 4,
  mode: 'token',
  token: expect.stringMatching(/^\*+$/),
}

/** `ray start --head` with the usual ports. The API server is left out, because it would contact the metadata addresses of clouds. */
const OWNERS_RAY = `from ray._private.node import Node
from ray.scripts.scripts import main
Node.start_api_server = lambda *_, **__: None
main()`

const canRun = existsSync(join(BIN, 'ray')) && canMakeMachines()
if (!canRun)
  process.stderr.write(
    'the tests with a real Ray are skipped: they need root and bootstrap/python/install.sh\n',
  )

interface Host {
  /** Its end ends every process of the machine. */
  readonly init: ChildProcess
  readonly pid: string
  readonly prefix: readonly string[]
  /** Short, because Ray's sockets are in it. */
  readonly rayFolder: string
}

async function boot(network: readonly string[]): Promise<Host> {
  const [ip = '', ...inside] = network
  execFileSync(ip, [...inside, 'ip', 'route', 'del', 'default'])
  const unshare = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child']
  const init = spawn(ip, [...inside, ...unshare, 'sh', '-c', 'echo; cat; exit'])
  await once(init.stdout, 'data')
  const pid = execFileSync('pgrep', ['-P', String(init.pid)], { encoding: 'utf8' }).trim()
  const rayFolder = await mkdtemp('/tmp/r')
  const enter = ['nsenter', '--target', pid, '--pid', '--mount', '--net']
  return { init, pid, rayFolder, prefix: [...enter, 'env', `RAY_TMPDIR=${rayFolder}`] }
}

async function rayProcessesOn({ pid }: Host): Promise<string[]> {
  const table = join('/proc', pid, 'root', 'proc')
  const found: string[] = []
  for (const one of (await readdir(table)).filter((name) => /^\d+$/.test(name))) {
    const program = basename(await readlink(join(table, one, 'exe')).catch(() => ''))
    if (/^(python|raylet|gcs_server)/.test(program)) found.push(`${program} ${one}`)
  }
  return found
}

async function runOn({ prefix: [program = '', ...rest] }: Host, ...argv: readonly string[]): Promise<void> {
  await promisify(execFile)(program, [...rest, ...argv])
}

describe.skipIf(!canRun)('2 real nodes with a real Ray', () => {
  let folder: string
  let project: string
  let machines: Machines
  let head: Host
  let other: Host
  /** The command line of desk, outside its namespaces, where the test can send it signals. */
  let desk: DemoNode

  const populi = (...args: readonly string[]) => typedIn(project, desk, args)
  const leftovers = async () => [...(await rayProcessesOn(head)), ...(await rayProcessesOn(other))]

  function makeNode(name: string, host: Host): DemoNode {
    const address = machines.addressOf(name)
    const env = {
      POPULI_PEER_HOST: address,
      POPULI_FACADE_HOST: address,
      POPULI_FACADE_LEGACY: 'false',
      // Starting Ray can stall a small machine for longer than the short leases of the demo.
      POPULI_LEASE_TTL_MS: '30000',
      POPULI_PLACEMENT_GROUPS: 'true',
    }
    return new DemoNode(folder, name, env, { peer: 9846, facade: 9847 }, host.prefix)
  }

  /** Resolves when tasks of Ray have run on both machines. */
  async function runUntilStopped() {
    const child = desk.start(['run', ...ON_BOTH, '--', PYTHON, 'ranks.py', 'wait'], project)
    const ended = once(child, 'close')
    const errors = text(child.stderr)
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const first = await lines.next()
    if (first.done) throw new Error(await errors)
    expect(JSON.parse(first.value)).toEqual(REPORT)
    for (const host of [head, other]) expect((await rayProcessesOn(host)).join()).toContain('raylet')
    return { child, lines, ended }
  }

  /** A folder for `PYTHONPATH` that has only the version of a package. */
  async function withVersion(name: string, version: string): Promise<void> {
    const place = join(project, name, `ray-${version}.dist-info`)
    await mkdir(place, { recursive: true })
    await writeFile(join(place, 'METADATA'), `Name: ray\nVersion: ${version}\n`)
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-e2e-ray-'))
    project = join(folder, 'project')
    await cp(new URL('../../bootstrap/testbeds/ray', import.meta.url), project, { recursive: true })
    machines = new Machines(['switch', 'desk', 'attic'])
    head = await boot(machines.on('desk'))
    other = await boot(machines.on('attic'))
    const [first, second] = [makeNode('desk', head), makeNode('attic', other)]
    await formMesh(first, [second], () => undefined, AbortSignal.timeout(240_000))
    desk = new DemoNode(folder, 'desk')
    // Otherwise Ray would find modules in the head's copy of the project.
    await runOn(other, 'mount', '-t', 'tmpfs', 'none', desk.dataDir)
  })

  afterAll(async () => {
    for (const { init, rayFolder } of [head, other]) {
      init.stdin?.end()
      await once(init, 'exit')
      await rm(rayFolder, { recursive: true, force: true })
    }
    machines.remove()
    await rm(folder, { recursive: true, force: true })
  })

  it(
    'a program runs tasks on both and ends with its exit code, also in a retry beside a Ray of the owner',
    NIGHTLY,
    async () => {
      const code = join(folder, 'code')
      await writeFile(code, '3')
      const failed = await populi('run', ...ON_BOTH, '--', PYTHON, 'ranks.py', code)
      expect(failed.code, failed.err).toBe(3)
      expect(JSON.parse(failed.out)).toEqual(REPORT)
      expect(await leftovers()).toEqual([])
      expect([await readdir(head.rayFolder), await readdir(other.rayFolder)]).toEqual([[], []])

      const address = `--node-ip-address=${machines.addressOf('desk')}`
      const options = [
        '--head',
        address,
        '--num-cpus=0',
        '--include-dashboard=false',
        '--disable-usage-stats',
      ]
      await runOn(head, 'RAY_AUTH_MODE=disabled', PYTHON, '-c', OWNERS_RAY, 'start', ...options)
      const owners = async () => [
        (await rayProcessesOn(head)).filter((name) => !name.startsWith('python')),
        await readFile(join(head.rayFolder, 'ray', 'ray_current_cluster'), 'utf8'),
      ]
      const before = await owners()
      await writeFile(code, '0')
      const id = (await populi('retry', 'last')).out.trim()
      const logs = await populi('logs', '-f', id)
      expect((await populi('wait', id)).code, logs.err).toBe(0)
      expect(JSON.parse(logs.out)).toEqual(REPORT)
      expect(await owners()).toEqual(before)
      expect((await populi('task', id)).out).toMatch(/^command .*python ranks\.py .*^Ray /ms)
      expect((await populi('task', String(Number(id) + 1))).out).toContain('POPULI_RAY_LAUNCHER')
      await runOn(head, PYTHON, join(BIN, 'ray'), 'stop', '--force')
    },
  )

  it('after Ctrl-C the program can still use both machines, and then nothing is left', async () => {
    const { child, lines, ended } = await runUntilStopped()
    child.kill('SIGINT')
    expect((await lines.next()).value).toBe('saved on 0/2 1/2')
    await ended
    expect(await leftovers()).toEqual([])
  })

  it('Y14: the recipe for Tune, and Train, bring the models of both machines home', {
    ...NIGHTLY,
    timeout: 600_000,
  }, async () => {
    const guide = await readFile(new URL('../../docs/guides/ray.md', import.meta.url), 'utf8')
    await writeFile(join(project, 'sweep.py'), /```python\n(.*?)```/s.exec(guide)?.[1] ?? '')
    const both = `${PYTHON} sweep.py && ${PYTHON} trainer.py`
    const program = [PYTHON, '-c', 'import os, sys; sys.exit(bool(os.system(sys.argv[1])))', both]
    const { code, out, err } = await populi(
      'run',
      ...ON_BOTH,
      '--env',
      'RAY_CHDIR_TO_TRIAL_DIR=0',
      '--',
      ...program,
    )

    expect(code, err).toBe(0)
    expect(out).toContain("best {'rate': 2}")
    expect(await readdir(project)).toEqual(
      expect.arrayContaining(['model-1.txt', 'model-2.txt', 'trained-0', 'trained-1']),
    )
  })

  it('the recipe for Dask computes on both machines, and ends', {
    ...NIGHTLY,
    timeout: 600_000,
  }, async () => {
    const page = await readFile(new URL('../../docs/reference/groups.md', import.meta.url), 'utf8')
    const [, script, program = ''] = /## Dask.*?```sh\n(.*?)```.*?```python\n(.*?)```/s.exec(page) ?? []
    await writeFile(join(project, 'dask.sh'), `PATH=${BIN}:$PATH\n${script}`)
    await writeFile(join(project, 'analyse.py'), program)
    const { code, out, err } = await populi(
      'run',
      '--machines',
      '2',
      '--files',
      '--no-environment',
      '--',
      'sh',
      'dask.sh',
    )
    expect(code, err).toBe(0)
    expect(out).toMatch(/\b6\n/)
  })

  it('Y13: the logs of a Ray that does not start are kept', async () => {
    await mkdir(join(project, 'broken'))
    await writeFile(join(project, 'broken/ray.py'), 'raise SystemExit("no start")')
    const { err } = await populi('run', ...ON_BOTH, '--env', 'PYTHONPATH=broken', '--', PYTHON, 'ranks.py')

    const [, logs = ''] = /desk keeps its logs in (\S+)/.exec(err) ?? []
    expect(await readFile(join(logs, 'start.log'), 'utf8')).toContain('no start')
  })

  it('a Ray that times out during its start gets three tries', async () => {
    await mkdir(join(project, 'slow'))
    await writeFile(
      join(project, 'slow/ray.py'),
      'raise Exception("The current node timed out during startup.")',
    )
    const { err } = await populi('run', ...ON_BOTH, '--env', 'PYTHONPATH=slow', '--', PYTHON, 'ranks.py')

    expect(err.match(/is started again|did not start/g)).toEqual([
      'is started again',
      'is started again',
      'did not start',
    ])
  })

  it('a missing Ray, an old one and two different ones are each named', async () => {
    await withVersion('old', '2.9.3')
    await withVersion('rank1', '2.55.0')
    const scripts = {
      'Ray is not installed for': `exec ${PYTHON} -S "$@"`,
      'Ray 2.9.3 of': `PYTHONPATH=old exec ${PYTHON} "$@"`,
      'and attic has Ray 2.55.0 with Python': `PYTHONPATH=rank$POPULI_RANK exec ${PYTHON} "$@"`,
    }
    for (const [message, script] of Object.entries(scripts)) {
      await writeFile(join(project, 'python'), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
      const { code, err } = await populi('run', ...ON_BOTH, '--', './python', 'ranks.py')
      expect([code === 0, err]).toEqual([false, expect.stringContaining(message)])
    }
    expect((await populi('run', '--ray', '--', PYTHON)).err).toContain('add `--machines 2`')
  })

  it(
    'when a machine loses its cable, the task fails, and nothing is left on either side',
    NIGHTLY,
    async () => {
      const { ended } = await runUntilStopped()
      await runOn(other, 'ip', 'link', 'set', 'lan0', 'down')
      expect((await ended)[0]).not.toBe(0)
      await expect.poll(leftovers).toEqual([])
    },
  )
})
