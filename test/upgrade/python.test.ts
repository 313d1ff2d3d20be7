import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { PYTHON, pathWithProgram } from '../../bootstrap/python/environment.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_3 } from '../../bootstrap/testbeds/released/releases.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const hasPython = existsSync(PYTHON)
if (!hasPython)
  process.stderr.write('The tests of the Python package are left out: type bootstrap/python/install.sh\n')

const POOL = `import populi
with populi.Executor(1) as pool: print(pool.submit(pow, 2, 10).result())`

it.runIf(hasPython).each(SINCE_0_3)(
  '1 real node of version $version: the package says to restart it, and then both it and the released one work',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    await formMesh(desk, [], () => undefined)
    const cwd = mkdtempSync(join(released.folder, 'project-'))
    const env = {
      ...process.env,
      PATH: await pathWithProgram(join(released.folder, 'bin'), TODAY),
      PYTHONPATH: join(import.meta.dirname, '../../bootstrap/python'),
      POPULI_DATA_DIR: desk.dataDir,
    }
    const run = async () => (await promisify(execFile)(PYTHON, ['-B', '-c', POOL], { env, cwd })).stdout

    await expect(run()).rejects.toThrow(
      `still runs version ${release.version}; run \`populi service restart\``,
    )
    desk.install(TODAY)
    await desk.cli(['service', 'restart'])
    expect(await run()).toBe('1024\n')

    const archive = execFileSync('git', ['archive', release.commit, 'bootstrap/python/populi'])
    execFileSync('tar', ['-x', '-C', released.folder], { input: archive })
    env.PYTHONPATH = join(released.folder, 'bootstrap/python')
    expect(await run()).toBe('1024\n')
  },
)
