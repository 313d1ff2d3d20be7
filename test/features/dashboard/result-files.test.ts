import { mkdir, mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { LIMITS, taskId, unixMs } from '../../../src/base/index.ts'
import { readResultPiece } from '../../../src/features/dashboard/node/result-files.ts'
import type { TaskView } from '../../../src/node/control/index.ts'
import { DONE } from '../../node/control/fake-control.ts'

test('only a listed, regular and unreplaced file inside the own folder is read', async () => {
  const root = await mkdtemp(join(tmpdir(), 'populi-results-'))
  onTestFinished(() => rm(root, { recursive: true }))
  const path = join(root, 'project')
  await mkdir(join(path, 'folder'), { recursive: true })
  const piece = LIMITS.pageDownloadPieceBytesMax
  await writeFile(join(path, 'model'), `${'x'.repeat(piece)}end`)
  for (const name of ['../outside', 'unlisted']) await writeFile(join(path, name), 'private')
  await symlink('../outside', join(path, 'link'))
  await symlink('..', join(path, 'up'))
  const wrong = ['../outside', 'link', 'up/outside', 'folder']
  const home = {
    state: 'home',
    files: 5,
    bytes: 9,
    names: ['model', ...wrong],
    beside: [],
    stayed: [],
  } as const
  const task: TaskView = { ...DONE, folder: { path, home } }
  const read = async (name: string, tasks = [task], more = {}) =>
    readResultPiece(
      { tasks, dataDir: root, findMaker: async () => undefined },
      {
        taskId: task.taskId,
        name,
        from: 0,
        modifiedUnixMs: (await stat(join(path, name))).mtimeMs,
        ...more,
      },
    )

  expect((await read('model')).next).toBe(piece)
  expect(await read('model', [task], { from: piece })).toEqual({ base64: btoa('end'), next: undefined })
  for (const name of [...wrong, 'unlisted']) await expect(read(name)).rejects.toThrow('no such result')
  await expect(read('model', [{ ...task, folder: { path, home, isCopy: true } }])).rejects.toThrow(
    'no such result',
  )
  await expect(read('model', [task], { modifiedUnixMs: 1 })).rejects.toThrow('changed')
  const later = { ...task, taskId: taskId('99'), folder: { path, home: { ...home, atUnixMs: unixMs(5) } } }
  await expect(read('model', [task, later])).rejects.toThrow('task 99 has replaced it')
})
