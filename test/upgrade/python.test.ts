import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { PYTHON, pathWithProgram } from '../../bootstrap/python/environment.ts'
import { RELEASES } from '../../bootstrap/released/releases.ts'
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
