/** `submit`, `logs` and `wait`: tasks that go on without their user. */
import { expect, test } from 'vitest'
import { CodedError, taskId, unixMs } from '../../src/base/index.ts'
import { abortOf, DONE, FakeControl, NOW, QUEUED } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

test('submit: takes the options of run and prints the id, for a script', async () => {
  const control = new FakeControl()
  const argv = [
    'submit',
    '--on',
    'attic',
    '--env',
    'A=1',
    '--deadline',
    '2h',
    '--fallback',
    'none',
    '--',
    'train',
    '-q',
  ]
  expect(await cli(argv, { control })).toStrictEqual({ code: 0, out: '82\n', err: '' })
  expect(control.submitted).toStrictEqual([
    {
      awaitsStart: true,
      argv: ['train', '-q'],
      cwd: undefined,
      env: { A: '1' },
      on: 'attic',
      demand: {},
      timeoutMs: undefined,
      fallback: 'none',
      deadlineUnixMs: unixMs(NOW + 7_200_000),
      traceparent: undefined,
    },
  ])
})

test('submit --verbose says how to see the output; --json gives the task', async () => {
  const { out, err } = await cli(['submit', '--verbose', '--on', 'attic', 'x'], { columns: 80 })
  expect([out, err]).toStrictEqual(['82\n', 'populi: `populi logs -f 82` shows its output\n'])
  const json = await cli(['submit', '--json', 'x'], { columns: 80 })
  expect(JSON.parse(json.out)).toMatchObject({ taskId: '82', attached: false, state: 'queued' })
  expect(json.err).toBe('')
})

test.each([
  ['runs_here', 'the task runs on this machine'],
  ['waits_here', 'the task waits on this machine'],
  ['only_voter', 'the task needs a lease, and the voters have no majority without this machine'],
] as const)(
  'submit: a task that does not go on while this machine sleeps (%s) says so',
  async (needsThisNode, words) => {
    const control = new FakeControl()
    control.submit = async () => ({ ...QUEUED, needsThisNode })
    const { out, err } = await cli(['submit', 'x'], { control })
    expect(out).toBe(`${QUEUED.taskId}\n`)
    expect(err).toMatch(new RegExp(`^populi: ${words}`))
    const json = await cli(['submit', '--json', 'x'], { control })
    expect([JSON.parse(json.out).needsThisNode, json.err]).toStrictEqual([needsThisNode, ''])
  },
)

test('logs: each byte goes where the task wrote it; what is missing is told where it is missing', async () => {
  const control = new FakeControl()
  control.onLogs = async (_, report) => {
    await report({ type: 'missing', bytes: 70 })
    await report({ type: 'output', stream: 'stdout', chunk: Buffer.from('step 8\n') })
    await report({ type: 'output', stream: 'stderr', chunk: Buffer.from('warning\n') })
  }
  expect(await cli(['logs', '81'], { control })).toStrictEqual({
    code: 0,
    out: 'step 8\n',
    err: 'populi: 70 bytes of the output of task 81 are missing here, because they were deleted or a disk was full\nwarning\n',
  })
  const { out } = await cli(['logs', '--json', '81'], { control })
  expect(
    out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toStrictEqual([
    { type: 'missing', bytes: 70 },
    { type: 'output', stream: 'stdout', base64: Buffer.from('step 8\n').toString('base64') },
    { type: 'output', stream: 'stderr', base64: Buffer.from('warning\n').toString('base64') },
  ])
})

test('logs: a pipe gets exit code 6 if a full disk has cost output, unless it asks only for the end', async () => {
  const control = new FakeControl()
  const view = await control.task(DONE.taskId)
  control.task = async () => ({ ...view, state: 'completed', lostOutputBytes: 70 })
  control.onLogs = (_, report) => report({ type: 'missing', bytes: 70 })
  expect((await cli(['logs', '81'], { control })).code).toBe(6)
  expect((await cli(['logs', '--tail', '1', '81'], { control })).code).toBe(0)
})

test.each([
  [[], { follow: false, tail: undefined }],
  [['-f'], { follow: true, tail: undefined }],
  [['--tail', '0'], { follow: false, tail: { lines: 0 } }],
  [['-f', '--tail', '100'], { follow: true, tail: { lines: 100 } }],
  [['--tail', '64KiB'], { follow: false, tail: { bytes: 65_536 } }],
  [['--tail', '64 kb'], { follow: false, tail: { bytes: 64_000 } }],
  [['--tail', '7B'], { follow: false, tail: { bytes: 7 } }],
])('logs %j asks for %j', async (options, asked) => {
  const control = new FakeControl()
  await cli(['logs', ...options, '81'], { control })
  expect(control.logRequests).toStrictEqual([{ taskId: taskId('81'), ...asked }])
})

test.each(['all', '-1', '1000001', ''])('logs --tail %j is refused', async (value) => {
  const { code, err } = await cli(['logs', '--tail', value, '81'])
  expect(code).toBe(2)
  expect(err).toContain('a number of lines, at most 1000000, or a size such as 64KiB or 10MB')
})

test('logs: a connection that broke is no end of the task', async () => {
  const control = new FakeControl()
  control.onLogs = () =>
    Promise.reject(
      new CodedError('control.interrupted', { what: 'the output of task 81', poll: 'populi logs 81' }),
    )
  expect((await cli(['logs', '-f', '81'], { control })).code).toBe(5)
})

test('wait for several: each is said when it ends, and the first in the list that failed makes the exit code', async () => {
  const control = new FakeControl()
  const later = Promise.withResolvers<void>()
  control.onWait = async (id) => {
    if (id === '82') await later.promise
    const exitCode = id === '81' ? 0 : Number(id)
    if (id === '83') setImmediate(later.resolve)
    return { ...DONE, taskId: id, state: exitCode === 0 ? 'completed' : 'failed', exitCode }
  }
  expect(await cli(['wait', '81', '82', '83'], { control })).toStrictEqual({
    code: 82,
    out: 'Task 81 completed on attic: exit code 0.\nTask 83 failed on attic: exit code 83.\nTask 82 failed on attic: exit code 82.\n',
    err: '',
  })
})

test('wait: an unknown task ends the wait for the others', async () => {
  const control = new FakeControl()
  control.onWait = async (id, signal) => {
    if (id === '99') throw new CodedError('task.unknown', { taskId: id })
    await abortOf(signal)
    throw new CodedError('operation.cancelled', { what: 'the command' })
  }
  const { code, err } = await cli(['wait', '81', '99'], { control })
  expect(code).toBe(3)
  expect(err).toMatch(/^populi: there is no task 99 on this node\n/)
})

test('wait: a node that stops ends the wait, and names the command that resumes it', async () => {
  const control = new FakeControl()
  control.onWait = () => Promise.reject(new CodedError('node.stopping'))
  expect(await cli(['wait', '81'], { control })).toMatchObject({
    code: 5,
    err: expect.stringMatching(/the wait has ended before task 81 has.*`populi wait 81`/s),
  })
})

test('wait --json: one task per line', async () => {
  const control = new FakeControl()
  control.onWait = async (id) => ({ ...QUEUED, taskId: id, state: 'cancelled', endedUnixMs: unixMs(NOW) })
  const { out } = await cli(['wait', '--json', '81', '82'], { control })
  expect(
    out
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line).taskId),
  ).toStrictEqual(['81', '82'])
})

test('submit: a task that waits for its session is not said to wait for a free node', async () => {
  const control = new FakeControl()
  control.submit = async () => ({ ...QUEUED, needsThisNode: 'waits_here', reason: 'session_busy' })
  expect((await cli(['submit', 'x'], { control })).err).toContain('waits in the queue of this machine')
})

test('wait warns that a command without a folder has started twice', async () => {
  const control = new FakeControl()
  control.onWait = async () => ({ ...DONE, restarts: { count: 1, atUnixMs: unixMs(NOW) } })
  const { code, err } = await cli(['wait', '-q', '81'], { control })
  expect([code, err]).toEqual([0, expect.stringContaining('task 81 started more than once')])
})
