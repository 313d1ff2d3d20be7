import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { CodedError, listRegisteredErrors } from '../../src/base/index.ts'
import { FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const COMMANDS = [
  'init',
  'up',
  'invite',
  'join',
  'run',
  'status',
  'nodes',
  'leases',
  'tasks',
  'task',
  'cancel',
  'version',
]

test.each(COMMANDS)(
  '%s --help: exit code 0, on standard output, with an example and the options of all',
  async (name) => {
    const { code, out, err } = await cli([name, '--help'])
    expect({ code, err }).toStrictEqual({ code: 0, err: '' })
    expect(out).toMatch(new RegExp(`Example:\n {2}\\$ .*populi ${name}`))
    expect(out).toContain('--json')
    expect(out).toContain('--data-dir <folder>')
  },
)

test('--help lists every command, the exit codes and where the data lies', async () => {
  const { code, out } = await cli(['--help', '--all'])
  expect(code).toBe(0)
  for (const name of COMMANDS) expect(out).toMatch(new RegExp(`\n {2}${name} `))
  expect(out).toMatch(/Exit codes: 0 success, 1 failure, 2 wrong use/)
  expect(out).toContain('$POPULI_DATA_DIR')
})

test('no command: the help, on standard error, as wrong use', async () => {
  const { code, out, err } = await cli([])
  expect({ code, out }).toStrictEqual({ code: 2, out: '' })
  expect(err).toMatch(/^Usage: populi /)
})

test.each([
  [
    ['stauts'],
    "populi: unknown command 'stauts'\n  hint: Did you mean status? `populi --help` lists the commands and options\n",
  ],
  [
    ['status', '--jsn'],
    "populi: unknown option '--jsn'\n  hint: Did you mean --json? `populi status --help` lists the commands and options\n",
  ],
  [
    ['admin', 'quarentine', 'attic'],
    "populi: unknown command 'quarentine'\n  hint: Did you mean quarantine? `populi admin --help` lists the commands and options\n",
  ],
  [
    ['run', '--fallbak=none', 'true'],
    "populi: unknown option '--fallbak=none'\n  hint: Did you mean --fallback? `populi run --help` lists the commands and options\n",
  ],
  [
    ['task'],
    "populi: missing required argument 'id'\n  hint: `populi task --help` lists the commands and options\n",
  ],
  [
    ['run'],
    "populi: missing required argument 'command'\n  hint: `populi run --help` lists the commands and options\n",
  ],
  [
    ['task', 'x'],
    'populi: invalid task id "x": expected a positive decimal number\n  hint: correct it and try again; `populi task --help` describes the options\n',
  ],
  [
    ['run', '--env', 'sk-secret', 'true'],
    'populi: invalid --env "…": expected NAME=VALUE or NAME\n  hint: correct it and try again; `populi run --help` describes the options\n',
  ],
  [
    ['run', '--timeout', '10', 'true'],
    'populi: invalid --timeout "10": expected a duration such as 90s or 1h30m, at most 24 d 20 h (write 10s or 10m)\n  hint: correct it and try again; `populi run --help` describes the options\n',
  ],
  [
    ['invite', '--ttl', '8d'],
    'populi: invalid --ttl "8d": expected a duration such as 90s or 1h30m, at most 7 d (8 d is too long)\n  hint: correct it and try again; `populi invite --help` describes the options\n',
  ],
])('wrong use of %j: exit code 2 and what to do', async (argv, err) => {
  expect(await cli(argv)).toStrictEqual({ code: 2, out: '', err })
})

test('an argument too many is wrong use', async () => {
  expect(await cli(['status', 'now'])).toMatchObject({
    code: 2,
    err: expect.stringMatching(/^populi: too many arguments/),
  })
})

test.each(listRegisteredErrors())(
  'error %s: its exit code, its sentence and its hint, no stack',
  async (errorCode, entry) => {
    const control = new FakeControl()
    control.status = () => {
      throw new CodedError(errorCode)
    }
    const { code, err } = await cli(['status'], { control })
    expect(code).toBe(entry.exitCode)
    expect(err).not.toContain('    at ')
    if (errorCode === 'output.closed') return
    const error = new CodedError(errorCode)
    const help = errorCode === 'input.invalid' ? '; `populi status --help` describes the options' : ''
    const log = errorCode === 'internal' ? '  log: standard error of `populi up`\n' : ''
    expect(err).toBe(`populi: ${error.message}\n  hint: ${error.hint}${help}\n${log}`)
  },
)

test('a defect of the program is told as one sentence with where the log is', async () => {
  const control = new FakeControl()
  control.status = () => {
    throw new TypeError('x is not\na function')
  }
  expect(await cli(['status'], { control })).toStrictEqual({
    code: 1,
    out: '',
    err: 'populi: unexpected failure: x is not\\na function\n  hint: this is a defect in populi: please report it together with the log of the node\n  log: standard error of `populi up`\n',
  })
})

test('--json: programs read the error on standard output, people still on standard error', async () => {
  const { code, out, err } = await cli(['task', '99', '--json'])
  expect(code).toBe(3)
  const { code: name, message, hint } = new CodedError('task.unknown', { taskId: '99' })
  expect(JSON.parse(out)).toStrictEqual({ error: { code: name, message, hint } })
  expect(err).toBe(`populi: ${message}\n  hint: ${hint}\n`)
})

test.each([
  [['status'], {}, '/home/ada/.local/share/populi'],
  [['status'], { XDG_DATA_HOME: '/x' }, '/x/populi'],
  [['status'], { XDG_DATA_HOME: '/x', POPULI_DATA_DIR: 'rel' }, '/home/anna/dir/rel'],
  [['status'], { POPULI_DATA_DIR: '', XDG_DATA_HOME: '' }, '/home/ada/.local/share/populi'],
  [['status', '--data-dir', '/flag'], { POPULI_DATA_DIR: '/env' }, '/flag'],
  [['--data-dir', '../other', 'status'], {}, '/home/anna/other'],
])('data directory of %j with %j is %s', async (argv, env, expected) => {
  const asked: string[] = []
  const connect = (dataDir: string) => {
    asked.push(dataDir)
    throw new CodedError('node.not_running', { path: dataDir })
  }
  expect((await cli(argv, { env, deps: { connect } })).code).toBe(5)
  expect(asked).toStrictEqual([resolve(expected)])
})

test('run sends an option that only submit has to that command', async () => {
  const { code, err } = await cli(['run', '--retries=2', '--', 'true'])
  expect([code, err]).toEqual([2, expect.stringContaining('Only `populi submit` has --retries.')])
})

test('the help of the settings has no links of the reference page', async () => {
  const { out } = await cli(['up', '--help', '--all'])
  expect(out).toMatch(/The\s+fleet\s+role,/)
  expect(out).not.toContain('](')
})
