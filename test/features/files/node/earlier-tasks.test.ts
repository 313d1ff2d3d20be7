import { expect, it } from 'vitest'
import { warnAboutOpenTasks } from '../../../../src/features/files/node/earlier-tasks.ts'

it.each([
  ['all its checkpoints are still on its worker', undefined, 1],
  ['its checkpoints came home, and the user has deleted them', { home: { files: 1 } }, 0],
])('a task that finds no checkpoints, after a cancelled one: %s', (_, checkpoint, warnings) => {
  const folder = { home: { state: 'kept', files: 2 }, checkpoint }
  const open = [{ taskId: '7', path: '/a', cancelled: { checkpoint: 'ckpt', folder } }]
  const request = { folder: { path: '/a', checkpoint: 'ckpt' } }
  expect(warnAboutOpenTasks(request as never, open as never, false)).toHaveLength(warnings)
})

it.each([
  [[{ path: 'ckpt/n', because: 'recent' }], 1],
  [[], 0],
])('a task that resumes from the only file of a cancelled one, which has left %j', (stays, warnings) => {
  const folder = { home: { state: 'kept', files: 1 }, checkpoint: { home: { files: 1 } }, stays }
  const open = [{ taskId: '7', path: '/a', cancelled: { checkpoint: 'ckpt', folder } }]
  const request = { folder: { path: '/a', checkpoint: 'ckpt' } }
  expect(warnAboutOpenTasks(request as never, open as never, true)).toHaveLength(warnings)
})
