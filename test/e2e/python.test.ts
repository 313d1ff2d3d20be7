/** The wheel of the Python package in a new virtual environment, with real nodes. `python/scenes.py` has the assertions in Python. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { PYTHON, pathWithProgram } from '../../bootstrap/python/environment.ts'
import { writeWheel } from '../../bootstrap/release/wheel.ts'
import { CLI, type DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { NIGHTLY } from '../nightly.ts'
import { PATIENT } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'

const ROOT = join(import.meta.dirname, '../..')
const SCENES = join(import.meta.dirname, 'python/scenes.py')
const run = promisify(execFile)

const hasPython = existsSync(PYTHON)
if (!hasPython)
  process.stderr.write('The tests of the Python package are left out: type bootstrap/python/install.sh\n')

describe.runIf(hasPython)('the Python package', () => {
  let mesh: TestMesh
  let rented: DemoNode
  let python: string
  let env: NodeJS.ProcessEnv

  const start = (args: readonly string[], cwd = mesh.folder, more = {}) =>
    spawn(python, args, { cwd, env: { ...env, ...more } })

  async function ran(
    ...what: Parameters<typeof start>
  ): Promise<{ out: string; err: string; code: unknown }> {
    const child = start(...what)
    const [out, err, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    return { out, err, code }
  }

  async function play(scene: string) {
    const { err, ...rest } = await ran([SCENES, scene])
    expect(rest, err).toEqual({ out: '', code: 0 })
  }

  beforeAll(async () => {
    mesh = await TestMesh.form(['desk', 'attic'])
    const { folder } = mesh
    python = join(folder, 'venv/bin/python')
    await run(PYTHON, ['-m', 'venv', '--without-pip', join(folder, 'venv')])
    const install = ['--python', python, 'install', '--no-index', '--no-deps', await writeWheel(folder)]
    await run(PYTHON, ['-m', 'pip', ...install])
    // The tests download nothing, so cloudpickle, numpy and Dask come from the environment of the checks.
    const packages = async (of: string): Promise<string> =>
      (await run(of, ['-c', 'import sysconfig; print(sysconfig.get_path("purelib"))'])).stdout.trim()
    await writeFile(join(await packages(python), 'others.pth'), await packages(PYTHON))
    const PATH = await pathWithProgram(join(folder, 'bin'), CLI)
    env = { ...process.env, PATH, POPULI_DATA_DIR: mesh.get('desk').dataDir }
  })

  afterAll(async () => {
    await rented?.end('SIGKILL')
    await mesh?.end()
  })

  it('has the version of the program, its types, and one dependency', async () => {
    const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'))
    const asked = `import importlib.metadata as m, importlib.resources as r
print(m.version("populi"), m.requires("populi"), (r.files("populi") / "py.typed").is_file())`
    expect((await ran(['-c', asked])).out).toBe(`${version} ['cloudpickle>=3.0'] True\n`)
  })

  it('2 real nodes: runs the example of the guide', async () => {
    const guide = await readFile(join(ROOT, 'docs/guides/python.md'), 'utf8')
    const { out, ...rest } = await ran(['-c', /```python\n(.*?)```/s.exec(guide)?.[1] ?? ''])
    expect(rest).toEqual({ err: '', code: 0 })
    expect(out.match(/loss [\d.]+/g)).toEqual(['loss 0.002', 'loss 0.0006', 'loss 0.0002'])
    expect(out.match(/training with/g)).toHaveLength(3)
    expect(out).toMatch(/0 trained\n\n$/)
  })

  it.each([
    ['values', 'a closure, 500 MB of numpy, Dask and asyncio give the same results as at home'],
    ['errors', 'exceptions come back with their traceback, and the process stays warm'],
    ['endings', 'a terminated call and a killed worker cost one call each, and the pool goes on'],
    ['idle', 'an idle process on this machine ends, and the next call starts another'],
    ['strangers', 'a connection without the key feeds no pickle and blocks nobody'],
    ['habits', 'an initializer, multiprocessing in a call and a reused argument work as people expect'],
    ['broken_link', 'a call runs once, and its result arrives over a new connection'],
    ['commands', 'a submitted task has logs, a wait with a timeout, and a cancel'],
  ])('2 real nodes, %s: %s', play)

  it.each([
    ['memory', 'queued calls share one copy of an array, and wait when they have too many'],
    ['cells', 'a dropped pool and an interrupted map free their machine, and a wait names its cause'],
  ])('2 real nodes, %s: %s', NIGHTLY, play)

  it('2 real nodes: a script in a subfolder has its modules, setup and secrets, and only its result comes home', async () => {
    const project = join(mesh.folder, 'project')
    await mkdir(join(project, 'scripts'), { recursive: true })
    const model = `import os
def train():
    return " ".join([open(".cache/setup").read().strip(), os.environ["RATE"], os.environ["TOKEN"]])
`
    await writeFile(join(project, 'scripts/model.py'), model)
    await writeFile(join(project, 'scripts/main.py'), await readFile(SCENES))
    await writeFile(
      join(project, 'populi.project.toml'),
      'setup = "mkdir .cache; echo prepared > .cache/setup; cat"',
    )
    const { out, err, code } = await ran(['-B', 'scripts/main.py', 'project'], project, {
      TOKEN: 'secret-value',
    })
    expect(code, err).toBe(0)
    expect((await readdir(project, { recursive: true })).sort()).toEqual([
      'populi.project.toml',
      'result.txt',
      'scripts',
      'scripts/main.py',
      'scripts/model.py',
    ])
    expect(await mesh.get('desk').cli(['logs', out.trim()])).toMatch(/^populi-python: port \d+\n$/)
  })

  it.each(['SIGINT', 'SIGKILL'] as const)(
    '2 real nodes: %s to the caller ends its running call',
    async (signal) => {
      const caller = start([SCENES, 'interrupted'])
      const [pid] = await once(caller.stdout, 'data')
      caller.kill(signal)
      await once(caller, 'exit')
      await expect.poll(() => existsSync(`/proc/${Number(pid)}`)).toBe(false)
    },
  )

  it('3 real nodes: another Python, a machine with the role worker and wrong options are refused', async () => {
    const invited = z.object({ invite: z.string() })
    const { invite } = await vi.waitFor(
      () => mesh.get('desk').json(invited, ['invite', '--role', 'worker']),
      PATIENT,
    )
    rented = mesh.fresh('rented')
    await rented.cli(['join', '-', '--node-id', 'rented'], invite)
    await rented.up()
    await vi.waitFor(() => mesh.get('desk').cli(['run', '--dry-run', '--on', 'rented', 'true']), PATIENT)
    const { err, code } = await ran([SCENES, 'refusals'])
    expect(code, err).toBe(0)
  })

  it('2 real nodes: the call on a machine that is lost fails, and the files of earlier calls are here', async () => {
    const caller = start([SCENES, 'lost_machine'])
    const ended = Promise.all([text(caller.stderr), once(caller, 'exit')])
    await once(caller.stdout, 'data')
    await mesh.get('attic').end('SIGKILL')
    const [err, [code]] = await ended
    expect(code, err).toBe(0)
  })

  it('says what to do without a running node', async () => {
    const { err } = await ran(['-c', 'import populi; populi.Executor()'], mesh.folder, {
      POPULI_DATA_DIR: mesh.get('attic').dataDir,
    })
    expect(err).toMatch(
      /populi.Error: no node is running with the data directory .*; start it with `populi up`\n$/,
    )
  })
})
