import { expect, test, vi } from 'vitest'
import { taskId, unixMs } from '../../src/base/index.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { ATTIC, DESK, DONE, FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const KINDS: readonly Partial<TaskView>[] = [
  { state: 'running' },
  { typedOn: DESK, submitter: ATTIC, priority: 5, queuedFor: DESK },
  { array: { size: 2, completed: 0, failed: 0, unfinished: 2, running: 1 }, priority: 9 },
  { typedOn: ATTIC },
  { submitter: ATTIC },
  { schedule: 'photos' },
  { model: 'qwen' },
  { kind: 'shell', terminal: true },
  { kind: 'server', restartsAlways: true },
  { state: 'failed', name: 'typo', attached: false },
]

function createControl(): FakeControl {
  const control = new FakeControl()
  const tasks = KINDS.map(
    (kind, at): TaskView => ({
      ...DONE,
      taskId: taskId(`${at + 1}`),
      createdUnixMs: unixMs(at),
      state: 'queued',
      endedUnixMs: undefined,
      ...kind,
    }),
  )
  control.searchTasks = async ({ states }) => ({
    tasks: tasks.filter(({ state }) => states?.includes(state)).reverse(),
    next: undefined,
    unasked: [],
  })
  return control
}

test.each([
  ['cancel --all --yes', 'cancel', '213', 0],
  ['cancel --state queued --yes', 'cancel', '2', 0],
  ['cancel --from attic --yes', 'cancel', '54', 0],
  ['cancel --all', 'cancel', '', 2],
  ['cancel --yes', 'cancel', '', 2],
  ['cancel --all --yes ', 'cancel', '', 2],
  ['wait --state failed', 'wait', '10', 0],
  ['queue --on desk --hold', 'steer', '2', 0],
  ['wait --all', 'wait', '123', 0],
  ['queue --all --release', 'steer', '32', 0],
  ['queue --hold', 'steer', '', 2],
] as const)('`%s` calls %s for the tasks "%s"', async (line, call, ids, exitCode) => {
  const control = createControl()
  const spy = vi.spyOn(control, call).mockResolvedValue({ ...DONE, state: 'completed', exitCode: 0 })
  const { code } = await cli(line.split(' '), { control })
  expect([spy.mock.calls.map(([id]) => id).join(''), code]).toEqual([ids, exitCode])
})

test.each([
  ['y', 3],
  ['', 0],
])('on a terminal, `cancel --all` asks, and the answer "%s" cancels %i tasks', async (answer, count) => {
  const control = createControl()
  const spy = vi.spyOn(control, 'cancel').mockResolvedValue(DONE)
  const { err } = await cli(['cancel', '--all'], {
    control,
    columns: 80,
    isStdinTerminal: true,
    stdin: [`${answer}\n`],
  })
  expect(err).toContain('Cancel 3 tasks?')
  expect(spy).toHaveBeenCalledTimes(count)
})

test('`wait --all` names a task that has failed before it began', async () => {
  const control = createControl()
  vi.spyOn(control, 'wait').mockResolvedValue(DONE)
  expect((await cli(['wait', '--all'], { control })).err).toContain('already failed: typo')
})

test('a selection that is empty while a keeper cannot be asked is no success', async () => {
  const control = createControl()
  control.searchTasks = async () => ({
    tasks: [],
    next: undefined,
    unasked: [{ node: ATTIC, why: 'it is off' }],
  })
  expect((await cli(['wait', '--from', 'attic'], { control })).code).toBe(5)
})
