/** Virtual environments with packages of an index on loopback. The worker downloads uv from PyPI. `test/projects` has the real tools. */
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { PYTHON, UV } from '../../bootstrap/python/environment.ts'
import { writeWheel } from '../../bootstrap/release/wheel.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { NIGHTLY } from '../nightly.ts'
import { BareWorker, SYSTEM_PATH } from './support/bare-worker.ts'
import { untilConnected } from './support/conditions.ts'
import { canRunLaptopAndDesk } from './support/laptop-and-desk.ts'
import { buildWheel, PackageIndex } from './support/package-index.ts'

const PIP = '/usr/bin/python3 -m pip --python .venv/bin/python install -q'
const SHOW = `python3 -c 'import tiny; tiny.main()'`
/** Changes a module of an installed package, its hash and the time of `site-packages`, as if a fork had come from an index that nothing records. */
const fork = (path: string): string =>
  `(cd .venv/lib/*/site-packages; echo '# fork' >>${path}
  hash=$(openssl sha256 -binary ${path} | basenc --base64url | tr -d =)
  sed -i "s|^${path},.*|${path},sha256=$hash,$(wc -c <${path})|" *-info/RECORD; touch .)`

describe.runIf(canRunLaptopAndDesk())('a worker that has none of the packages', () => {
  let mesh: BareWorker

  beforeAll(async () => {
    mesh = new BareWorker()
    await mesh.start()
  })
  afterAll(() => mesh.end())

  /** A project whose active environment `.venv` has this version of `tiny`. */
  async function openProject(url: string, version: number, node = mesh.laptop) {
    const user = mesh.openShell({ PIP_INDEX_URL: url }, node)
    await user.does(
      `git init -q; echo .venv >.gitignore; python3 -m venv --without-pip .venv; ${PIP} tiny==${version}`,
    )
    const type = (script: string) => user.type(`. .venv/bin/activate; ${script}`)
    const does = (script: string) => user.does(`. .venv/bin/activate; ${script}`)
    return { user, type, does, out: async (script: string) => (await does(script)).out }
  }

  it('gives the versions of home to any command but a plain utility', async () => {
    using index = await new PackageIndex().start()
    const { user, out, type } = await openProject(index.url, 1)
    const before = index.requests
    expect(await out('$RUN -- ls -A')).not.toContain('.venv')
    expect((await type(`$RUN --no-environment -- ${SHOW}`)).err).toContain('ModuleNotFoundError')
    expect(index.requests).toBe(before)

    expect(await out(`$RUN -- ${SHOW}; $RUN -- tiny`)).toBe('tiny 1\ntiny 1')
    const built = index.requests
    await user.does(
      `printf '. .venv/bin/activate\\ntiny\\n' >go.sh; printf 'all:\\n\\t@.venv/bin/tiny\\n' >Makefile`,
    )
    for (const command of ['.venv/bin/tiny', '"$PWD/.venv/bin/tiny"', 'bash go.sh', 'make'])
      expect(await user.does(`$RUN -- ${command}`)).toMatchObject({ out: 'tiny 1', err: '' })
    expect(await out(`$RUN -- sh -c '$VIRTUAL_ENV/bin/tiny'`)).toBe('tiny 1')
    expect(await out('$RUN --dry-run -- make')).toMatch(/Python packages: those of .*\.venv/)
    await user.does(`echo 'setup = "tiny >made"' >populi.project.toml`)
    expect(await out(`$RUN -- sh -c 'cat made; tiny'; $RUN -- tiny`)).toBe('tiny 1\ntiny 1\ntiny 1')
    expect(index.requests).toBe(built)
    const pip = PIP.replace('.venv', '$VIRTUAL_ENV')
    await user.does(`echo 'setup = "${pip} --index-url ${index.url} tiny==3"' >populi.project.toml`)
    expect(await out('$RUN -- tiny; $RUN -- tiny')).toBe('tiny 3\ntiny 3')
  })

  it('gives a task the edits in site-packages, and no other task', async () => {
    using index = await new PackageIndex().start()
    const { out } = await openProject(index.url, 8)
    const edit = 'sed -i s/tiny/edited/ .venv/lib/*/site-packages/tiny/__init__.py'
    expect(await out(`$RUN -- tiny; ${edit}; $RUN -- tiny`)).toBe('tiny 8\nedited 8')
    const show = `python3 -c 'import tiny; print(open(tiny.__path__[0] + "/cfg.txt").read())'`
    expect(await out(`sed -i s/default/mine/ .venv/lib/*/site-packages/tiny/cfg.txt; $RUN -- ${show}`)).toBe(
      'mine',
    )
    expect(await (await openProject(index.url, 8)).out('$RUN -- tiny')).toBe('tiny 8')
  })

  it('says so if a script names the environment by a path that only home has', async () => {
    using index = await new PackageIndex().start()
    const { user } = await openProject(index.url, 1)
    await user.does(`mv .venv ~/x; printf '. ~/x/bin/activate\\ntiny\\n' >go.sh`)
    const { out, err } = await user.does('$RUN -- bash go.sh')
    expect([out, err]).toEqual(['tiny 1', expect.stringContaining('a script names ~/x/bin/activate')])
    await user.does(`python3 -m venv --without-pip ~/y; printf '. ~/y/bin/activate\\ntiny\\n' >>go.sh`)
    expect(await user.type('$RUN -- bash go.sh')).toMatchObject({ code: 1, out: 'tiny 1' })
  })

  it('keeps what a command installs from other tasks, and gives `exec` the environment, also after a restart', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 2)
    const script = `${PIP} --index-url ${index.url} tiny==3; tiny; $WAIT`
    const id = await out(`populi submit --on desk --keeper here --files -- sh -c "${script}"`)
    await user.until(`populi logs ${id}`, 'tiny 3')
    expect(await out('$RUN -- tiny')).toBe('tiny 2')
    await mesh.desk.crash()
    await mesh.desk.up()
    await user.until(`populi exec ${id} -- tiny`, 'tiny 3')
    await user.does(`touch $GATE; populi wait ${id}`)
    expect(await out('$RUN -- tiny')).toBe('tiny 2')
  })

  it('gives a server the versions that it was submitted with after a reboot, without the index', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 1)
    const submit = 'populi submit --on desk --keeper nas --restart always --files'
    const id = await out(`${submit} -- sh -c "tiny; $WAIT"`)
    await user.until(`populi logs ${id}`, 'tiny 1')
    await user.does(`${PIP} tiny==2`)
    const built = index.requests
    await mesh.desk.end('SIGTERM')
    await mesh.desk.up()
    await untilConnected([mesh.laptop, mesh.nas, mesh.desk])
    await user.until(`populi logs ${id}`, 'tiny 1\ntiny 1')
    expect(index.requests).toBe(built)
    await user.does(`populi cancel ${id}`)
  })

  it('gives two queued tasks their own versions through a keeper with the laptop off, and compares and repeats them', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 1)
    const submit = 'populi submit --keeper nas --gpus 1'
    await user.does(`${submit} -- sh -c "$WAIT"`)
    const first = await out(`${submit} --files -- tiny`)
    const second = await out(`${PIP} tiny==2; ${submit} --files -- tiny`)
    const nas = mesh.openShell({}, mesh.nas)
    await nas.until(`populi explain ${second}`, 'waits')
    await mesh.laptop.end('SIGTERM')
    await user.does('touch $GATE')
    expect(
      await nas.out(`populi wait ${first} ${second} >&2; populi logs ${first}; populi logs ${second}`),
    ).toBe('tiny 1\ntiny 2')

    await mesh.laptop.up()
    await untilConnected([mesh.laptop, mesh.nas, mesh.desk])
    await user.does(`populi wait ${first} ${second}; ${PIP} tiny==3`)
    expect(await user.out(`populi diff ${first} ${second}; populi diff ${second}`)).toBe(
      '# package tiny: 1 -> 2\n# package tiny: 2 -> 3',
    )
    const repeat = (options: string) =>
      user.out(`id=$(populi retry ${options} ${first}); populi wait $id >&2; populi logs $id`)
    expect([await repeat('--same-code'), await repeat('')]).toEqual(['tiny 1', 'tiny 3'])
  })

  it('shows a build, holds no GPU during it, and keeps nothing of one that is cancelled', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 1)
    const [gate, before] = [Promise.withResolvers<void>(), index.requests]
    index.gate = gate.promise
    const id = await out('populi submit --keeper here --gpus 1 --files -- tiny')
    await expect.poll(() => index.requests).toBeGreaterThan(before)
    await user.until(`populi explain ${id}`, 'desk, which is fetching your Python environment')
    expect(await user.out('populi run --gpus 1 -- echo free; populi files --on desk')).toMatch(
      /^free.*an unfinished environment/s,
    )
    await user.does(`populi cancel ${id}`)
    await user.until('populi files --on desk | grep -c unfinished', '0')
    gate.resolve()
    expect(await out('$RUN --gpus 1 -- tiny')).toBe('tiny 1')
  })

  it('sends the password of an index only when it is named, and writes it nowhere', async () => {
    const password = randomBytes(12).toString('hex')
    using index = await new PackageIndex(`ann:${password}`).start()
    const { user, type, out } = await openProject(index.url.replace('//', `//ann:${password}@`), 1)
    const refused = await type('$RUN -- python3 -V')
    expect(refused).toMatchObject({ code: 1, out: '' })
    expect(refused.err).toMatch(
      /could not build your Python environment: .*authentication.*--env PIP_INDEX_URL.*has not run.*--no-environment/s,
    )
    expect(await out(`$RUN --env PIP_INDEX_URL -- ${SHOW}`)).toBe('tiny 1')
    const folders = [mesh.laptop, mesh.desk].map(({ dataDir }) => `${dataDir} ${dataDir}.log`).join(' ')
    expect((await user.type(`grep -rlaF ${password} ${folders}`)).out + refused.err).not.toMatch(
      new RegExp(`^/|${password}`),
    )
  })

  it.each([
    [
      'pip from a URL',
      (url: string) => `${PIP} --force-reinstall --no-cache-dir ${url}/tiny-4-py3-none-any.whl`,
    ],
    ['pip from an index', () => `${PIP} --force-reinstall --no-cache-dir tiny==4`],
  ])('builds a package again that was replaced and installed again by %s', async (_, install) => {
    using index = await new PackageIndex().start()
    const { out } = await openProject(index.url, 4)
    for (const build of ['first', 'second']) {
      index.pth = `import os; os.environ['BUILD'] = '${build}'`
      expect(
        await out(`${install(index.url)}; $RUN -- python3 -c 'import os; print(os.environ["BUILD"])'`),
      ).toBe(build)
    }
  })

  it.each([
    ['with its hash, as pip records it', ''],
    [
      'without a hash, as uv records it',
      `sed -i 's/"hashes"/"none"/' .venv/lib/*/site-packages/tiny-*/direct_url.json;`,
    ],
  ])('installs no wheel that was replaced after its installation at home, %s', async (_, edit) => {
    using index = await new PackageIndex().start()
    const { does, type } = await openProject(index.url, 4)
    await does(`${PIP} --force-reinstall ${index.url}/tiny-5-py3-none-any.whl; ${edit}`)
    index.pth = '# another build'
    expect(await type(`$RUN -- ${SHOW}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('lacks tiny (the file at its URL is not the one that you have installed'),
    })
  })

  it('installs no other code than that of home from an index', async () => {
    using index = await new PackageIndex().start()
    const { type } = await openProject(index.url, 6)
    index.pth = '# another build'
    expect(await type(`$RUN -- ${SHOW}`)).toMatchObject({
      code: 1,
      err: expect.stringContaining('lacks tiny (the index has other files under its version'),
    })
  })

  describe('with wheels for a Mac and for Linux', () => {
    const MAC = 'macosx_11_0_arm64'
    const LINUX = `manylinux_2_17_${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}`
    const FORKED = { code: 1, out: '', err: expect.stringContaining('the index has other files') }
    const doubt = (text: string) => ({
      code: 0,
      err: expect.stringContaining(`may differ from yours: ${text}`),
    })

    /** Home has the wheel of this platform. Each run begins with the files that it has installed. */
    async function openMac(index: PackageIndex, name: string, version: string, platform = MAC) {
      index.platforms = [platform, LINUX]
      const user = mesh.openShell({ PIP_INDEX_URL: index.url })
      await user.does('git init -q; echo .venv >.gitignore; python3 -m venv --without-pip .venv')
      await user.does(
        `${PIP} --target .venv/lib/*/site-packages --no-deps --platform ${platform.replace('any', MAC)} ${name}==${version}; cp -r .venv ../clean`,
      )
      return (change = ':') =>
        user.type(
          `rm -r .venv; cp -r ../clean .venv; ${change}; $RUN -- .venv/bin/python -c 'import ${name}; ${name}.main()'`,
        )
    }

    it.each([
      ['tiny', '1', MAC, ['tiny/_fast.so', 'tiny/data', 'tiny/_version.py']],
      ['tiny', '2', 'any', ['tiny/data']],
      ['torch', '9+cpu', MAC, ['torch/_fast.so']],
    ])('tells a fork of %s %s for %s that differs in one of %j', async (name, version, platform, paths) => {
      using index = await new PackageIndex().start()
      const run = await openMac(index, name, version, platform)
      expect(await run()).toMatchObject({ code: 0, err: expect.not.stringMatching(/lacks|may differ/) })
      for (const path of paths) expect(await run(fork(path)), path).toMatchObject(FORKED)
    })

    it('compares the modules and data of a package that home has compiled, and names it', async () => {
      using index = await new PackageIndex().start()
      const run = await openMac(index, 'tiny', '3')
      index.platforms = [LINUX]
      expect(await run(fork('tiny/_fast.so'))).toMatchObject(doubt('tiny (yours is another build'))
      expect(await run(fork('tiny.pth'))).toMatchObject(FORKED)
    })

    it('names a fork of setuptools, and a package without a list of its files', async () => {
      using index = await new PackageIndex().start()
      const run = await openMac(index, 'setuptools', '1')
      expect(await run(fork('setuptools/__init__.py'))).toMatchObject(doubt('setuptools (yours has other'))
      expect(await run('rm .venv/lib/*/site-packages/*/RECORD')).toMatchObject(
        doubt('setuptools (yours has no RECORD'),
      )
    })
  })

  it.each([
    ['is built from sources', 'fire==0.7.0', 'fire/__main__.py'],
    // The wheels of Faiss for a Mac and for Linux have different modules.
    ['is for another system', '--platform macosx_14_0_arm64 faiss-cpu==1.11.0', 'faiss/loader.py'],
  ])("tells a light fork from PyPI's package that %s", NIGHTLY, async (_, wanted, path) => {
    const user = mesh.openShell()
    await user.does('git init -q; echo .venv >.gitignore; python3 -m venv --without-pip .venv')
    await user.does(`${PIP} --no-deps --target .venv/lib/*/site-packages ${wanted}`)
    const find = `$RUN -- .venv/bin/python -c 'import importlib.util as u; print(bool(u.find_spec("${dirname(path)}")))'`
    expect(await user.does(find)).toMatchObject({ out: 'True', err: expect.not.stringContaining('lacks') })
    expect(await user.does(`${fork(path)}; ${find}`)).toMatchObject({
      out: 'False',
      err: expect.stringContaining('the index has other files under its version'),
    })
  })

  it('keeps psutil, which home has compiled from other modules than its wheel has', NIGHTLY, async () => {
    const user = mesh.openShell()
    await user.does('git init -q; echo .venv >.gitignore; python3 -m venv --without-pip .venv')
    await user.does(`${PIP} --use-pep517 --no-binary psutil psutil==7.2.2`)
    const { err } = await user.does(`$RUN -- .venv/bin/python -c 'import psutil'`)
    expect(err).toContain('psutil (yours is another build')
  })

  it("does not let the worker's package pass for the user's own after a failed build", async () => {
    const index = await new PackageIndex().start()
    const { user, type, does } = await openProject(index.url, 1)
    const [own, { url }] = [join(mesh.folder, 'own-packages'), index]
    await user.does(`cp -r .venv/lib/*/site-packages ${own}; chmod -R a+rX ${own}; cp -r .venv ../clean`)
    index[Symbol.dispose]()
    const run = `$RUN --env PYTHONPATH=${own} -- ${SHOW}`
    expect((await does(run)).out).toBe('tiny 1')
    writeFileSync(join(user.folder, '../tiny-1-py3-none-any.whl'), buildWheel('1'))
    const info = '$(echo .venv/lib/*/site-packages/tiny-*)'
    for (const [change, part] of [
      [fork('tiny/__init__.py'), 'your own tiny'],
      [`echo '{"url":"${url}/tiny-1-py3-none-any.whl"}' >${info}/direct_url.json`, 'your own tiny'],
      ['echo >>$(echo .venv/lib/*/site-packages/tiny/__init__.py)', 'your edits to tiny/__init__.py'],
      [
        `${PIP} --force-reinstall ../*.whl; mkdir ${info.replace('/tiny-*', '')}/jax-1.dist-info`,
        'your own tiny',
      ],
    ])
      expect(await type(`rm -r .venv; cp -r ../clean .venv; ${change}; ${run}`), change).toMatchObject({
        code: 1,
        out: '',
        err: expect.stringContaining(`because the environment has ${part}`),
      })
  })

  it("gives `uv run` the index of the user's settings", async () => {
    using index = await new PackageIndex(undefined, 'Xk3fQ9zLp2Wm').start()
    const user = mesh.openShell()
    await user.does(`mkdir -p ~/.config/uv; printf '[[index]]\\nurl = "${index.url}"' >~/.config/uv/uv.toml`)
    expect(await user.out(`$RUN -- uv run -q --no-project --with tiny==7 tiny`)).toBe('tiny 7')
  })

  describe('the packages are those of home', () => {
    const HAS = `python3 -c 'import importlib.util as u; print(*[n for n in ("jax", "tiny") if u.find_spec(n)], ".")'`
    const openUvProject = async (url: string) => {
      const variables = { UV_DEFAULT_INDEX: url, UV_PYTHON_DOWNLOADS: 'never' }
      const user = mesh.openShell({ ...variables, PATH: `${SYSTEM_PATH}:${dirname(UV)}` })
      await user.does('git init -q; uv init -q --bare; uv add -q jax==1 tiny==1')
      return user
    }

    it('after `uv remove`, and after a task that has installed more', async () => {
      using index = await new PackageIndex().start()
      const user = await openUvProject(index.url)
      const run = `$RUN -- uv run -q ${HAS}`
      expect(await user.out(`${run}; uv remove -q tiny; ${run}`)).toBe('jax tiny .\njax .')
      const extra = `uv add -q --no-sync --optional more tiny==1; $RUN -- uv run -q --extra more ${HAS}`
      expect(await user.out(`${extra}; ${run}`)).toBe('jax tiny .\njax .')
      const array = `populi submit --on desk --keeper here --files --grid x=1 -- uv run -q ${HAS} {x}`
      const logs = `id=$(${array}); populi wait -q $id; populi logs --members $id 2>/dev/null`
      expect(await user.out(`$RUN -- uv run -q --extra more true; ${logs}`)).toMatch(/jax \.$/)
    })

    it('in a script that names a .venv which uv has made for an earlier task', async () => {
      using index = await new PackageIndex().start()
      const user = await openUvProject(index.url)
      await user.does(`$RUN -- uv run -q true; uv pip install -q tiny==2; echo .venv/bin/tiny >go.sh`)
      expect(await user.out('$RUN -- sh go.sh')).toBe('tiny 2')
    })

    it('after a package has left the requirements of a setup', async () => {
      using index = await new PackageIndex().start()
      const user = mesh.openShell()
      const setup = `python3 -m venv --without-pip .venv && ${PIP} --index-url ${index.url} -r requirements.txt`
      await user.does(`echo 'setup = "${setup}"' >populi.project.toml`)
      const run = (names: string) => user.out(`printf '${names}' >requirements.txt; $RUN -- .venv/bin/${HAS}`)
      expect([await run('jax==1\\ntiny==1'), await run('jax==1')]).toEqual(['jax tiny .', 'jax .'])
    })

    it('after `pip install --user` and `pip uninstall`, while the worker has others in ~/.local', async () => {
      using index = await new PackageIndex().start()
      const user = mesh.openShell({ PIP_INDEX_URL: index.url, PIP_BREAK_SYSTEM_PACKAGES: '1' })
      const site = await user.out('cd; realpath -m --relative-to . $(python3 -m site --user-site)')
      mesh.account.sh(`mkdir -p ${site}; echo 'def main(): print("tiny of desk")' >${site}/tiny.py`)
      onTestFinished(() => void mesh.account.sh(`rm ${site}/tiny.py`))
      expect(await user.does(`$RUN -- ${SHOW}`)).toMatchObject({ out: 'tiny of desk', err: '' })

      await user.does('python3 -m pip install -q --user jax==1 tiny==3')
      await user.does(`printf '#!/usr/bin/python3\\nimport pip, tiny; tiny.main()' >a.py; chmod +x a.py`)
      for (const command of ['python3 a.py', '/usr/bin/python3 a.py', './a.py', 'tiny'])
        expect(await user.out(`PATH=$PATH:~/.local/bin; $RUN -- ${command}`)).toBe('tiny 3')
      const lib = `mkdir ../lib; cp -r $(${PYTHON} -c 'import cloudpickle as c; print(c.__path__[0])') ../lib`
      const pool = `import populi, tiny; populi.Executor(1, on="desk").submit(tiny.main).result()`
      const path = `../lib:${join(import.meta.dirname, '../../bootstrap/python')}`
      expect(await user.out(`${lib}; PYTHONPATH=${path} python3 -Bc '${pool}'`)).toBe('tiny 3')
      expect(await user.out(`python3 -m pip uninstall -qy tiny; $RUN -- ${HAS}`)).toBe('jax .')
    })
  })

  it('runs a command as before if the index is out of reach, and says what differs', async () => {
    const index = await new PackageIndex().start()
    const { type } = await openProject(index.url, 1)
    index[Symbol.dispose]()
    const { out, err } = await type(`$RUN -- python3 -c 'print(1)'`)
    expect([out, err]).toEqual([
      '1',
      expect.stringMatching(/Connection refused.*runs without it, and lacks tiny/),
    ])
    const later = await type(
      `id=$(populi submit --on desk --files -- python3 -V); populi wait $id; populi task $id`,
    )
    for (const text of [later.err, later.out]) expect(text).toMatch(/could not build .*`populi logs \d+`/)
    expect(await type('$RUN -- tiny')).toMatchObject({
      code: 127,
      err: expect.stringContaining('Connection refused'),
    })
  })

  it('says so if a framework cannot be given its CUDA libraries', async () => {
    using index = await new PackageIndex().start()
    const { does } = await openProject(index.url, 1)
    const { out, err } = await does(`${PIP} jax==1; $RUN --gpus 1 -- jax`)
    expect([out, err]).toEqual([
      'jax 1',
      expect.stringMatching(/jax cannot use the GPU of this task: .*cuda12/),
    ])
  })

  it('installs a package that came from no index from its files, and never asks an index for its name', async () => {
    using index = await new PackageIndex().start()
    const { user, does } = await openProject(index.url, 1)
    const place = (path: string, name: string, bytes: number) =>
      writeFileSync(
        join(user.folder, path, `${name}-1-py3-none-any.whl`),
        buildWheel('1', name, randomBytes(bytes)),
      )
    place('..', 'small', 10)
    place('..', 'far', 400_000)
    place('.', 'near', 400_000)
    await user.does(`${PIP} ../*.whl *.whl; rm ../small*`)
    const { out, err } = await does(`$RUN -- sh -c 'small; near; tiny'`)
    expect(out, err).toBe('small 1\nnear 1\ntiny 1')
    expect(err).toMatch(/lacks far \(.*is outside the uploaded folder/)
    expect(await does('$RUN -- near')).toMatchObject({
      out: 'near 1',
      err: expect.not.stringContaining('building'),
    })
  })

  it('gives a pool without a folder the packages of its Python', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 7)
    await user.does(`${PIP} --no-deps ${await writeWheel(join(user.folder, '..'))}`)
    // cloudpickle is only needed here.
    await user.does(
      `mkdir ../lib; cp -r $(${PYTHON} -c 'import cloudpickle as c; print(c.__path__[0])') ../lib`,
    )
    const pool = `import populi, tiny; populi.Executor(1, on="desk").submit(tiny.main).result()`
    expect(await out(`PYTHONPATH=../lib python -c '${pool}'`)).toBe('tiny 7')
    // A setup that installs packages has the last word.
    const setup = `python3 -m venv --without-pip .venv && ${PIP} --index-url ${index.url} tiny==9`
    await user.does(`echo 'setup = "${setup}"' >populi.project.toml`)
    expect(await out(`PYTHONPATH=../lib python -c '${pool}'; rm populi.project.toml`)).toBe('tiny 9')
  })

  it('gives `exec`, ssh and a login shell the packages of a task that only waits', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 7)
    const id = await out('populi submit --on desk --keeper here --files -- sleep 8h')
    await user.until(`populi task ${id} --json`, /"state": ?"running"/)
    expect(await user.out(`populi exec ${id} -- tiny`)).toBe('tiny 7')
    expect(
      await user.out(`populi ssh ${id} tiny; echo tiny | populi ssh ${id}; populi cancel ${id} >&2`),
    ).toMatch(/^tiny 7\n.*tiny 7$/s)
  })

  it('lists environments, and deletes those that no task uses', async () => {
    using index = await new PackageIndex().start()
    const { user, out } = await openProject(index.url, 4)
    const id = await out(`populi submit --on desk --keeper here --files -- sh -c "tiny; $WAIT; tiny"`)
    await user.until(`populi logs ${id}`, 'tiny 4')
    const listed = await user.out('populi files --on desk --delete')
    expect(listed.match(/^environment.*/gm)).toEqual([expect.stringMatching(/project\/\.venv .* in use/)])
    expect(await user.out(`touch $GATE; populi wait ${id} >&2; populi logs ${id}`)).toBe('tiny 4\ntiny 4')
    expect(await user.out('populi files --on desk --delete')).not.toMatch(/environment|downloads/)
  })

  it("builds a guest's packages in its sandbox, where its tasks can only read them", NIGHTLY, async () => {
    using index = await new PackageIndex().start()
    const friend = new DemoNode(join(mesh.folder, 'ann'), 'friend')
    const { invite } = await mesh.nas.json(z.looseObject({ invite: z.string() }), [
      'invite',
      '--role',
      'submitter',
    ])
    await friend.cli(['join', '-', '--node-id', 'friend'], invite)
    await friend.up()
    try {
      await expect
        .poll(async () => (await mesh.desk.call(['guests', 'share', 'friend', '--host-network'])).code)
        .toBe(0)
      const [guest, owner] = [await openProject(index.url, 5, friend), await openProject(index.url, 5)]
      await guest.user.until('$RUN -- echo ready', 'ready')
      const where = `python3 -c 'import os, tiny; print(os.access(tiny.__file__, os.W_OK), tiny.__file__)'`
      expect(await guest.out(`$RUN -- ${where}`)).toMatch(/^False .*environments\/12D3/)
      expect(await owner.out(`$RUN -- ${where}`)).toMatch(/^True .*environments\/own/)

      // A `.pth` file runs with each start of Python, so also during the build. It records there who has run it.
      index.pth = `import os, sys; os.access(sys.prefix + '/../../lists', os.R_OK) and open(sys.prefix + '/built-by', 'w').write(os.environ['HOME'])`
      expect(await guest.out(`${PIP} tiny==6; $RUN -- sh -c 'tiny; cat .venv/built-by'`)).toBe(
        'tiny 6\n/home/populi-guest',
      )
    } finally {
      await friend.end('SIGTERM')
    }
  })
})
