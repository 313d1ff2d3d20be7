/** `populi.Executor` against Python at home. The worker has a Python of its own with only numpy, and cannot see the folders of the laptop. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { PYTHON, pathWithProgram } from '../../bootstrap/python/environment.ts'
import { CLI, DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { NIGHTLY, nightlyIf } from '../nightly.ts'
import { untilConnected } from './support/conditions.ts'

const read = (path: string) => readFileSync(join(import.meta.dirname, path), 'utf8')
const [HEAD, ...CELLS] = read('python/programs.py').split(/^# %% /m)
const PROGRAMS = CELLS.map((cell) => [cell.slice(0, cell.indexOf('\n')), `${HEAD}# ${cell}`] as const)
const DEFAULT_PROGRAMS = 45
const recipe = (name: string) =>
  new RegExp(`### ${name}.*?\`\`\`python\n(.*?)\`\`\``, 's').exec(read('../../docs/guides/python.md'))?.[1] ??
  ''
const TORCH = join(PYTHON, '../../../torch/bin/python')
/** Debian has its tests in libpython3.11-testsuite. */
const SYSTEM_PYTHON = '/usr/bin/python3'

describe.runIf(existsSync(PYTHON) && spawnSync('unshare', ['--mount', 'true']).status === 0)(
  '2 real nodes',
  () => {
    let folder: string
    let nodes: Record<'laptop' | 'attic', DemoNode>
    let env: NodeJS.ProcessEnv

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'populi-e2e-'))
      const [home, venv] = [join(folder, 'home'), join(folder, 'venv')]
      const packages = (pattern: string) => globSync(join(PYTHON, '../../lib/*/site-packages', pattern))
      execFileSync(PYTHON, ['-m', 'venv', '--without-pip', venv])
      for (const path of packages('numpy*'))
        symlinkSync(path, join(`${globSync(`${venv}/lib/*/site-packages`)}`, basename(path)))
      const own = ['../../bootstrap/python/populi', 'python/pools.py'].map((path) =>
        join(import.meta.dirname, path),
      )
      for (const path of [...own, ...packages('cloudpickle')])
        cpSync(path, join(home, 'site-packages', basename(path)), { recursive: true })
      mkdirSync(join(folder, 'account/earlier'), { recursive: true })
      const hiding = ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs none "$0" && exec "$@"', home]
      const settings = { POPULI_LEASE_TTL_MS: '30000' }
      nodes = {
        laptop: new DemoNode(folder, 'laptop', settings),
        attic: new DemoNode(
          folder,
          'attic',
          { ...settings, PATH: `${venv}/bin:${process.env['PATH']}` },
          undefined,
          hiding,
        ),
      }
      await formMesh(nodes.laptop, [nodes.attic], () => undefined, AbortSignal.timeout(240_000))
      env = {
        ...process.env,
        PATH: await pathWithProgram(join(home, 'bin'), CLI),
        PYTHONPATH: join(home, 'site-packages'),
        WORKER_HOME: join(folder, 'account'),
        POPULI_DATA_DIR: nodes.laptop.dataDir,
        NODE_COMPILE_CACHE: join(folder, 'compile-cache'),
      }
    })

    afterAll(async () => {
      await Promise.all(Object.values(nodes).map((node) => node.end('SIGKILL')))
      rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
    })

    function start(source: string, { args = [] as string[], POOL = 'mesh', python = PYTHON } = {}) {
      const cwd = mkdtempSync(join(folder, 'home/project-'))
      writeFileSync(join(cwd, 'main.py'), source)
      const child = spawn(python, ['main.py', ...args], { cwd, env: { ...env, POOL } })
      onTestFinished(() => void child.kill('SIGKILL'))
      const said = { out: '', err: '' }
      child.stdout.on('data', (text) => {
        said.out += text
      })
      child.stderr.on('data', (text) => {
        said.err += text
      })
      const closed = once(child, 'close')
      const ended = async () => {
        expect((await closed)[0], said.err).toBe(0)
        return said
      }
      return { said, ended }
    }

    async function compareWithHome(title: string, source: string) {
      const [, warning] = /\[says (.*)]/.exec(title) ?? []
      const { out, err } = await start(source).ended()
      if (warning !== undefined) return expect(err).toContain(warning)
      const atHome = await start(source, { POOL: title.includes('[in turn]') ? 'in turn' : 'fork' }).ended()

      expect(atHome.out).not.toBe('')
      expect(out).toBe(atHome.out)
      if (!source.includes('files=True')) expect(err).not.toContain('warning')
    }

    it.each(PROGRAMS.slice(0, DEFAULT_PROGRAMS))('%s', compareWithHome)
    it.each(PROGRAMS.slice(DEFAULT_PROGRAMS))('%s', NIGHTLY, compareWithHome)

    it(
      'a global model of PyTorch, its gradients and its optimizer train as in a fork',
      nightlyIf(existsSync(TORCH)),
      async () => {
        const printed = async (POOL: string) =>
          (await start(read('python/training.py'), { python: TORCH, POOL }).ended()).out
        expect(await printed('mesh')).toBe(await printed('fork'))
      },
    )

    it('the recipe for Optuna finds parameters', async () => {
      expect((await start(recipe('Optuna')).ended()).out).toMatch(/^{'rate': [\d.e-]+}\n$/)
    })

    it(
      'the generic tests of CPython pass',
      nightlyIf(existsSync('/usr/lib/python3.11/test/test_concurrent_futures.py')),
      async () => {
        const { err } = await start(read('python/cpython.py'), { python: SYSTEM_PYTHON }).ended()
        expect(err).toMatch(/Ran \d\d tests.*\n\nOK\n/)
      },
    )

    it('with retries=0, a call whose node restarts raises, and has run once', async () => {
      const starts = join(folder, 'starts')
      const { ended } = start(read('python/once.py'), { args: [starts] })
      await expect.poll(() => existsSync(starts) && readFileSync(starts, 'utf8')).toBe('started')
      await nodes.attic.end('SIGTERM')
      await nodes.attic.up()

      expect([(await ended()).out, readFileSync(starts, 'utf8')]).toEqual(['WorkerLost\n', 'started'])
    })

    it('a lost process that may still run does not count as interrupted, so its call is not repeated', async () => {
      const { out } = await start(`from populi._process_task import ProcessTask
task = ProcessTask(None, {}, {}, None, None)
task.ended.set()
for more in ({}, {"mayBeRunning": True}):
    task.result = {"reason": "worker_lost", **more}
    print(task.was_interrupted)`).ended()
      expect(out).toBe('True\nFalse\n')
    })

    it('a process whose link breaks before its first call is replaced', async () => {
      await untilConnected(Object.values(nodes))
      const { out } = await start(`import populi
from populi._process import Process
connect = Process._open_channel
def break_once(self, *_):
    Process._open_channel = connect
    self.task._on_event({"type": "state", "state": "running", "reason": "worker_away"})
    raise ConnectionResetError
Process._open_channel = break_once
with populi.Executor(1, on="attic") as pool:
    print(pool.submit(abs, -7).result())`).ended()
      expect(out).toBe('7\n')
    })

    async function restart(
      name: 'laptop' | 'attic',
      signal: 'SIGTERM' | 'SIGKILL',
      options: { on?: string; files?: boolean },
    ) {
      await untilConnected(Object.values(nodes))
      const signals = mkdtempSync(join(folder, 'signals-'))
      const { said, ended } = start(read('python/restart.py'), { args: [signals, JSON.stringify(options)] })
      await expect
        .poll(() => ['4', '5'].every((one) => existsSync(join(signals, one))) || said.err)
        .toBe(true)
      await nodes[name].end(signal)
      if (options.on === undefined)
        await expect.poll(() => said.err).toContain('on this machine until attic is back')
      await nodes[name].up()
      mkdirSync(join(signals, 'go'))
      const { err } = await ended()
      expect(err.includes('begins again'), err).toBe(name === 'attic' || !options.files)
    }

    it.each([
      ['laptop', 'SIGTERM', { on: 'attic' }],
      ['laptop', 'SIGKILL', { on: 'attic', files: true }],
      ['attic', 'SIGKILL', { on: 'attic', files: true }],
      ['attic', 'SIGTERM', {}],
    ] as const)('Y5, Y6: a map and a wait get through a restart of %s by %s, with %j', restart)

    it.each([
      ['laptop', 'SIGKILL', { on: 'attic' }],
      ['laptop', 'SIGTERM', { on: 'attic', files: true }],
      ['attic', 'SIGTERM', { on: 'attic', files: true }],
      ['attic', 'SIGKILL', { on: 'attic' }],
      ['attic', 'SIGTERM', { on: 'attic' }],
    ] as const)('Y5: they also get through a restart of %s by %s, with %j', NIGHTLY, restart)
  },
)
