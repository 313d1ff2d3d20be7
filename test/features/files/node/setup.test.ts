import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { LAYER_MARKER } from '../../../../src/base/index.ts'
import { hasSetupEnded, wrapWithSetup } from '../../../../src/features/files/node/setup.ts'

let workspace: string
let copy: string
beforeEach(() => {
  workspace = mkdtempSync(join(tmpdir(), 'populi-setup-'))
  copy = join(workspace, 'net')
  mkdirSync(join(copy, 'src'), { recursive: true })
  writeFileSync(join(copy, 'uv.lock'), '1')
})
afterEach(() => rmSync(workspace, { recursive: true, force: true }))

/** Runs a shell command in a subfolder of the copy, as the guardian would. */
function run(script: string, setup: string, when: readonly string[] = ['uv.lock'], isAutomatic = false) {
  const argv: [string, ...string[]] = ['sh', '-c', script]
  const command = { argv, env: { STEPS: '3' }, cwd: join(copy, 'src') }
  const wrapped = wrapWithSetup(command, copy, { run: setup, when: [...when], isAutomatic })
  const [program = '', ...args] = wrapped.argv
  const options = {
    cwd: command.cwd,
    env: { ...process.env, ...wrapped.env },
    encoding: 'utf8',
    input: 'typed',
  } as const
  const { status, stdout, stderr } = spawnSync(program, args, options)
  return { status, stdout, stderr }
}

const silent = (stdout: string) => ({ status: 0, stdout, stderr: '' })
const told = (setup: string, stdout: string) => ({ status: 0, stdout, stderr: `populi: setup: ${setup}\n` })

test('a setup runs once in the copy, and again after a change of its text or of a named file', () => {
  const setup = 'test -d src'
  expect(run('echo 1', setup)).toStrictEqual(told(setup, '1\n'))
  writeFileSync(join(copy, 'other'), '2')
  expect(run('echo 2', setup)).toStrictEqual(silent('2\n'))
  writeFileSync(join(copy, 'uv.lock'), '2')
  expect(run('echo 3', setup)).toStrictEqual(told(setup, '3\n'))
  expect(run('echo 4', 'true')).toStrictEqual(told('true', '4\n'))
})

test('input, standard output and variables belong to the command alone', () => {
  const setup = "cat; echo 'a\\tb'"
  const script = 'cat; echo " $STEPS"; env | grep POPULI_SETUP'
  const { status, stdout, stderr } = run(script, setup)
  expect({ status, stdout }).toStrictEqual({ status: 1, stdout: 'typed 3\n' })
  expect(stderr).toMatch(`populi: setup: ${setup}\n`)
})

test('a setup that fails gives its exit code, and runs again the next time', () => {
  const failed = {
    status: 3,
    stdout: '',
    stderr:
      'populi: setup: exit 3\npopuli: the setup failed with exit code 3, so the command was not started\n',
  }
  expect(run('echo never', 'exit 3')).toStrictEqual(failed)
  expect(run('echo never', 'exit 3')).toStrictEqual(failed)
})

test('a setup runs again when something that it had made is gone', () => {
  const setup = 'mkdir -p build'
  expect(run('ls ..', setup)).toStrictEqual(told(setup, 'build\nsrc\nuv.lock\n'))
  expect(run('ls ..', setup)).toStrictEqual(silent('build\nsrc\nuv.lock\n'))
  rmSync(join(copy, 'build'), { recursive: true })
  expect(run('ls ..', setup)).toStrictEqual(told(setup, 'build\nsrc\nuv.lock\n'))
})

test.each([
  ['lib/added.py', true],
  ['lib/__pycache__/a.pyc', false],
])('a setup that writes %s into the layer of its task runs again for a new layer: %s', (path, isRepeated) => {
  const env = { VIRTUAL_ENV: join(workspace, 'layer') }
  const renewLayer = () => {
    rmSync(env.VIRTUAL_ENV, { recursive: true, force: true })
    mkdirSync(join(env.VIRTUAL_ENV, 'lib/__pycache__'), { recursive: true })
    for (const name of [LAYER_MARKER, 'lib/own.pth']) writeFileSync(join(env.VIRTUAL_ENV, name), '')
  }
  // Like an installer, it takes longer than a step of file times.
  const run = `file=$VIRTUAL_ENV/${path}; until touch $file; [ $file -nt $POPULI_SETUP_FILE ]; do :; done`
  const wrap = () => wrapWithSetup({ argv: ['true'], env }, copy, { run, when: [] })
  renewLayer()
  const first = wrap()
  spawnSync(first.argv[0], first.argv.slice(1), { env: { ...process.env, ...first.env } })
  expect(wrap().argv).toEqual(['true'])
  renewLayer()
  expect(wrap().argv.length > 1).toBe(isRepeated)
})

test('a variable whose name a shell refuses reaches the command', () => {
  const command = { argv: ['env'] as [string], env: { 'my.opt': "it's $A" } }
  const {
    argv: [program, ...args],
    env,
  } = wrapWithSetup(command, copy, { run: 'true', when: [] })
  const { stdout } = spawnSync(program, args, { env, encoding: 'utf8' })
  expect(stdout.match(/.*it's.*/g)).toEqual(["my.opt=it's $A"])
})

test('an automatic setup that fails lets the command run without earlier packages, and is tried again', () => {
  const setup = 'test ! -e offline || exit 254; mkdir -p node_modules; cp uv.lock node_modules/lock'
  const show = () => run('cat ../node_modules/lock || true', setup, ['uv.lock'], true)
  expect(show().stdout).toBe('1')
  writeFileSync(join(copy, 'uv.lock'), '2')
  writeFileSync(join(copy, 'offline'), '')
  expect(show()).toEqual({ status: 0, stdout: '', stderr: expect.stringContaining('runs without it') })
  expect(hasSetupEnded(copy)).toBe(true)
  rmSync(join(copy, 'offline'))
  expect(show().stdout).toBe('2')
})

test('an automatic setup that fails spares the packages that a command has installed', () => {
  mkdirSync(join(copy, 'node_modules/a'), { recursive: true })
  for (let time = 1; time <= 2; time++)
    expect(run('ls ../node_modules', 'exit 1', [], true)).toMatchObject({ status: 0, stdout: 'a\n' })
})

test('an automatic setup that is killed does not start the command', () => {
  expect(run('echo never', 'exit 137', [], true)).toMatchObject({ status: 137, stdout: '' })
})

describe('copies whose setups install to the same place', () => {
  const copyOf = (name: string) => join(workspace, 'copies', name, 'net')
  const setup = { run: 'cp lock ../../place; ! grep -q bad lock', when: ['lock'] }

  /** @returns a function that runs the command, and gives its output. */
  function wrap(name: string, lock: string) {
    mkdirSync(copyOf(name), { recursive: true })
    writeFileSync(join(copyOf(name), 'lock'), lock)
    const command = { argv: ['cat', '../../place'] as [string, string], env: {} }
    const { argv, env } = wrapWithSetup(command, copyOf(name), setup, ['a', 'b'].map(copyOf))
    const options = { cwd: copyOf(name), env: { ...process.env, ...env }, encoding: 'utf8' } as const
    return Object.assign(() => spawnSync(argv[0], argv.slice(1), options).stdout, {
      isDue: argv[0] !== 'cat',
    })
  }

  test.each([
    ['is evicted', '2', () => rmSync(join(copyOf('b'), '..'), { recursive: true })],
    ['has failed', 'bad', () => undefined],
  ])('a setup runs again after a different one whose copy %s', (_, lock, then) => {
    wrap('a', '1')()
    wrap('b', lock)()
    then()
    expect(wrap('a', '1')()).toBe('1')
  })

  test('of two different setups that overlap, neither counts', () => {
    const slow = wrap('b', '2')
    writeFileSync(join(copyOf('b'), '../setup'), 'begun\n')
    wrap('a', '1')()
    slow()
    expect(wrap('a', '1')()).toBe('1')
    expect(wrap('b', '2')()).toBe('2')
  })

  test('equal setups that overlap both count', () => {
    const slow = wrap('b', '1')
    writeFileSync(join(copyOf('b'), '../setup'), 'begun\n')
    wrap('a', '1')()
    slow()
    expect([wrap('a', '1').isDue, wrap('b', '1').isDue]).toEqual([false, false])
  })
})
