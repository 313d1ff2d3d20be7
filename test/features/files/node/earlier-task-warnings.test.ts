import { expect, it } from 'vitest'
import { warnAboutOpenTasks } from '../../../../src/features/files/node/earlier-task-warnings.ts'

it.each([
  ['all its checkpoints are still on its worker', undefined, 1],
  ['its checkpoints came home, and the user has deleted them', { home: { files: 1 } }, 0],
])('a task that finds no checkpoints, after a cancelled one: %s', (_, checkpoint, warnings) => {
  const folder = { home: { state: 'kept', files: 2 }, checkpoint }
  const open = [
    { taskId: '7', state: 'cancelled', checkpoint: 'ckpt', folder },
    { taskId: '8', path: '/a' },
  ]
  const request = { folder: { path: '/a', checkpoint: 'ckpt' } }
  expect(warnAboutOpenTasks(request as never, open as never, false)).toHaveLength(warnings)
})

it('only the first task after a cancel is warned of the other files that it has left', () => {
  const cancelled = {
    taskId: '7',
    createdUnixMs: 2,
    state: 'cancelled',
    folder: { home: { state: 'kept', files: 1 } },
  }
  const warn = (...open: object[]) =>
    warnAboutOpenTasks({ folder: { path: '/a' } } as never, open as never, false).map(({ text }) => text)
  expect(warn(cancelled, { taskId: '8', createdUnixMs: 1, path: '/a' })).toEqual([
    expect.stringContaining('`populi files 7 --get`'),
  ])
  expect(warn(cancelled, { taskId: '6', createdUnixMs: 3, path: '/a' })).toEqual([])
})

it.each([
  [[{ path: 'ckpt/n', because: 'recent' }], 1],
  [[], 0],
])('a task that resumes from the only file of a cancelled one, which has left %j', (stays, warnings) => {
  const folder = { home: { state: 'kept', files: 1 }, checkpoint: { home: { files: 1 } }, stays }
  const open = [{ taskId: '7', state: 'cancelled', checkpoint: 'ckpt', folder }]
  const request = { folder: { path: '/a', checkpoint: 'ckpt' } }
  expect(warnAboutOpenTasks(request as never, open as never, true)).toHaveLength(warnings)
})
