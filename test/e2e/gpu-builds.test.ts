/** Which card and which build of its framework a task gets, with the real uv, stub wheels and fake drivers. */
import { globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { AmdTree } from '../gpu/amd-tree.ts'
import { FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { SYSTEM_PATH } from './support/bare-worker.ts'
import { PATIENT, untilConnected } from './support/conditions.ts'
import { canRunLaptopAndDesk } from './support/laptop-and-desk.ts'
import { canPlayMac, macPrefix } from './support/mac.ts'
import { TorchIndex } from './support/torch-index.ts'
import { UserShell } from './support/user-shell.ts'

/** The driver of each worker, and its cards with their compute capabilities. */
const WORKERS = {
  desk: ['550.54.14', 'GTX 1080:6 1', 'RTX 4090:8 9'],
  attic: ['580.65.06', 'RTX 3090:8 6'],
  shed: ['570.86.16', 'RTX 5090:12 0'],
}
const COMMON = { POPULI_LEASE_TTL_MS: '120000', PIP_FIND_LINKS: '' }
const RUN = 'populi run --files --gpus 1'
const SHOW = `import importlib as i, importlib.util as u, os
names = [one for one in ("torch", "cudnn", "jax_cuda12", "jax_cuda13", "mlx", "rocm_sdk") if u.find_spec(one)]
print(os.environ.get("CUDA_VISIBLE_DEVICES") or "-", *[getattr(i.import_module(one), "cuda", one) for one in names])`

describe.runIf(canRunLaptopAndDesk() && canPlayMac() && process.arch === 'x64')(
  '4 workers with 5 kinds of card',
  () => {
    let folder: string
    let index: TorchIndex
    let nodes: DemoNode[]
    let uv: string
    const amd = new AmdTree()

    const open = (name = 'laptop'): UserShell => {
      const [HOME, node] = [mkdtempSync(join(folder, 'home-')), nodes[name === 'mac' ? 4 : 3] as DemoNode]
      const ofUv = { UV_DEFAULT_INDEX: `${index.url}/simple`, UV_PYTHON_DOWNLOADS: 'never' }
      const own = { ...ofUv, HOME, SHOW, GATE: join(HOME, 'gate'), PATH: `${uv}:${SYSTEM_PATH}` }
      return new UserShell(node, { ...COMMON, ...own })
    }
    const PROJECT = 'git init -q; echo .venv >.gitignore; echo "$SHOW" >show.py'

    /** A project with these packages in its active environment. */
    async function install(packages: string, name = 'laptop') {
      const [user, platform] = [open(name), name === 'mac' ? '--python-platform macos' : '']
      await user.does(`${PROJECT}; uv venv -q; uv pip install -q ${platform} ${packages}`)
      const does = (script: string) => user.does(`. .venv/bin/activate; ${script}`)
      return { user, does, run: (options = '') => does(`${RUN} ${options} -- python show.py`) }
    }

    async function lock(packages: string): Promise<UserShell> {
      const user = open()
      await user.does(`${PROJECT}; uv init -q --bare; uv add -q ${packages}`)
      return user
    }

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'populi-builds-'))
      index = await new TorchIndex(folder).start()
      const workers = Object.entries(WORKERS).map(([name, [version, ...cards]]) => {
        const HOME = join(folder, `${name}-home`)
        mkdirSync(HOME)
        const driver = FakeDriver.buildIn(HOME)
        driver.keepsCalls = false
        const devices = cards.map((card) => card.split(':'))
        driver.write([
          `driver ${version}`,
          ...devices.map(
            ([model = '']) => `device GPU-${model.slice(4)} ${24 * 2 ** 30} 0 NVIDIA GeForce ${model}`,
          ),
          ...devices.map(([, capability], at) => `set ${at} capability ${capability}`),
        ])
        const withGpu = { POPULI_NVML_LIBRARY: driver.library, FAKE_NVML_SCENARIO: driver.scenario }
        return new DemoNode(folder, name, {
          ...COMMON,
          ...withGpu,
          ...index.variables,
          HOME,
          PATH: SYSTEM_PATH,
        })
      })
      amd.card(0)
      const ofBarn = {
        ...COMMON,
        ...index.variables,
        HOME: mkdtempSync(join(folder, 'home-')),
        PATH: SYSTEM_PATH,
      }
      nodes = [
        ...workers,
        new DemoNode(folder, 'laptop', COMMON),
        new DemoNode(folder, 'mac', COMMON, undefined, macPrefix(folder)),
        new DemoNode(folder, 'barn', { ...ofBarn, POPULI_GPU_SYSTEM_ROOT: amd.root }),
      ]
      const [first, ...others] = nodes as [DemoNode, ...DemoNode[]]
      await formMesh(first, others, () => undefined, AbortSignal.timeout(200_000), 3)
      await untilConnected(nodes)
      uv = ''
      for (const name of ['laptop', 'mac'])
        await vi.waitFor(
          async () => expect((await open(name).out('populi gpus')).match(/GeForce/g)).toHaveLength(4),
          PATIENT,
        )
      await open().does('populi run --files --on attic -- uv --version')
      uv = globSync(join(nodes[1]?.dataDir ?? '', 'files/environments/own/*/files/bin'))[0] ?? ''
    })
    afterAll(async () => {
      await Promise.all(nodes.map((node) => node.end('SIGTERM')))
      index.close()
      amd.remove()
      rmSync(folder, { recursive: true, force: true })
    })

    it('G1: a task waits for the card that its PyTorch can use, while faster ones are free', async () => {
      const { user, does, run } = await install('torch==2.16.0')
      expect(await run()).toMatchObject({
        out: 'GPU-3090 13.2 13',
        err: expect.not.stringContaining('cannot use'),
      })
      const first = await user.out(
        'populi submit --on attic --gpus 1 -- sh -c "until [ -e $GATE ]; do sleep 0.1; done"',
      )
      await user.until(`populi task ${first}`, 'running')
      const { out: id } = await does('populi submit --keeper here --files --gpus 1 -- python show.py')
      expect(await user.out(`populi explain ${id}`)).toContain('torch 2.16.0 has builds for CUDA')
      expect(await user.out(`touch $GATE; populi wait -q ${id}; populi logs ${id}`)).toBe('GPU-3090 13.2 13')
    })

    it('G1: if no card fits, the submission names the fix, and the task still runs', async () => {
      const { does, run } = await install('torch==2.16.0')
      const fix = 'update the driver to 580, or install torch 2.14'
      expect((await does(`${RUN} --dry-run --gpu-model 4090 -- python show.py`)).err).toContain(fix)
      const options = '--files --gpus 1 --on desk -- python show.py'
      for (const command of [`run --dry-run ${options}`, `wait -q $(populi submit ${options})`])
        expect((await does(`populi ${command}`)).err).toContain(fix)
      expect(await run('--on desk')).toMatchObject({
        out: 'GPU-4090 13.2 13',
        err: expect.stringContaining('on desk, torch cannot use'),
      })
    })

    it('G2: `uv run` gets the PyTorch and the JAX plugin that fit, also over a recorded environment', async () => {
      const user = await lock('torch==2.14.1 jax')
      const run = (node: string) => user.out(`${RUN} --on ${node} -- uv run show.py`)
      expect([await run('desk'), await run('attic')]).toEqual([
        'GPU-4090 12.6 12 jax_cuda12',
        'GPU-3090 13.0 13 jax_cuda13',
      ])
      await user.does('uv pip install -q mlx')
      expect(await run('desk')).toBe('GPU-4090 12.6 12 jax_cuda12 mlx')
      expect(
        await user.out('git status --short uv.lock; uv run python -c "import torch; print(torch.cuda)"'),
      ).toBe('?? uv.lock\n13.0')
    })

    it('G2: the lock file chooses the card, also for a script that syncs', async () => {
      const user = await lock('torch==2.14.1')
      await user.does(`echo 'uv sync -q; uv run show.py' >go.sh`)
      expect(await user.out(`${RUN} -- sh go.sh`)).toBe('GPU-3090 13.0 13')
      expect((await user.does(`${RUN} --on desk -- sh go.sh`)).err).toContain('on desk, torch cannot use')
    })

    it('G2: a retry reads the lock file anew, also for a project in a subfolder', async () => {
      const user = open()
      const id = await user.out(`${PROJECT}; uv init -q --bare pk; uv lock -q --project pk
        populi submit --keeper here --files --gpus 1 --grid x=1 -- sh -c 'cd pk && uv run ../show.py --group {x}'`)
      await user.does(`populi wait -q ${id}`)
      const retry = (torch: string, options = '') =>
        user.out(
          `uv add -q --project pk torch==${torch}; id=$(populi retry ${id} ${options}); populi wait -q $id; populi logs --members $id 2>/dev/null`,
        )
      expect(await retry('2.16.0')).toContain('GPU-3090 13.2 13')
      expect(await retry('2.14.1', '--on desk')).toContain('GPU-4090 12.6 12')
    })

    it('G2: a project that is not locked yet, or was edited since, gets the builds of what uv will lock', async () => {
      const user = open()
      // A plain command would run in this process, and block the index.
      const run = `:; ${RUN} --on desk -- uv run show.py`
      await user.does(`${PROJECT}; uv init -q --bare; uv add -q --frozen jax`)
      expect(await user.out(run)).toBe('GPU-4090 12 jax_cuda12')
      expect(await user.out(`uv add -q --frozen torch==2.14.1; ${run} | tail -1`)).toBe(
        'GPU-4090 12.6 12 jax_cuda12',
      )
    })

    it('`uv run` builds a path dependency again after an edit, and only then', async () => {
      const user = open()
      const backend = `import zipfile
def build_wheel(folder, config_settings=None, metadata_directory=None):
    with zipfile.ZipFile(folder + "/mine-1-py3-none-any.whl", "w") as wheel:
        wheel.write("mine.py")
        for name, text in dict(METADATA="Metadata-Version: 2.1\\nName: mine\\nVersion: 1", WHEEL="Wheel-Version: 1.0\\nRoot-Is-Purelib: true", RECORD="").items():
            wheel.writestr("mine-1.dist-info/" + name, text)
    return "mine-1-py3-none-any.whl"`
      await user.does(`${PROJECT}; uv init -q --bare; mkdir mine; echo 'print(1)' >mine/mine.py; echo '${backend}' >mine/backend.py
        printf '[project]\\nname="mine"\\nversion="1"\\n[build-system]\\nrequires=[]\\nbuild-backend="backend"\\nbackend-path=["."]' >mine/pyproject.toml
        uv add -q --no-sync --no-workspace ./mine`)
      const run = `populi run --files --on attic -- uv run python -Bc 'import mine'`
      expect(await user.out(`${run}; echo 'print(2)' >mine/mine.py; ${run}`)).toBe('1\n2')
      expect(await user.does(run)).toMatchObject({
        out: '2',
        err: expect.not.stringMatching(/~ mine|downloaded/),
      })
    })

    it('G3: `uv run` downloads nothing that the worker has, and holds no GPU while it downloads', async () => {
      await (await install('torch==2.9.1')).run('--on attic')
      const [user, gate] = [await lock('torch==2.9.1 mlx'), Promise.withResolvers<void>()]
      index.downloads.length = 0
      index.gate = gate.promise
      const id = await user.out('populi submit --keeper here --files --gpus 1 --on attic -- uv run show.py')
      await expect.poll(() => index.downloads.length, PATIENT).toBeGreaterThan(0)
      expect(await user.out('populi run --gpus 1 --on attic -- echo free').finally(gate.resolve)).toBe('free')
      expect(await user.out(`populi wait -q ${id}; populi logs ${id} 2>/dev/null`)).toBe(
        'GPU-3090 12.8 12 mlx',
      )
      expect([...new Set(index.downloads)]).toEqual(['/simple/mlx/mlx-1-py3-none-any.whl'])
    })

    it.each([
      ['2.9.1', '--gpu-model 1080', 'GPU-1080 12.6 12'],
      ['2.9.1', '--on desk', 'GPU-4090 12.8 12'],
      ['2.7.1', '--on shed', 'GPU-5090 12.8 12'],
      ['2.14.1', '--gpu-model 5090,4090', 'GPU-4090 12.6 12'],
    ])('G4: torch %s with `%s` gets %s', async (version, options, expected) => {
      const { out, err } = await (await install(`torch==${version}`)).run(options)
      expect([out, err]).toEqual([expected, expect.not.stringContaining('cannot use')])
    })

    /** Also shows where the worker has found a dependency of PyTorch, which every index has. */
    async function runWithPrivateIndex(script: string, options: string, command = 'python') {
      const { out, err } =
        await open().does(`${PROJECT}; echo 'import filelock; print(filelock.index)' >>show.py
        export UV_INDEX=${index.url}/private; uv venv -q; . .venv/bin/activate; ${script}
        populi run --files ${options} -- ${command} show.py`)
      expect(err).not.toMatch(/cannot use|lacks/)
      return out.replace('\n', ' ')
    }

    it.each([
      ['2.15.0', 'cu134', '--gpus 1 --on attic', 'GPU-3090 13.4 13'],
      ['2.16.0', 'cu135', '--gpus 1 --on attic', 'GPU-3090 13.5 13'],
      ['2.14.1', 'cpu', '--on attic --env UV_TORCH_BACKEND=cu126', '- cpu'],
      ['2.14.1', 'rocm7.14', '--gpu-kind amd', '- rocm7.14 sdk7.14'],
      ['2.14.1', 'rocm7.14', '--gpus 1 --on attic', 'GPU-3090 13.0 13'],
    ])(
      "torch %s+%s from an index that was only typed, with `%s`, gets %s and the user's other packages",
      async (version, tag, options, expected) => {
        const script = `uv pip install -q filelock; uv pip install -q torch==${version} --index ${index.url}/whl/${tag}`
        expect(await runWithPrivateIndex(script, options)).toBe(`${expected} /private`)
      },
    )

    it.each([
      ['2.16.0', '--gpu-kind amd', '- rocm10.2 sdk10.2'],
      ['2.9.1', '--gpu-kind amd', '- rocm6.4'],
      ['2.14.1', '--gpus 1 --on desk', 'GPU-4090 12.6 12'],
    ])(
      "a locked torch %s with `%s` gets %s, and only that from PyTorch's index",
      async (version, options, expected) => {
        const script = `uv init -q --bare; uv add -q torch==${version}`
        expect(await runWithPrivateIndex(script, options, 'uv run')).toBe(`${expected} /private`)
      },
    )

    it('a version before the table gets a build for CUDA', async () => {
      expect((await (await install('torch==1.12.1')).run('--on attic')).out).toBe('GPU-3090 11.6')
    })

    it("G5: JAX keeps its CUDA libraries when PyTorch's build for the CPU is replaced", async () => {
      const { run } = await install(`torch==2.14.1+cpu 'jax[cuda12]' --index ${index.url}/whl/cpu`)
      expect((await run('--on attic')).out).toBe('GPU-3090 12.6 12 jax_cuda12')
    })

    it.each([
      ['torch==2.14.1 tensorflow', 'GPU-3090 12.6 12', undefined],
      ['torch==2.16.0 jax mlx', 'GPU-3090 13.2 13 jax_cuda13', 'lacks mlx (it is made for a Mac)'],
      [
        'torch==2.16.0 tensorflow',
        'GPU-3090 13.2 13',
        'tensorflow cannot use the GPU of this task: it needs CUDA 12',
      ],
    ])("G6: a Mac's %s get one version of CUDA", async (packages, expected, text) => {
      const { out, err } = await (await install(packages, 'mac')).run('--on attic')
      expect([out, err]).toEqual([
        expected,
        text ? expect.stringContaining(text) : expect.not.stringContaining('on attic,'),
      ])
    })

    it('G7: a package is compiled again with other settings, and knows the cards', async () => {
      const { does } = await install('llama')
      const read = `python -c 'import llama; print(open(llama.__path__[0] + "/built.so").read())'`
      const run = async (options: string) => (await does(`${RUN} --on desk ${options} -- ${read}`)).out
      expect(await run('')).toBe('- - 6.1;8.9+PTX')
      expect(await run('--env CMAKE_ARGS=-DGGML_CUDA=on --env FORCE_CUDA=1')).toBe(
        '-DGGML_CUDA=on 1 6.1;8.9+PTX',
      )
    })

    it('G9: a project of pixi without Linux is named at its submission', async () => {
      const { err } = await open().does(`printf '[workspace]\\nplatforms = ["osx-arm64"]\\n' >pixi.toml
      ${RUN} --dry-run -- pixi run train`)
      expect(err).toContain('pixi.toml has no platform for Linux')
    })
  },
)
