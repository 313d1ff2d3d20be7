/** Real environments against the same commands at home. The worker has Debian's Python 3.11 with NumPy 1, and downloads all else. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { listPackagesIn } from '../../src/features/environments/core/installer-output.ts'
import { pack } from '../../src/features/environments/node/packing.ts'
import { BareWorker, SYSTEM_PATH } from '../e2e/support/bare-worker.ts'
import type { UserShell } from '../e2e/support/user-shell.ts'
import { ROOT } from '../slices.ts'

const CACHE = join(ROOT, 'node_modules/.cache')
const SLOW = { timeout: 1_800_000 }
const FILES = {
  'a.py': 'import sys, numpy\nprint(sys.version_info[:2], repr(numpy.float32(3) + 3.0), numpy.__version__)\n',
  'train.py': `import torch
torch.manual_seed(0)
model, x = torch.nn.Linear(1, 1), torch.linspace(0, 1, 20)[:, None]
optimizer = torch.optim.SGD(model.parameters(), lr=0.5)
for _ in range(300):
    optimizer.zero_grad()
    ((model(x) - 3 * x) ** 2).mean().backward()
    optimizer.step()
print(f"{model.weight.item():.3f}", torch.__version__.split("+")[0], torch.version.cuda)
`,
}
const VENV = 'python -m venv .venv; . .venv/bin/activate'
const CONDA = `. ${CACHE}/launchers/etc/profile.d/conda.sh`
const POETRY = `poetry init -n --python '>=3.10' >/dev/null; printf '[tool.poetry]\\npackage-mode = false\\n' >>pyproject.toml; poetry add -q numpy==2.2.6`
const PACKAGE = `mkdir -p $1/src/$2; echo 'VALUE = 1' >$1/src/$2/__init__.py; printf '[project]\\nname = "%s"\\nversion = "1"\\n' $2 >$1/pyproject.toml`

let mesh: BareWorker

beforeAll(async () => {
  mesh = new BareWorker()
  await mesh.start()
})
afterAll(() => mesh.end())

function openProject(): UserShell {
  const PATH = `${CACHE}/launchers/bin:${CACHE}/projects/bin:${SYSTEM_PATH}:/usr/local/bin`
  const user = mesh.openShell({
    PATH,
    CONDA_PKGS_DIRS: join(CACHE, 'conda-downloads'),
    POETRY_KEYRING_ENABLED: 'false',
  })
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(user.folder, name), text)
  return user
}

describe('a command gives the result of home', SLOW, () => {
  it.each([
    [
      'venv with pip',
      `${VENV}; pip install -q numpy==2.2.6 pytest`,
      '. .venv/bin/activate',
      ['python3 a.py', 'pytest --version'],
    ],
    [
      'uv',
      'uv init -q --bare --python 3.13; uv add -q numpy==2.2.6',
      ':',
      ['uv run -q a.py', '.venv/bin/python a.py'],
    ],
    ['Poetry', POETRY, ':', ['poetry run python a.py']],
    [
      'conda',
      'conda create -qy -p ~/ml --override-channels -c conda-forge python=3.12 numpy pip; ~/ml/bin/pip install -q pytest',
      `${CONDA}; conda activate ~/ml`,
      ['python a.py', 'pytest --version', 'conda run -p ~/ml python a.py'],
    ],
    [
      'pixi',
      'pixi init -q; pixi add -q python=3.12 numpy; pixi task add -q go "python a.py"',
      ':',
      ['pixi run -q go'],
    ],
  ])('with %s', async (_, install, activate, commands) => {
    const user = openProject()
    await user.does(`git init -q; ${install}`)
    expect(await user.out('$RUN --no-environment -- python3 a.py')).toMatch(/^\(3, 11\) 6\.0 1\./)
    for (const command of commands) {
      const atHome = await user.out(`${activate}; ${command}`)
      const { out, err } = await user.does(`${activate}; $RUN -- ${command}`)
      expect(out, err).toBe(atHome)
      expect(err).not.toMatch(/could not|lacks|downloaded/)
    }
  })

  it('with editable packages in and beside the folder, as they were at each submission', async () => {
    const user = openProject()
    await user.does(`make_package() { ${PACKAGE}; }; make_package . mine; make_package ../common common`)
    await user.does(`${VENV}; pip install -q -e . -e ../common`)
    const command = `.venv/bin/python -c 'import mine, common; print(mine.VALUE, common.VALUE)'`
    const first = await user.out(`populi submit --on desk --files -- sh -c "$WAIT; ${command}"`)
    await user.does('sed -i s/1/22/ src/mine/__init__.py ../common/src/common/__init__.py')
    expect(await user.out(`$RUN -- ${command}`)).toBe('22 22')
    expect(await user.out(`touch $GATE; populi wait ${first} >&2; populi logs ${first}`)).toBe('1 1')
  })

  it('with `uv run`, also for the packages that no lock file has', async () => {
    const user = openProject()
    const show = `python -c 'import six; print(six.__version__)'`
    await user.does('git init -q; uv venv -q --python 3.13; uv pip install -q six==1.15.0')
    expect(await user.out(`$RUN -- uv run ${show}`)).toBe('1.15.0')
    await user.does('uv init -q --lib --name mine --python 3.13; uv add -q idna==3.6')
    const all = `python -c 'import idna, mine, six; print(idna.__version__, six.__version__)'`
    for (const options of ['', '--no-sync']) {
      const { out, err } = await user.does(`$RUN -- uv run ${options} ${all}`)
      expect([out, err]).toEqual(['3.6 1.15.0', expect.not.stringMatching(/warning|lacks/)])
    }
  })

  it('with a script that calls Poetry', async () => {
    const user = openProject()
    await user.does(`git init -q; ${POETRY}; echo 'poetry run python a.py' >go.sh`)
    expect(await user.out('$RUN -- sh go.sh')).toBe(await user.out('sh go.sh'))
  })

  it('with the legacy installs of pip 23.0, and a compiled module that git ignores', async () => {
    const user = openProject()
    const setup = (name: string, more: string) =>
      `from setuptools import *\nsetup(name="${name}", version="1", packages=["${name}"], ${more})`
    const files = {
      '../fork/setup.py': setup('six', ''),
      '../fork/six/__init__.py': 'WHO = "fork"',
      'setup.py': setup(
        'mine',
        'ext_modules=[Extension("mine.fast", ["fast.c"])], entry_points={"console_scripts": ["mine=mine:main"]}',
      ),
      'mine/__init__.py': 'import six\nfrom . import fast\ndef main(): print(six.WHO, fast.__name__)',
      'fast.c':
        '#include <Python.h>\nstatic PyModuleDef m = {PyModuleDef_HEAD_INIT, "fast"};\nPyMODINIT_FUNC PyInit_fast(void) { return PyModule_Create(&m); }',
      '.gitignore': '.venv\nbuild\n*.so\n*.egg-info',
    }
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(join(user.folder, path, '..'), { recursive: true })
      writeFileSync(join(user.folder, path), `${text}\n`)
    }
    await user.does('git init -q; /usr/bin/python3 -m venv .venv; .venv/bin/pip install -q ../fork -e .')
    expect(await user.out('$RUN -- .venv/bin/mine')).toBe('fork mine.fast')
  })

  it('with a compiled package of the folder, which is built once for each installation at home', async () => {
    const user = openProject()
    writeFileSync(
      join(user.folder, 'setup.py'),
      'from setuptools import *\nsetup(name="fast", version="1", py_modules=[], ext_modules=[Extension("fast", ["fast.c"])])\n',
    )
    await user.does(`git init -q; printf '.venv\\nbuild\\n*.egg-info\\n' >.gitignore; ${VENV}`)
    const show = `$RUN -- .venv/bin/python -c 'import fast; print(fast.__doc__)'`
    const building = expect.stringMatching(/^(?!.*displaced).*populi: building/s)
    for (const text of ['old', 'new']) {
      writeFileSync(
        join(user.folder, 'fast.c'),
        `#include <Python.h>\nstatic PyModuleDef m = {PyModuleDef_HEAD_INIT, "fast", "${text}"};\nPyMODINIT_FUNC PyInit_fast(void) { return PyModule_Create(&m); }\n`,
      )
      await user.does('rm -rf build; .venv/bin/pip install -q .')
      expect(await user.type(show)).toMatchObject({ out: text, err: building })
      expect(await user.type(show)).toMatchObject({ out: text, err: '' })
    }
  })

  it('with the packages of npm', async () => {
    const user = openProject()
    await user.does('npm init -y; npm install --save-exact ms@2.1.3')
    const show = `node -p 'require("ms")("1s")'`
    expect(await user.out(`$RUN -- ${show}`)).toBe('1000')
    expect(await user.type(`$RUN -- ${show}`)).toMatchObject({ out: '1000', err: '' })
  })

  it('with two wheels that have the same module, in either order', async () => {
    const user = openProject()
    await user.does(VENV)
    const show = `.venv/bin/python -c 'import jwt; print(hasattr(jwt, "encode"))'`
    for (const names of ['jwt==1.3.1 pyjwt==2.8.0', 'pyjwt==2.8.0 jwt==1.3.1']) {
      await user.does(`for one in ${names}; do .venv/bin/pip install -q --force-reinstall $one; done`)
      expect(await user.out(`$RUN -- ${show}`)).toBe(await user.out(show))
    }
  })

  it('or names the variables of a conda environment', async () => {
    const user = openProject()
    await user.does(
      'conda create -qy -p ~/ml --override-channels -c conda-forge python=3.12; conda env config vars set -p ~/ml MODE=fast',
    )
    const run = (options: string) =>
      user.does(`${CONDA}; conda activate ~/ml; $RUN ${options} -- printenv MODE || true`)
    expect((await run('')).err).toContain('lacks these variables of your conda environment: MODE')
    expect(await run('--env MODE')).toMatchObject({ out: 'fast', err: expect.not.stringContaining('lacks') })
  })

  it('in a member of a uv workspace', async () => {
    const user = openProject()
    await user.does(
      'uv init -q --bare --python 3.13; uv init -q --lib common; uv init -q app; cd app; uv add -q common',
    )
    const command = `cd app; $RUN -- uv run python -c 'import common; print(common.hello())'`
    expect(await user.out(command)).toBe('Hello from common!')
  })

  it('with a setup, whose environment is activated and follows the lock file', async () => {
    const user = openProject()
    const setup = 'python3 -m venv .venv && .venv/bin/pip install -q -r requirements.txt'
    await user.does(`${VENV}; echo 'setup = "${setup}"' >populi.project.toml`)
    for (const version of ['2.2.6', '2.1.3'])
      expect(
        await user.out(
          `. .venv/bin/activate; echo numpy==${version} >requirements.txt; $RUN -- python3 a.py`,
        ),
      ).toContain(version)
  })

  it.each([
    [
      'Poetry',
      'poetry install -q --no-root',
      'poetry run',
      POETRY.replace('numpy==2.2.6', 'six==1.15.0'),
      'poetry add -q six==1.16.0',
    ],
    [
      'conda',
      '/usr/local/bin/micromamba create -qy -n own -c conda-forge python=3.12 pip && /usr/local/bin/micromamba run -n own pip install -q -r requirements.txt',
      '/usr/local/bin/micromamba run -n own',
      'echo six==1.15.0 >requirements.txt',
      'echo six==1.16.0 >requirements.txt',
    ],
  ])('with a setup of %s, beside a task with another lock file', async (_, setup, launcher, lock, change) => {
    const user = openProject()
    await user.does(
      `git init -q; echo 'setup = "${setup}"' >populi.project.toml; ${lock}; git add -A; git commit -qm 1`,
    )
    const show = `${launcher} python -c 'import six; print(six.__version__)'`
    const first = await user.out(`populi submit --on desk --keeper here -- sh -c "${show}; $WAIT; ${show}"`)
    await expect
      .poll(() => user.out(`populi logs ${first}`), { timeout: 600_000, interval: 2000 })
      .toBe('1.15.0')
    expect(await user.out(`${change}; $RUN -- ${show}`)).toBe('1.16.0')
    expect(await user.out(`touch $GATE; populi wait ${first} >&2; populi logs ${first}`)).toBe(
      '1.15.0\n1.15.0',
    )
    expect(await user.out(`git checkout -q .; $RUN -- ${show}`)).toBe('1.15.0')
  })

  it('with PyTorch of conda', async () => {
    const user = openProject()
    const command = `${CACHE}/torch/bin/python train.py`
    expect(await user.out(`$RUN -- ${command}`)).toBe(await user.out(command))
  })
})

describe('a worker with an NVIDIA card gets a CUDA build of PyTorch', SLOW, () => {
  const TRAINED = /^3\.000 2\.9\.1 12\.\d$/
  const resolveForMac = async (user: UserShell, wanted: string) =>
    listPackagesIn(
      await user.out(
        `printf '${wanted}' | uv pip compile -q --no-annotate --python-version 3.12 --python-platform aarch64-apple-darwin -`,
      ),
    )

  it('for the record of a Mac', async () => {
    const user = openProject()
    const packages = await resolveForMac(user, 'torch==2.9.1\\nappnope\\npyobjc-core')
    expect(packages.filter(({ name }) => name.startsWith('nvidia'))).toEqual([])
    const { request } = JSON.parse(
      await user.out('populi request --json --files --gpus 1 -- python train.py'),
    )
    const environment = { packages: pack({ python: '3.12', platform: 'darwin-arm64', packages }) }
    const { taskId } = await controlClient(mesh.laptop.dataDir).submit({
      ...request,
      environment,
    })
    const { out, err } = await user.does(`populi wait ${taskId} >&2; populi logs ${taskId}`)
    expect(out, err).toMatch(TRAINED)
    expect(err).toMatch(/lacks pyobjc-core \(/)
  })

  it('for a build with +cpu', async () => {
    const user = openProject()
    await user.does('python -m venv --without-pip .venv')
    // PyTorch's own index is not needed for the metadata that an installation from it leaves.
    for (const { name, version } of await resolveForMac(user, 'torch==2.9.1')) {
      const info = `${name.replaceAll('-', '_')}-${version}${name === 'torch' ? '+cpu' : ''}.dist-info`
      mkdirSync(join(user.folder, '.venv/lib/python3.13/site-packages', info))
    }
    const { out, err } = await user.does('$RUN --gpus 1 -- .venv/bin/python train.py')
    expect(out, err).toMatch(TRAINED)
    expect(err).not.toMatch(/lacks|cannot use/)
  })
})
