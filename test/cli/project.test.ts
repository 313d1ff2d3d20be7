import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { CodedError, taskId } from '../../src/base/index.ts'
import { findProject } from '../../src/cli/project/find-project.ts'
import { FakeControl, result } from '../node/control/fake-control.ts'
import { cli, type Setup } from './support.ts'

let home: string
let root: string
let control: FakeControl
beforeEach(() => {
  home = realpathSync(mkdtempSync(join(tmpdir(), 'populi-project-')))
  root = join(home, 'work', 'net')
  mkdirSync(join(root, 'src', 'deep'), { recursive: true })
  control = new FakeControl()
  control.onRun = async (_, report) => report(result())
})
afterEach(() => rmSync(home, { recursive: true, force: true }))

const write = (text: string | Uint8Array, folder = root): void =>
  writeFileSync(join(folder, 'populi.project.toml'), text)

const populi = (args: readonly string[], setup: Setup = {}) =>
  cli(args, { control, cwd: root, env: { HOME: home }, ...setup })

const run = (args: readonly string[], setup?: Setup) => populi(['run', '-q', ...args, '--', 'train'], setup)

/** What the node is asked to run. */
async function asked(args: readonly string[] = [], setup?: Setup) {
  expect(await run(args, setup)).toMatchObject({ code: 0, err: '' })
  return control.runs.at(-1)
}

test('an empty file is enough: its folder goes along, and the command starts in the same subfolder', async () => {
  write('')
  expect((await asked())?.folder).toStrictEqual({ path: root, also: [], deletes: false })
  const deep = { cwd: join(root, 'src', 'deep') }
  expect((await asked([], deep))?.folder).toStrictEqual({
    path: root,
    also: [],
    deletes: false,
    inside: 'src/deep',
  })
  expect((await asked(['--no-project'], deep))?.folder).toBeUndefined()
})

test.each(['[env]\n"on" = "desk"', 'env = { on = "desk" }'])(
  '%j sets a variable with the name of an option',
  async (text) => {
    write(text)
    expect(await asked()).toMatchObject({ env: { on: 'desk' }, on: undefined })
  },
)

test('the file sets options of `run` under the same names', async () => {
  write(`
on = "attic"
gpus = 2
min-vram = "20 GiB"
min-cuda = "12.10"
label = ["fast", "big,quiet"]
same-nvlink = "yes"
no-wait = true
delete = true
timeout = "2h"
with = ["data", "src/../models"]
setup = "uv sync"
setup-when = ["uv.lock", "./src/pyproject.toml"]
env = { STEPS = 500, DEBUG = true, NAME = "a=b" }
`)
  expect(await asked([], { cwd: join(root, 'src') })).toMatchObject({
    on: 'attic',
    timeoutMs: 7_200_000,
    env: { STEPS: '500', DEBUG: 'true', NAME: 'a=b' },
    demand: {
      noWait: true,
      resources: {
        gpus: 2,
        min_vram_mib: 20_480,
        min_cuda: '12.10',
        labels: ['fast', 'big', 'quiet'],
        same_nvlink: true,
      },
    },
    folder: {
      path: root,
      inside: 'src',
      deletes: true,
      alsoIfThere: ['data', 'models'],
      setup: { run: 'uv sync', when: ['uv.lock', 'src/pyproject.toml'] },
    },
  })
})

test('options on the command line win, and --env and --with add', async () => {
  write('on = "attic"\ngpus = 2\nwith = "data"\nenv = { A = "1", B = "1" }\nlabel = "big"')
  const args = ['--on', 'nas', '--label', 'fast', '--env', 'B=2', '--with', 'deep']
  expect(await asked(args, { cwd: join(root, 'src') })).toMatchObject({
    on: 'nas',
    env: { A: '1', B: '2' },
    demand: { resources: { gpus: 2, labels: ['fast'] } },
    folder: { also: ['src/deep'], alsoIfThere: ['data'] },
  })
})

test.each([
  ['files = false', [], undefined, undefined],
  ['files = false\nwith = ["data"]\ndelete = true', [], undefined, undefined],
  ['files = false', ['--files'], undefined, []],
  ['files = false', ['--with', 'a'], undefined, ['a']],
  ['cwd = "/srv"', [], '/srv', undefined],
  ['cwd = "there"', [], 'ROOT/there', undefined],
  ['cwd = "/srv"', ['--files'], undefined, []],
  ['with = ["data"]', ['--cwd', '/srv'], '/srv', undefined],
] as const)('%j and %j: the command starts in %s, and goes with %j', async (text, args, cwd, also) => {
  write(text)
  const request = await asked(args)
  expect(request?.cwd).toBe(cwd?.replace('ROOT', root))
  expect(request?.folder?.also).toStrictEqual(also)
})

test.each([
  ['gpus = "two"', 'invalid gpus "two": expected a whole number'],
  ['gpus = 1.5', 'invalid gpus "1.5": expected a whole number'],
  ['min-cuda = 12.10', 'invalid min-cuda "…": expected quotes around a number with a decimal point'],
  ['on = ["a", "b"]', 'invalid on "a, b": expected one text in quotes'],
  ['files = "perhaps"', 'invalid files "perhaps": expected on or off'],
  ['env = "TOKEN=hunter2"', 'invalid env "…": expected a table such as env = { STEPS = "500" }'],
  ['env.TOKEN = ["hunter2"]', 'invalid env.TOKEN "…": expected one text in quotes'],
  ['env.PYTHON = 3.10', 'invalid env.PYTHON "…": expected quotes around a number'],
  ['with = ["../other"]', 'invalid with "../other": expected a path in '],
  ['setup = true', 'invalid setup "true": expected a shell command, such as "uv sync"'],
  ['setup-when = ["uv.lock"]', 'invalid setup-when "uv.lock": expected setup as well'],
  ['setup = "x"\nsetup-when = ["/etc/hosts"]', 'invalid setup-when "/etc/hosts": expected a path in '],
  ['setup = "x"\nsetup-when = ["src"]', 'invalid setup-when "src": expected a file, not a folder'],
  ['gpus = 1\non = attic', 'invalid line 2 "on = attic": expected TOML with texts in quotes'],
  ['env = { TOKEN = hunter2 }', 'invalid line 1 "env = …": expected TOML with texts in quotes'],
  ['[env]\nA = "1"\non = "desk"', 'invalid line 3 "on = …": expected the option on above [env]'],
  ['on = "attic"\r\n[env]\r\nsetup = "x"', 'invalid line 3 "setup = …": expected the option setup above'],
  ['dry-run = true', 'unknown option dry-run'],
])('%j is refused, with the file, the key and what it accepts', async (text, sentence) => {
  write(text)
  const { code, err } = await run([])
  expect({ code, runs: control.runs }).toStrictEqual({ code: 2, runs: [] })
  expect(err).toMatch(`populi: ${join(root, 'populi.project.toml')}: ${sentence}`)
  expect(err).toContain('`--no-project`')
  expect(err).not.toContain('hunter2')
})

test('an unknown key is answered with the nearest one', async () => {
  write('min_vrm = "20GiB"')
  expect((await run([])).err).toContain(
    'unknown option min_vrm\n  hint: did you mean min-vram? the file can contain',
  )
})

test('a file that Windows has saved is read', async () => {
  write('\uFEFFon = "attic"\r\nsetup = """\r\nuv sync\r\nmake\r\n"""\r\n')
  const request = await asked()
  expect(request).toMatchObject({ on: 'attic', folder: { setup: { run: 'uv sync\nmake\n' } } })
  write(Buffer.from('\uFEFFon = "nas"\r\n', 'utf16le'))
  expect((await asked())?.on).toBe('nas')
})

test('R26: the home folder and the folders above it are refused', async () => {
  for (const cwd of [home, join(home, '..'), '/']) {
    const { code, err } = await run(['--files'], { cwd })
    expect([code, err]).toEqual([2, expect.stringContaining('your whole home folder')])
  }
  expect(control.runs).toEqual([])
})

test('`keep` adds up, and `with` of the file may name what does not exist yet', async () => {
  write('keep = ["target"]\nwith = ["src", "data"]')
  expect((await asked(['--keep', 'deep'], { cwd: join(root, 'src') }))?.folder).toMatchObject({
    keep: ['target', 'src/deep'],
    also: ['src'],
    alsoIfThere: ['data'],
  })
})

test('the search ends at the home folder, whose own file counts only there', async () => {
  write('', home)
  expect((await asked())?.folder).toBeUndefined()
  write('on = "attic"\nfiles = false', home)
  expect((await asked([], { cwd: home }))?.on).toBe('attic')
  // The nearest file counts.
  write('', join(home, 'work'))
  write('', join(root, 'src'))
  expect((await asked([], { cwd: join(root, 'src', 'deep') }))?.folder?.path).toBe(join(root, 'src'))
  expect((await asked())?.folder?.path).toBe(join(home, 'work'))
})

test('a file in the folder of another account is not used, and that is said', async () => {
  write('on = "attic"')
  const { code, err } = await run([], { account: (process.geteuid?.() ?? 0) + 1 })
  expect({ code, err }).toStrictEqual({
    code: 0,
    err: `populi: ${root}/populi.project.toml is not used, because it or its folder belongs to another account\n`,
  })
  expect(control.runs).toMatchObject([{ on: undefined }])
  expect(control.runs[0]?.folder).toBeUndefined()
})

test('in a deleted folder there is no project, and a command that needs no folder still runs', () => {
  const io = {
    env: {},
    account: undefined,
    get cwd(): string {
      throw new CodedError('input.no_folder')
    },
  }
  expect(findProject(io)).toBeUndefined()
})

test('--dry-run and errors tell what the file sets, without the values of variables', async () => {
  write('on = "attic"\ngpus = 2\nsetup = "uv sync"\nenv = { TOKEN = "secret" }')
  const sets = `${root}/populi.project.toml uploads its folder and sets gpus = 2, env.TOKEN, setup = "uv sync"`
  expect((await run(['--dry-run', '--on', 'nas'])).err).toBe(`populi: ${sets}\n`)
  control.onRun = async () => {
    throw new CodedError('lease.held')
  }
  expect((await run(['--on', 'nas'])).err).toContain(`\n  project: ${sets}\n`)
  control.onRun = async (_, report) =>
    report(result({ state: 'failed', exitCode: undefined, error: 'no node has 2 GPUs' }))
  expect((await run(['--on', 'nas'])).err).toContain(`\n  project: ${sets}\n`)
})

test('an error that has nothing to do with the file does not mention it', async () => {
  write('gpus = 2\nenv = {}')
  control.onRun = async () => {
    throw new CodedError('store.absent', { path: '/data' })
  }
  expect((await run([])).err).not.toContain('project')
  expect((await run(['--dry-run'])).err).toContain('uploads its folder and sets gpus = 2\n')
})

test('from a subfolder, the paths for --with begin there', async () => {
  write('')
  const leftOut = [
    { path: 'data', bytes: 9_400_000_000, because: 'ignored', by: '.gitignore', isNew: true },
  ] as const
  control.onRun = async (_, report) => {
    await report({ type: 'folder', files: 2, bytes: 100, leftOut })
    await report(result())
  }
  const told = async (cwd: string) => (await populi(['run', '--', 'train'], { cwd })).err
  expect(await told(root)).toContain('`--with data` uploads it')
  expect(await told(join(root, 'src', 'deep'))).toContain('`--with ../../data` uploads it')
})

test('`submit` uses the file too, also when it has options that only `run` has', async () => {
  write('on = "attic"\nquiet = true\nsetup = "uv sync"')
  expect((await populi(['submit', '--', 'train'])).code).toBe(0)
  expect(control.submitted).toMatchObject([
    { on: 'attic', folder: { path: root, setup: { run: 'uv sync' } } },
  ])
})

test('`shell` and `exec` do not use the file', async () => {
  write('nonsense')
  expect((await populi(['exec', String(taskId('81')), '--', 'ls'])).err).not.toContain('populi.project.toml')
})

test.each([
  ['files = false', []],
  ['', ['--cwd', '/srv']],
])('%j and %j warn that the setup does not run', async (text, args) => {
  write(`setup = "x"\n${text}`)
  expect(await run(args)).toMatchObject({ code: 0, err: expect.stringMatching(/setup .* does not run/) })
})
