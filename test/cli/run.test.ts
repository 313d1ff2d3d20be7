import { Writable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { CodedError, encodeOutputGapNotice, type LeaseId, MiB, taskId } from '../../src/base/index.ts'
import { createStreamSink, type OutputSink } from '../../src/cli/index.ts'
import type { RunEvent, TaskView } from '../../src/node/control/index.ts'
import {
  ATTIC,
  abortOf,
  DESK,
  DETAIL,
  FakeControl,
  NOW,
  type NodeControl,
  output,
  QUEUED,
  result,
  stateEvent,
} from '../node/control/fake-control.ts'
import { calling, cli } from './support.ts'

const EVENTS: readonly RunEvent[] = [
  stateEvent({ state: 'queued' }),
  stateEvent({ state: 'offered', node: ATTIC, leaseId: 17 as LeaseId, reason: 'populi_remote_lease_hold' }),
  stateEvent({ state: 'running', node: ATTIC, leaseId: 17 as LeaseId, reason: 'populi_remote_lease_hold' }),
  output('stdout', 'step 1\n'),
  output('stderr', 'warning\n'),
  stateEvent({ state: 'fallback', node: ATTIC, reason: 'worker_lost', detail: 'attic was lost\nat step 1' }),
  stateEvent({ state: 'running', node: DESK, leaseId: 23 as LeaseId }),
  output('stdout', 'step 1\n'),
  stateEvent({ state: 'completed', node: DESK }),
  result({ node: DESK }),
]

function controlOf(...events: readonly RunEvent[]): FakeControl {
  const control = new FakeControl()
  control.onRun = async (_, report) => {
    for (const event of events) await report(event)
  }
  return control
}

test("output goes where the command wrote it, and --verbose tells the task's way on standard error", async () => {
  expect(await cli(['run', '--verbose', '--', 'train'], { control: controlOf(...EVENTS) })).toStrictEqual({
    code: 0,
    out: 'step 1\nstep 1\n',
    err: `populi: task 81 running on attic, lease 17
warning
populi: task 81 fallback on attic: attic was lost
  at step 1
populi: task 81 running on desk, lease 23, starting again from the beginning: attic was lost
  at step 1
populi: task 81 completed on desk: exit code 0
`,
  })
})

test.each([
  [['--on', 'attic'], 0, ''],
  [['--on', 'attic'], 7, ''],
  [[], 0, 'populi: running on attic\n'],
])('N3: `run %j` with the exit code %i adds %j to the output', async (options, exitCode, err) => {
  const control = controlOf(
    ...EVENTS.slice(0, 4),
    result({ exitCode, state: exitCode ? 'failed' : 'completed' }),
  )
  expect(await cli(['run', ...options, '--', 'train'], { control })).toEqual({
    code: exitCode,
    out: 'step 1\n',
    err,
  })
})

test('-q: only the output of the command, and that it began again on another machine', async () => {
  expect(await cli(['run', '-q', '--', 'train'], { control: controlOf(...EVENTS) })).toStrictEqual({
    code: 0,
    out: 'step 1\nstep 1\n',
    err: `warning
populi: task 81 running on desk, starting again from the beginning: attic was lost
  at step 1
`,
  })
  const back = stateEvent({ state: 'running', node: ATTIC, detail: 'attic is back' })
  const control = controlOf(...EVENTS.slice(0, 6), back, result())
  expect((await cli(['run', '-q', '--', 'train'], { control })).err).toBe('warning\n')
})

const FAILED: Partial<TaskView> = { state: 'failed', exitCode: undefined }

test.each([
  [{ state: 'failed', exitCode: 7 }, 7, ''],
  [{ ...FAILED, signal: 'SIGKILL' }, 137, ''],
  [{ ...FAILED, signal: 'SIGTERM', error: 'ended after 5 s' }, 143, ''],
  [
    {
      state: 'completed',
      exitCode: 0,
      mayBeRunning: true,
      error: 'exit code 0; sleep (pid 42) is still running there',
    },
    0,
    'populi: task 81 completed on attic: exit code 0; sleep (pid 42) is still running there\n',
  ],
  [
    { ...FAILED, node: undefined, error: 'command not found: x' },
    1,
    'populi: task 81 failed: command not found: x\n',
  ],
  [{ ...FAILED, state: 'cancelled' }, 1, 'populi: task 81 cancelled on attic\n'],
] as const)(
  '-q with the result %j: exit code %i, and words only when nothing ran, or something may still run',
  async (fields, code, err) => {
    expect(await cli(['run', '-q', 'x'], { control: controlOf(result(fields)) })).toStrictEqual({
      code,
      out: '',
      err,
    })
  },
)

const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'

test('options before the command are ours, all after it are its own', async () => {
  const control = new FakeControl()
  const argv = [
    'run',
    '--on',
    'attic',
    '--env',
    'A=1',
    '--env',
    'B=x=y',
    '--env',
    'A=',
    '--cwd',
    'sub',
    '--timeout',
    '10m',
    '--deadline',
    '2h',
    '--fallback',
    'none',
  ]
  expect(
    (await cli([...argv, 'ls', '-l', '--json', '--', '-x'], { control, env: { TRACEPARENT: TRACE } })).code,
  ).toBe(0)
  expect((await cli(['run', '--', '--weird', '--on', 'x'], { control })).code).toBe(0)
  expect(control.runs).toStrictEqual([
    {
      argv: ['ls', '-l', '--json', '--', '-x'],
      cwd: '/home/anna/dir/sub',
      env: { A: '', B: 'x=y' },
      on: 'attic',
      demand: {},
      timeoutMs: 600_000,
      fallback: 'none',
      deadlineUnixMs: NOW + 7_200_000,
      traceparent: TRACE,
    },
    {
      argv: ['--weird', '--on', 'x'],
      cwd: undefined,
      env: {},
      on: undefined,
      demand: {},
      timeoutMs: undefined,
      fallback: undefined,
      deadlineUnixMs: undefined,
      traceparent: undefined,
    },
  ])
})

const WHEN =
  'a duration such as 90s or 1h30m, at most 24 d 20 h, or a time such as 17:30 or 2027-01-02 08:00, in local time or followed by Z or +02:00'

test.each([
  ['--deadline', '2026-11-18T11:00Z', `${WHEN} (2026-11-18 11:00 UTC was 6 min 40 s ago)`],
  ['--deadline', '2027-02-30', `${WHEN} (2027-02 has 28 days)`],
  ['--deadline', 'later', WHEN],
  ['--deadline', '5weeks', `${WHEN} (35 d is too long)`],
  ['--fallback', 'maybe', 'one of wait, local, none'],
])('%s %s is refused, with what it accepts', async (flag, value, accepts) => {
  const control = new FakeControl()
  const { code, err } = await cli(['run', flag, value, 'x'], { control })
  expect({ code, runs: control.runs }).toStrictEqual({ code: 2, runs: [] })
  expect(err).toMatch(`populi: invalid ${flag} "`)
  expect(err).toContain(`: expected ${accepts}`)
})

test('an error instead of a result: its exit code and hint', async () => {
  const control = new FakeControl()
  control.onRun = () => Promise.reject(new CodedError('task.no_such_node', { node: 'moon' }))
  expect(await cli(['run', '--on', 'moon', 'x'], { control })).toStrictEqual({
    code: 3,
    out: '',
    err: 'populi: there is no node "moon" in this mesh\n  hint: `populi nodes` lists the nodes of the mesh\n',
  })
})

/** Runs until it is cancelled, like a node with one task. */
class CancellableControl extends FakeControl {
  readonly aborted = Promise.withResolvers<void>()
  readonly started = Promise.withResolvers<void>()
  private readonly ended = new AbortController()

  constructor(first: readonly RunEvent[], end: RunEvent) {
    super()
    this.onRun = async (_, report, signal) => {
      for (const event of first) await report(event)
      this.started.resolve()
      void abortOf(signal).then(() => this.aborted.resolve())
      await abortOf(AbortSignal.any([signal, this.ended.signal]))
      if (!signal.aborted) await report(end)
    }
  }

  override async cancel(id: typeof QUEUED.taskId): Promise<TaskView> {
    this.cancelled.push(id)
    this.ended.abort()
    return QUEUED
  }
}

test('Ctrl-C cancels the task and waits for its end', async () => {
  const control = new CancellableControl(
    [stateEvent({ state: 'running' })],
    result({ state: 'cancelled', exitCode: undefined, signal: 'SIGTERM' }),
  )
  const call = calling(['run', 'sleep', '600'], { control })
  await control.started.promise
  call.interrupt()
  expect(await call.ended).toStrictEqual({
    code: 130,
    out: '',
    err: `populi: cancelling task 81: its command gets SIGINT and 30 s to end; press Ctrl-C again to return without waiting
populi: task 81 cancelled on attic: ended by SIGTERM
`,
  })
  expect(control.cancelled).toStrictEqual([taskId('81')])
})

test.each([
  ['SIGINT', 130, { exitCode: 0 }],
  ['SIGTERM', 143, { exitCode: 0 }],
  ['SIGHUP', 129, { exitCode: undefined, signal: 'SIGKILL' }],
] as const)('%s: exit code %i, however the command ended upon it', async (signal, code, end) => {
  const control = new CancellableControl(
    [stateEvent({ state: 'running' })],
    result({ state: 'cancelled', ...end }),
  )
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt(signal)
  expect((await call.ended).code).toBe(code)
})

test.each([
  ['SIGINT', true],
  ['SIGTERM', undefined],
  ['SIGHUP', undefined],
] as const)('%s: the cancel asks for an interrupt: %s', async (signal, interrupt) => {
  const control = new CancellableControl([stateEvent({ state: 'running' })], result({ state: 'cancelled' }))
  const cancel = vi.spyOn(control as NodeControl, 'cancel')
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt(signal)
  expect((await call.ended).err.includes('gets SIGINT')).toBe(interrupt === true)
  expect(cancel.mock.calls.map(([, options]) => options?.interrupt)).toEqual([interrupt])
})

test('Ctrl-C on a task that never ran: exit code 130', async () => {
  const control = new CancellableControl(
    [stateEvent({})],
    result({ state: 'cancelled', exitCode: undefined }),
  )
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt()
  expect((await call.ended).code).toBe(130)
})

test('a second Ctrl-C leaves at once, says where to look, and the node hears it', async () => {
  const control = new CancellableControl([stateEvent({ state: 'running' })], result())
  control.cancel = () => new Promise(() => undefined)
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt()
  call.interrupt()
  const { code, err } = await call.ended
  expect(code).toBe(130)
  expect(err).toContain(
    'populi: this node is still cancelling the task: `populi task 81` shows when it has ended\n',
  )
  await control.aborted.promise
})

test('Ctrl-C before the task has an id leaves at once', async () => {
  const control = new CancellableControl([], result())
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt()
  expect((await call.ended).code).toBe(130)
  expect(control.cancelled).toStrictEqual([])
})

test('Ctrl-C in the moment in which the task ends: its result counts', async () => {
  const control = new CancellableControl([stateEvent({ state: 'running' })], result())
  const { cancel } = control
  control.cancel = async (id) => {
    await cancel.call(control, id)
    throw new CodedError('task.ended', { taskId: id })
  }
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt()
  expect((await call.ended).code).toBe(0)
})

test('a cancel that fails is told, and we leave', async () => {
  const control = new CancellableControl([stateEvent({ state: 'running' })], result())
  control.cancel = () => Promise.reject(new CodedError('net.queue_full', { peer: 'attic' }))
  const call = calling(['run', 'x'], { control })
  await control.started.promise
  call.interrupt()
  const { code, err } = await call.ended
  expect(code).toBe(130)
  expect(err).toContain('populi: too many messages are waiting to be sent to attic\n')
})

test('a reader of our output that stands still stops the command; Ctrl-C twice leaves all the same', async () => {
  let produced = 0
  const control = new FakeControl()
  control.onRun = async (_, report) => {
    await report(stateEvent({ state: 'running' }))
    for (;;) {
      produced += MiB
      await report(output('stdout', Buffer.alloc(MiB)))
    }
  }
  const call = calling(['run', 'yes'], { control, stdout: sinkThat(() => undefined) })
  await expect.poll(() => produced).toBeGreaterThan(0)
  call.interrupt()
  call.interrupt()
  expect((await call.ended).code).toBe(130)
  expect(produced).toBe(MiB)
})

test('a reader of our output that went away ends the command without a word', async () => {
  const control = controlOf(output('stdout', 'x'), result())
  const gone = sinkThat((done) => done(Object.assign(new Error('EPIPE'), { code: 'EPIPE' })))
  expect(await cli(['run', '-q', 'yes'], { control, stdout: gone })).toMatchObject({ code: 1, err: '' })
})

test('a full disk under our output is told', async () => {
  const control = controlOf(output('stdout', 'x'), result())
  const full = sinkThat((done) => done(Object.assign(new Error('full'), { code: 'ENOSPC' })))
  const { code, err } = await cli(['run', '-q', 'x'], { control, stdout: full })
  expect(code).toBe(6)
  expect(err).toMatch(/^populi: cannot write to standard output: the disk is full\n/)
})

function sinkThat(write: (done: (error?: Error) => void) => void): OutputSink {
  return createStreamSink(new Writable({ write: (_, __, done) => write(done) }), 'standard output')
}

test('on a terminal our words begin on a line of their own, also behind a progress bar', async () => {
  const setup = { columns: 80, env: { NO_COLOR: '1' } }
  const running = stateEvent({ state: 'running' })
  for (const text of ['x', '50 %\r']) {
    const control = controlOf(running, output('stdout', text), result())
    const { err } = await cli(['run', '--verbose', 'x'], { ...setup, control })
    expect(err).toBe('populi: task 81 running\n\npopuli: task 81 completed on attic: exit code 0\n')
  }
  const whole = controlOf(running, output('stdout', 'x\n'), result())
  expect((await cli(['run', '--verbose', 'x'], { ...setup, control: whole })).err).not.toContain('\n\n')
  // Nothing is added to the output when it goes to a file.
  const piped = controlOf(running, output('stdout', 'x'), result())
  expect((await cli(['run', '--verbose', 'x'], { control: piped })).err).not.toContain('\n\n')
})

test('a whole line of a shell that was taken for a program: the hint has the command that works', async () => {
  const end = {
    ...FAILED,
    reason: 'cannot_start',
    error: "command not found: echo 'hi'",
    argv: ["echo 'hi'"],
  }
  expect((await cli(['run', '-q', "echo 'hi'"], { control: controlOf(result(end)) })).err).toBe(
    `populi: task 81 failed on attic: command not found: echo 'hi'
  hint: this command needs a shell: \`populi run -q -- sh -c 'echo '\\''hi'\\'''\`
`,
  )
})

test('no node fits: the hint is the command that says what would have to change', async () => {
  const end = { ...FAILED, node: undefined, reason: 'no_eligible_node', error: 'not placed: no node is left' }
  expect((await cli(['run', '-q', 'x'], { control: controlOf(result(end)) })).err).toBe(
    'populi: task 81 failed: not placed: no node is left\n  hint: `populi explain 81` shows what must change\n',
  )
})

test.each([
  [['FOO=1', 'env', '-0', 'a b'], `sh -c 'FOO=1 env -0 '\\''a b'\\'''`],
  [['~/train.sh', '--fast'], `sh -c '~/train.sh --fast'`],
  [['cd', '/tmp'], `sh -c 'cd /tmp'`],
  [['envsubst'], undefined],
])('%j, which no program but a shell can begin: the hint hands it to one', async (argv, line) => {
  const end = { ...FAILED, reason: 'cannot_start', error: `command not found: ${argv[0]}`, argv }
  const { err } = await cli(['run', '-q', '--', ...argv], { control: controlOf(result(end)) })
  const hint = line === undefined ? '' : `  hint: this command needs a shell: \`populi run -q -- ${line}\`\n`
  expect(err).toBe(`populi: task 81 failed on attic: command not found: ${argv[0]}\n${hint}`)
})

test.each([
  [
    'train',
    '`[commands.env]` in populi.toml on attic sets `PATH` for all commands; programs are not uploaded',
  ],
  ['./train', '`--files` uploads the current folder; `--cwd` names a folder on attic'],
])('%s, which the other machine does not have: exit code 127, and what to do', async (program, hint) => {
  const error = `command not found: ${program} (looked in /bin)`
  const end = { ...FAILED, reason: 'cannot_start', errorCode: 'exec.not_found', error, argv: [program] }
  const { code, err } = await cli(['run', '-q', program], { control: controlOf(result(end)) })
  expect([code, err]).toEqual([127, `populi: task 81 failed on attic: ${error}\n  hint: ${hint}\n`])
})

test('`retry` names the checkpoints that are only on a lost keeper', async () => {
  const control = new FakeControl()
  const checkpoint = { path: 'ck/last', atUnixMs: 1, attempt: 1 }
  control.detail = {
    ...control.detail,
    submitter: 'desk',
    folder: { path: '/work', home: undefined, checkpoint },
  } as never
  expect((await cli(['retry', '81'], { control })).err).toContain(
    'lacks the files that task 81 has left on desk',
  )
})

test('`retry` says that it lacks the files of a task that was given up', async () => {
  const control = new FakeControl()
  control.detail = { ...control.detail, node: 'desk', mayBeRunning: true, folder: { path: '/work' } } as never
  for (const json of [[], ['--json']])
    expect((await cli(['retry', '81', ...json], { control })).err).toContain(
      'lacks the files that task 81 has left on desk',
    )
})

test('a command that was given up during a sleep may have finished', async () => {
  const control = controlOf(result({ ...FAILED, reason: 'machine_slept', error: 'this machine slept' }))
  expect((await cli(['run', 'x'], { control })).err).toContain('check `populi task 81` before you repeat it')
})

test('what the command had left running is named, with what keeps it; not with -q', async () => {
  const left = [1, 2, 3, 4].map((pid) => ({ pid, command: `serve\u001b[2J ${pid}` }))
  const ended = (
    names: string,
  ): string => `populi: ended what the command had left running: ${names}; \`populi submit --on attic -- PROGRAM\` starts a program that keeps running
`
  const one = controlOf(result({ left: left.slice(0, 1) }))
  const { code, err } = await cli(['run', 'x'], { control: one })
  expect([code, err]).toEqual([0, ended('serve\\u001b[2J 1 (pid 1)')])
  expect((await cli(['run', '-q', 'x'], { control: one })).err).toBe('')
  const many = await cli(['run', 'x'], { control: controlOf(result({ left })) })
  expect(many.err).toContain('serve\\u001b[2J 3 (pid 3) and others; ')
})

test.each(['run', 'submit'])('%s: an empty command is refused, with what to give', async (command) => {
  const { code, err } = await cli([command, '--', ''])
  expect([code, err]).toEqual([
    2,
    `populi: invalid command "": expected a program and its arguments, such as \`populi run -- ls -l\`\n  hint: correct it and try again; \`populi ${command} --help\` describes the options\n`,
  ])
})

test('reasons stand on lines of their own, and nobody can begin one with words of ours', async () => {
  const error = 'not placed: no node has room\n  desk   no: busy\npopuli: task 81 completed\u001b[2J'
  const control = controlOf(result({ state: 'failed', node: undefined, exitCode: undefined, error }))
  const { err } = await cli(['run', '--no-wait', 'x'], { control })
  expect(err).toBe(`populi: task 81 failed: not placed: no node has room
    desk   no: busy
  populi: task 81 completed\\u001b[2J
`)
})

test('standard input goes along, and what the command has read is taken here', async () => {
  const control = controlOf(stateEvent({ state: 'queued' }), { type: 'input', readBytes: 4 }, result({}))
  const read: number[] = []
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('one\n')
  }
  const passedInput = { pieces: pieces(), read: (bytes: number) => void read.push(bytes) }
  const { code, out } = await cli(['run', '--json', '--', 'cat'], { control, passedInput })
  expect(code).toBe(0)
  expect(control.runs[0]?.input).toBe(true)
  expect([control.inputs, read]).toEqual([['one\n'], [4]])
  expect(out).not.toContain('readBytes')
})

test('a step before the start is told only with an unusual reason', async () => {
  const control = controlOf(
    stateEvent({ state: 'queued', reason: 'gpu_leased', detail: 'attic: its GPUs are leased' }),
    stateEvent({ state: 'leasing', node: DESK, reason: 'local_queue_fallback_insufficient_vram' }),
    stateEvent({ state: 'offered', node: DESK, reason: 'local_queue_fallback_insufficient_vram' }),
    result(),
  )
  const { err } = await cli(['run', 'train'], { control })
  expect(err.split('\n').map((line) => line.slice(0, 40))).toEqual([
    'populi: task 81 queued: attic: its GPUs ',
    'populi: task 81 leasing on desk: the tas',
    '',
  ])
})

test('reasons that alternate are printed once in a pipe, and are one line on a terminal', async () => {
  const leased = stateEvent({ state: 'queued', reason: 'gpu_leased', detail: 'attic: leased' })
  const held = stateEvent({ state: 'queued', reason: 'reserved_for_earlier', detail: 'attic: held' })
  const game = stateEvent({ state: 'queued', reason: 'gpu_foreign_use', detail: 'attic: a game' })
  const hint = { ...leased, detail: `attic: leased; ${'long '.repeat(20)}hint` }
  const control = controlOf(leased, held, leased, game, held, game, hint, result())
  const piped = (await cli(['run', 'train'], { control })).err
  expect(piped.match(/\w+$/gm)).toEqual(['leased', 'held', 'game', 'hint'])
  const { err } = await cli(['run', 'train'], { control, columns: 80, env: { NO_COLOR: '1' } })
  expect(err.match(/\w+\n/g)).toEqual(['game\n'])
  expect(err.endsWith('long hint\x1b[1A\r\r\x1b[J')).toBe(true)
})

test('wait on a terminal has the waiting line until the task starts', async () => {
  const control = new FakeControl()
  const started = Promise.withResolvers<void>()
  const wait = { state: 'queued', reason: 'gpu_leased', detail: 'attic: leased' } as const
  const history = DETAIL.history.map((one) => ({ ...one, ...wait }))
  control.task = async () => {
    if (control.pausedMs === 0) return { ...DETAIL, ...wait, history }
    started.resolve()
    return DETAIL
  }
  control.onWait = () => started.promise.then(() => DETAIL)
  const { err } = await cli(['wait', '81'], { control, columns: 80 })
  expect(err).toBe('\r\x1b[Jpopuli: task 81 queued: attic: leased\r\r\x1b[J')
})

test('a gap in redirected output is no success', async () => {
  const gap = { type: 'output', stream: 'stderr', chunk: encodeOutputGapNotice(70) } as const
  const { code, err } = await cli(['run', '--', 'seq'], { control: controlOf(gap, result({ node: DESK })) })
  expect([code, err]).toEqual([6, expect.stringContaining('the output of task 81 is incomplete')])
})
