import { expect, it } from 'vitest'
import { CodedError, taskId } from '../../../src/base/index.ts'
import { cli } from '../../cli/support.ts'
import { ATTIC, FakeControl } from '../../node/control/fake-control.ts'

const ENDED = { type: 'task_ended', taskId: taskId('81') } as const

it('says where the port leads, who can use it, and what goes wrong', async () => {
  const control = new FakeControl()
  control.onForward = async (_, report) => {
    await report({
      type: 'open',
      node: ATTIC,
      port: 8888,
      taskId: undefined,
      localPort: 8080,
      socket: undefined,
    })
    await report({ type: 'trouble', node: ATTIC, port: 8888, reason: 'nothing_listens' })
    await report({ type: 'trouble', node: ATTIC, port: 8888, reason: 'unreachable' })
    await report(ENDED)
  }
  expect(await cli(['forward', 'attic', '8080:8888'], { control })).toEqual({
    code: 0,
    out: '',
    err: [
      'populi: localhost:8080 leads to port 8888 of attic until you press Ctrl-C',
      'populi: every user and web page of this machine can use it; with --socket PATH, only you can',
      'populi: nothing listens on port 8888 of attic',
      'populi: attic cannot be reached; new connections work again when it is back',
      'populi: task 81 has ended, and the forward with it',
      '',
    ].join('\n'),
  })
})

it.each([
  [['8888'], { port: 8888, localPort: undefined, socket: undefined }],
  [['0:8888'], { port: 8888, localPort: 0, socket: undefined }],
  [['8888', '--socket', 'db.sock'], { port: 8888, localPort: undefined, socket: '/home/anna/dir/db.sock' }],
])('%j is understood', async (args, request) => {
  const control = new FakeControl()
  expect((await cli(['forward', 'attic', ...args], { control })).code).toBe(0)
  expect(control.forwards).toEqual([{ to: 'attic', ...request }])
})

it.each(['0', '8888:', ':8888', '1:2:3', '65536', 'http'])('port %j is wrong use', async (port) => {
  const { code, err } = await cli(['forward', 'attic', port])
  expect(code).toBe(2)
  expect(err).toContain('such as 8080:8888')
})

it('asks for the same port again when its node was restarted, but not when it never was open', async () => {
  const control = new FakeControl()
  const open = control.onForward
  let calls = 0
  control.onForward = async (request, report, signal) => {
    calls += 1
    if (calls === 2) throw new CodedError('node.not_running', { path: '/data' })
    if (calls === 3) return open(request, report, signal)
    await report({
      type: 'open',
      node: ATTIC,
      port: 80,
      taskId: undefined,
      localPort: 4242,
      socket: undefined,
    })
  }
  const { code, err } = await cli(['forward', 'attic', '0:80'], { control })
  expect(code).toBe(0)
  expect(control.forwards.map(({ localPort }) => localPort)).toEqual([0, 4242, 4242])
  expect(err.match(/has stopped/g)).toHaveLength(1)

  control.onForward = async () => {
    throw new CodedError('node.not_running', { path: '/data' })
  }
  expect((await cli(['forward', 'attic', '80'], { control })).code).toBe(5)
})

it('opens several ports, also in the form of ssh', async () => {
  const asked: unknown[] = []
  const control = new FakeControl()
  control.onForward = async ({ port, localPort }, report) => {
    asked.push([localPort, port])
    await report(ENDED)
  }
  expect((await cli(['forward', '4711', '8080:localhost:80', '6006'], { control })).code).toBe(0)
  expect(asked).toEqual([
    [8080, 80],
    [undefined, 6006],
  ])
})
