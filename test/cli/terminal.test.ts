import { expect, test } from 'vitest'
import type { LocalTerminal } from '../../src/cli/home-terminal.ts'
import { interceptEscapeKeys, KeystrokeBuffer } from '../../src/cli/typed-keys.ts'
import { ATTIC, DETAIL, DONE, FakeControl, result, stateEvent } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

async function* pieces(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text)
}

test.each([
  ['keys go on as they are', ['ls\r', 'a~b~.\r'], 'ls\ra~b~.\r', false],
  ['~. at the beginning of a line leaves', ['ls\r', '~', '.', 'more'], 'ls\r', true],
  ['~d at the very beginning leaves, too', ['~d'], '', true],
  ['~~ types one tilde', ['~~.\r~', '~x'], '~.\r~x', false],
  ['a tilde before another key counts', ['~/bin\r'], '~/bin\r', false],
])('%s', async (_, typed, expected, leaves) => {
  let hasLeft = false
  const keys: Uint8Array[] = []
  const leave = (): void => {
    hasLeft = true
  }
  for await (const piece of interceptEscapeKeys(pieces(...typed), leave)) keys.push(piece)
  expect([Buffer.concat(keys).toString(), hasLeft]).toEqual([expected, leaves])
})

function window(streams: LocalTerminal['streams'], keys?: AsyncIterable<Uint8Array>) {
  const state = {
    restored: undefined as boolean | undefined,
    resize: (_: { columns: number; rows: number }): void => undefined,
  }
  const terminal: LocalTerminal = {
    streams,
    size: { columns: 91, rows: 33 },
    onResized: (handler) => {
      state.resize = handler
    },
    pass: async () => ({
      ...(keys === undefined ? {} : { keys }),
      restore: (isCutOff) => {
        state.restored = isCutOff
      },
    }),
  }
  return { state, terminal }
}

test('shell: a login shell on that machine, with the window of this one, which is restored at the end', async () => {
  const { state, terminal } = window(['stdin', 'stdout', 'stderr'])
  const control = new FakeControl()
  Object.assign(control, { plan: async () => ({ node: 'attic', nodes: [] }), gpus: async () => [] })
  control.onRun = async (_, report) => {
    await report(stateEvent({ state: 'queued' }))
    state.resize({ columns: 70, rows: 20 })
    await report(result({ exitCode: 3, left: [{ pid: 42, command: 'python3 train.py' }] }))
  }
  const passedInput = { pieces: pieces('exit\r'), read: () => undefined }
  const env = { TERM: 'xterm' }
  const { code, err } = await cli(['shell', 'attic'], { control, terminal, passedInput, env })
  expect([code, state.restored]).toEqual([3, false])
  expect(
    err,
  ).toBe(`populi: ended what the command had left running: python3 train.py (pid 42); \`populi submit --on attic -- PROGRAM\` starts a program that keeps running
`)
  expect(control.runs.filter(({ terminal }) => terminal !== undefined)).toMatchObject([
    {
      on: 'attic',
      input: true,
      env: { TERM: 'xterm' },
      terminal: { columns: 91, rows: 33 },
    },
  ])
  expect([control.windows, control.typed, state.restored]).toEqual([
    [{ columns: 70, rows: 20 }],
    ['exit\r'],
    false,
  ])
})

test.each(['shell', 'attach'])('%s says why a time limit has ended the shell', async (command) => {
  const control = new FakeControl()
  const error = 'the command had no output, input or load for its idle timeout'
  const end = { state: 'failed', reason: 'timed_out', exitCode: 129, error } as const
  Object.assign(control, { plan: async () => ({ node: 'attic', nodes: [] }), gpus: async () => [] })
  control.onRun = async (_, report) => report(result(end))
  control.onWait = async () => ({ ...DONE, ...end })
  const { terminal } = window(['stdout', 'stderr'])
  const { code, err } = await cli([command, command === 'shell' ? 'attic' : DONE.taskId], {
    control,
    terminal,
  })
  expect([code, err]).toEqual([124, expect.stringContaining(error)])
})

test('run -t with piped input: the command gets it, and the keys go to its terminal', async () => {
  const { state, terminal } = window(['stdout', 'stderr'], pieces('q'))
  const control = new FakeControl()
  control.onRun = async (_, report) => {
    await report(stateEvent({ state: 'queued' }))
    await report(result())
  }
  const passedInput = { pieces: pieces('a\nb\n'), read: () => undefined }
  const { code } = await cli(['run', '-t', '--', 'less'], { control, terminal, passedInput })
  expect([code, control.inputs, control.typed, state.restored]).toEqual([0, ['a\nb\n'], ['q'], false])
})

test('run -t without a terminal: an error that names the way without', async () => {
  const { code, err } = await cli(['run', '-t', '--', 'top'], { terminal: window(['stdin']).terminal })
  expect(code).toBe(2)
  expect(err).toContain('`populi run` without -t needs none')
})

test('keys that were typed while the node was away reach the next reader, and none reaches two', async () => {
  const typed = Promise.withResolvers<void>()
  async function* keyboard(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('a')
    await typed.promise
    yield Buffer.from('b')
  }
  const keys = new KeystrokeBuffer(keyboard())
  const first = keys[Symbol.asyncIterator]()
  expect(String((await first.next()).value)).toBe('a')
  const late = first.next()
  keys.release()
  typed.resolve()
  expect((await late).done).toBe(true)
  expect(String((await keys[Symbol.asyncIterator]().next()).value)).toBe('b')
})

test('attach: the window shows the end of the log, passes keys, and returns the exit code', async () => {
  const { state, terminal } = window(['stdin', 'stdout', 'stderr'])
  const control = new FakeControl()
  control.onWait = async (id) => ({ ...DONE, taskId: id, exitCode: 4, state: 'failed' })
  const ASKS_POSITION = '\x1b[6n'
  control.onLogs = async ({ follow }, report) => {
    if (!follow) await report({ type: 'missing', bytes: 0, position: 100 })
    await report({
      type: 'output',
      stream: 'stdout',
      chunk: Buffer.from(`${follow ? 'new' : 'old'}${ASKS_POSITION}`),
    })
  }
  const passedInput = { pieces: pieces('x'), read: () => undefined }
  const { code, out } = await cli(['attach', DONE.taskId], { control, terminal, passedInput })
  expect([code, out, state.restored]).toEqual([4, `oldnew${ASKS_POSITION}`, false])
  expect(control.logRequests).toMatchObject([
    { tail: { bytes: 8192 } },
    { follow: true, tail: { from: 107 } },
  ])
  expect(control.windows).toEqual([
    { columns: 91, rows: 32 },
    { columns: 91, rows: 33 },
  ])
})

test.each([
  [true, 'nas sent the magic packet to attic'],
  [false, 'attic is out of reach, and gets what you type when it is back'],
])('attach: a machine that is away is woken or named (asleep: %s)', async (isAsleep, said) => {
  const { terminal } = window(['stdin', 'stdout', 'stderr'])
  const control = new FakeControl()
  control.task = async () => ({ ...DETAIL, state: 'running', node: ATTIC, endedUnixMs: undefined })
  control.currentNodes = control.currentNodes.map((node) => ({ ...node, status: 'dead', isAsleep }))
  control.wake = async (_, report) => {
    await report({ type: 'sent', node: ATTIC, by: ['nas' as typeof ATTIC] })
    await report({ type: 'awake', node: ATTIC })
  }
  expect((await cli(['attach', DONE.taskId], { control, terminal })).err).toContain(said)
})

test('attach without an id lists what is open', async () => {
  const control = new FakeControl()
  expect((await cli(['attach'], { control })).out).toBe('No shell is open.\n')
})

test('exec: a command inside the execution of a running task, on its machine', async () => {
  const control = new FakeControl()
  const running = { ...DETAIL, state: 'running', node: ATTIC, execution: 'its own' } as const
  control.task = async () => running
  const { code } = await cli(['exec', '--env', 'A=1', DETAIL.taskId, '--', 'ls', '-l'], { control })
  expect(code).toBe(0)
  expect(control.runs).toMatchObject([{ argv: ['ls', '-l'], env: { A: '1' }, on: ATTIC, inside: 'its own' }])
  control.task = async () => ({ ...running, state: 'queued' })
  expect(await cli(['exec', DETAIL.taskId, '--', 'ls'], { control })).toMatchObject({
    code: 4,
    err: expect.stringContaining('does not run now; its state is queued'),
  })
})

test.each([
  [[], true],
  [['--gpus', '1'], false],
  [['--min-vram', '1GiB'], false],
])('D2: a shell with %j on a machine with a GPU says how to get it: %s', async (options, says) => {
  const control = new FakeControl()
  Object.assign(control, {
    plan: async () => ({ node: 'attic', nodes: [] }),
    gpus: async () => [{ nodeId: 'attic', gpus: [{}] }],
  })
  const { err } = await cli(['shell', 'attic', ...options], {
    control,
    terminal: window(['stdout']).terminal,
  })
  expect(err.includes('`--gpus 1` reserves one')).toBe(says)
})
