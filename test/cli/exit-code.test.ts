import { expect, test } from 'vitest'
import { exitCodeOfTask } from '../../src/cli/exit-code.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { DONE, FakeControl, result } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const nothing: Partial<TaskView> = { exitCode: undefined, signal: undefined }
const failed: Partial<TaskView> = { ...nothing, state: 'failed' }
const timedOut: Partial<TaskView> = { ...failed, reason: 'timed_out' }
const cancelled: Partial<TaskView> = { ...nothing, state: 'cancelled', reason: 'cancelled_by_user' }

/** Every way in which a task can end. */
const ENDS: readonly (readonly [how: string, task: Partial<TaskView>, code: number])[] = [
  ['it succeeded', { state: 'completed', exitCode: 0 }, 0],
  ['it exited with a code of its own', { ...failed, exitCode: 7 }, 7],
  ['a signal ended it', { ...failed, signal: 'SIGKILL' }, 137],
  ['its time was over', { ...timedOut, signal: 'SIGTERM' }, 124],
  ['its time was over, and it exited with 0', { ...timedOut, exitCode: 0 }, 124],
  ['its time was over, and it exited with 3', { ...timedOut, exitCode: 3 }, 124],
  ['its deadline passed before it began', { ...timedOut, node: undefined }, 124],
  ['it was cancelled', { ...cancelled, signal: 'SIGTERM' }, 143],
  ['it was cancelled, and had to be killed', { ...cancelled, signal: 'SIGKILL' }, 137],
  ['it was cancelled, and exited with 0', { ...cancelled, exitCode: 0 }, 143],
  ['it was cancelled, and exited with 3', { ...cancelled, exitCode: 3 }, 3],
  ['it was cancelled before it began', { ...cancelled, node: undefined }, 1],
  ['its lease was revoked', { ...failed, reason: 'lease_expired' }, 1],
  ['its worker was lost', { ...failed, reason: 'worker_lost' }, 1],
  ['its worker refused it', { ...failed, reason: 'offer_refused' }, 1],
  ['no node could run it', { ...failed, reason: 'no_eligible_node', node: undefined }, 1],
  ['it could not be started, says version 0.1', { ...failed, reason: 'cannot_start' }, 1],
  ['there is no such program', { ...failed, reason: 'cannot_start', errorCode: 'exec.not_found' }, 127],
  ['it is no program', { ...failed, reason: 'cannot_start', errorCode: 'exec.spawn_failed' }, 126],
  ['a newer worker knows why', { ...failed, reason: 'cannot_start', errorCode: 'exec.newer' }, 1],
]

test.each(ENDS)('%s: run and wait end with the same code, with --json too', async (_, fields, code) => {
  const task = { ...DONE, ...fields }
  const control = new FakeControl()
  control.onRun = async (_request, report) => report(result(fields))
  control.onWait = async () => task
  expect(exitCodeOfTask(task)).toBe(code)
  for (const argv of [
    ['run', 'x'],
    ['run', '--json', 'x'],
    ['wait', '81'],
    ['wait', '--json', '81'],
  ])
    expect((await cli(argv, { control })).code, argv.join(' ')).toBe(code)
})

test('results that wait at a keeper give exit code 5, although no download has failed', () => {
  const home = { state: 'waiting', files: 1, bytes: 1, names: ['model'], beside: [], stayed: [] } as const
  const folder = { path: '/project', isCopy: true, home }
  expect(
    exitCodeOfTask({ state: 'completed', reason: undefined, exitCode: 0, signal: undefined, folder }),
  ).toBe(5)
})
