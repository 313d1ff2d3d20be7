import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { PYTHON, pathWithProgram } from '../../bootstrap/python/environment.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES, SINCE_0_3, SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilConnected } from '../e2e/support/conditions.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const hasPython = existsSync(PYTHON)
if (!hasPython)
  process.stderr.write('The tests of the Python package are left out: type bootstrap/python/install.sh\n')

const PROGRAM = `import populi
try: populi.Executor()
except populi.Error as error: print(error.code, error)`

it.runIf(hasPython).each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))(
  '1 real node of version $version: the Python package says that it has to be updated or restarted',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const saidWith = async (program: string): Promise<string> => {
      const PATH = await pathWithProgram(join(released.folder, 'bin'), program)
      const env = { ...process.env, PATH, POPULI_DATA_DIR: desk.dataDir }
      const cwd = join(import.meta.dirname, '../../bootstrap/python')
      return (await promisify(execFile)(PYTHON, ['-B', '-c', PROGRAM], { env, cwd })).stdout
    }
    expect(await saidWith(released.program)).toMatch(
      /^control.older_node .* is older than version 0.3; update it/,
    )
    expect(await saidWith(TODAY)).toMatch(
      /^control.older_node .* still runs version 0\.2\..* with `populi up`\n$/,
    )
  },
)

const POOL = `import populi, pathlib
with populi.Executor(1, on="attic", files=True) as pool:
    pool.submit(pathlib.Path("made").touch).result()
    print(pathlib.Path("made").exists())
pathlib.Path("made").unlink()`

it.runIf(hasPython).each(SINCE_0_3)(
  '2 real nodes of version $version: the files of a call come with its result once the submitter is updated',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const [desk, attic] = [released.add('desk'), released.add('attic')]
    await formMesh(desk, [attic], () => undefined)
    const cwd = mkdtempSync(join(released.folder, 'project-'))
    const env = {
      ...process.env,
      PATH: await pathWithProgram(join(released.folder, 'bin'), TODAY),
      PYTHONPATH: join(import.meta.dirname, '../../bootstrap/python'),
      POPULI_DATA_DIR: desk.dataDir,
    }
    const run = async () => {
      await untilConnected([desk, attic])
      return promisify(execFile)(PYTHON, ['-B', '-c', POOL], { env, cwd })
    }

    const stdout = SINCE_0_4.includes(release) ? 'True\n' : 'False\n'
    const stderr = SINCE_0_4.includes(release) ? '' : expect.stringContaining('older than version 0.4')
    expect(await run()).toEqual({ stdout, stderr })
    await desk.end('SIGTERM')
    desk.install(TODAY)
    await desk.up()
    expect((await run()).stdout).toBe('True\n')

    // The released package works with the updated node.
    const archive = execFileSync('git', ['archive', release.commit, 'bootstrap/python/populi'])
    execFileSync('tar', ['-x', '-C', released.folder], { input: archive })
    env.PYTHONPATH = join(released.folder, 'bootstrap/python')
    expect((await run()).stdout).toBe(stdout)
  },
)
