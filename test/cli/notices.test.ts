import { expect, it, onTestFinished, vi } from 'vitest'
import { listTaskNotices } from '../../src/cli/render/task.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { write } from '../features/files/process/support.ts'
import { DETAIL, DONE, FakeControl, output, result } from '../node/control/fake-control.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { calling, cli } from './support.ts'

const HOME = { state: 'home', files: 1, bytes: 5, names: ['a'], beside: [], stayed: [] }
const SAVED = '/home/anna/.local/share/populi/files/displaced/81'
const ended = (home: object, folder: object = {}, more: object = {}) =>
  ({
    ...DONE,
    ...more,
    folder: { path: '/home/anna/dir', home: { ...HOME, ...home }, ...folder },
  }) as TaskView
const beside = (fields: object = {}) => ({ beside: [{ path: 'a', as: 'a.from-attic-1', ...fields }] })
const stays = (because: string) => ({ stays: [{ path: 'b', because }] })

it('results that have all got their names need no notice', () => {
  expect(listTaskNotices(ended({}))).toEqual([])
})

it.each([
  [
    'files.damaged',
    ended(beside({ because: 'damaged' })),
    'no file here: a.from-attic-1; `populi cp 81:PATH',
  ],
  [
    'files.conflict',
    ended(beside()),
    'a was changed here as well, so the result was saved as a.from-attic-1',
  ],
  ['files.conflict', ended(beside({ because: 'unseen' })), 'a exists here and the command has not seen it'],
  ['files.collision', ended(beside({ isCollision: true })), 'have written a in copies of their own'],
  ['files.waiting', ended({ state: 'kept' }), 'attic keeps 1 file (5 bytes)'],
  [
    'files.download_failed',
    ended({ state: 'waiting', error: { message: 'the disk is full' } }),
    'attic: the disk is full',
  ],
  ['files.refused', ended({ refused: ['.git/HEAD'] }), ': .git/HEAD'],
  [
    'inputs.unlisted_results',
    ended(beside({ path: '/out.json', as: 'outside.from-task-81/out.json', because: 'unlisted' })),
    'written /out.json, beyond the paths that travel with it, so those results are in outside.from-task-81;',
  ],
  ['files.displaced', ended({ displaced: [`${SAVED}/.populi-outside/out/a`] }), 'for 30 days: /out/a'],
  ['files.displaced', ended({ displaced: ['/out/a.from-before-81'] }), 'are now /out/a.from-before-81'],
  ['files.not_downloaded', ended({}, stays('too_deep')), 'b stays on attic: its folders'],
  ['dataset.files_left', ended({}, stays('dataset_added')), '`populi cp 81:'],
  [
    'dataset.files_replaced',
    ended({ ofDatasets: ['/d/files/displaced/81/data/a'] }),
    'data/a; `populi files 81 --restore`',
  ],
  ['files.commits', ended({}, { commits: 'refs' }), "`git fetch commits-81.bundle 'refs/*:refs/*'`"],
  ['files.folder_replaced', ended({ isFolderReplaced: true }), 'in the new one'],
  ['files.deduplicated', ended({ deduplicated: ['rows'] }), 'only once in rows'],
  ['files.recreated', ended({ recreated: ['a'] }), 'they are back: a'],
  ['files.displaced', ended({ setAside: ['old/a'] }), 'are now old/a'],
  ['files.displaced', ended({ displaced: ['a.from-before-81'] }), 'are now a.from-before-81'],
  ['files.displaced', ended({ displaced: [`${SAVED}/out/a`] }), 'brings them back, for 30 days: out/a'],
  [
    'files.collision',
    ended({ collided: [`${SAVED}/a.from-attic-80.pt`] }),
    'written a.pt in copies of their own, so the last one counts',
  ],
  ['files.displaced', ended({ outdated: ['a.from-before-81'] }), 'deleted results of earlier ones'],
  ['files.refused', ended({ unlinked: ['latest'] }), 'on another): latest'],
  ['files.other_folder', ended({}, stays('names_copy')), 'b names the copy of this folder on attic'],
  ['files.not_deleted', ended({ leftOver: ['out/3'] }), 'did not get: out/3, but it can delete them only'],
  ['files.stale', ended({ stale: ['a'] }), 'old version of a open'],
  ['files.deleted', ended({ removed: ['b'] }), 'has deleted b; `populi files 81 --to FOLDER`'],
  ['files.not_deleted', ended({ stayed: ['b'] }), 'deleted b, but without `--delete`'],
  ['files.merged', ended({ merged: ['rows'] }), 'merged in rows'],
  ['files.checkpoints_unused', ended({}, stays('unproven')), 'no earlier ones were fetched: b'],
  ['files.cache_kept', ended({}, stays('machine')), 'attic keeps b for the next command'],
  ['files.attributes_lost', ended({}, stays('leads_out')), 'are not downloaded: b'],
  ['task.advice', ended({}, {}, { advice: 'gpu_hidden' }), '--gpus'],
  ['task.left_running', ended({}, {}, { left: [{ pid: 7, command: 'serve' }] }), 'serve (pid 7)'],
])('%s', (code, task, text) => {
  expect(listTaskNotices(task)).toMatchObject([{ code, text: expect.stringContaining(text) }])
})

it('a command prints three notices, the gravest first, and then the command for the rest', async () => {
  const control = new FakeControl()
  const task = ended({ merged: ['m'], recreated: ['r'], stale: ['s'], displaced: ['d'], refused: ['.git/x'] })
  control.wait = async () => task
  control.detail = { ...DETAIL, ...task }
  const linesOf = async (...words: string[]) => (await cli(words, { control })).err.trimEnd().split('\n')
  const lines = await linesOf('wait', '81')
  expect(lines).toHaveLength(4)
  expect([lines[0], lines[3]]).toEqual([
    expect.stringContaining('.git/x'),
    'populi: for the other notices, see `populi files 81`',
  ])
  expect(await linesOf('wait', '--verbose', '81')).toHaveLength(5)
  expect(await linesOf('files', '81')).toHaveLength(5)
})

it.each([
  ["KeyError: 'HF_TOKEN'", 1, '`--env HF_TOKEN` passes it'],
  ["No such file or directory: 'data/train.csv'", 1, 'data was not uploaded; `--with data` uploads it'],
  ['fatal: not a git repository', 128, '`--with .git` uploads it'],
  ['ZeroDivisionError', 1, undefined],
  ["HF_TOKEN is not set, and 'data/train.csv' is missing", 0, undefined],
])('N1: after "%s" and the exit code %i, the hint is %s', async (error, exitCode, hint) => {
  const [control, root] = [new FakeControl(), await temporaryFolder()]
  write(root, { 'project/data/train.csv': '' })
  control.onRun = async (_, report) => {
    const leftOut = [
      { path: '.git', because: 'machine' },
      { path: 'data', because: 'ignored' },
    ] as const
    await report({ type: 'folder', files: 1, bytes: 1, leftOut })
    await report(output('stderr', `${error}\n`))
    await report(result({ exitCode, state: exitCode === 0 ? 'completed' : 'failed' }))
  }
  const { err } = await cli(['run', '--files', '--', 'train'], {
    control,
    cwd: `${root}/project`,
    env: { HF_TOKEN: 'x' },
  })
  expect(err.split('\n').slice(1, -1)).toEqual(hint ? [expect.stringContaining(hint)] : [])
})

it('a named path inside a longer text is not replaced, and the notice has the variable for it', async () => {
  const { err } = await cli(['submit', '--path', 'photos', '--', 'sh', '-c', 'ls @photos'])
  expect(err).toMatch(/@photos in the command is not replaced.*"\$POPULI_PATH_PHOTOS"/)
})

it('`submit` says that a task in --after has failed already', async () => {
  const control = new FakeControl()
  control.detail = { ...DETAIL, state: 'failed' }
  expect((await cli(['submit', '--after', '81', 'x'], { control })).err).toContain(
    'has failed, so this one is cancelled',
  )
})

it('--verbose says what happens to the volumes of a server', async () => {
  const words = ['--on', 'attic', '--restart', 'always', '--image', 'postgres']
  expect((await cli(['submit', '--verbose', ...words])).err).toContain('volumes last through restarts')
  expect((await cli(['submit', ...words])).err).not.toContain('volumes')
})

it('`wait` says that a GPU is unused while the task runs, and not again at its end', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const control = new FakeControl()
  const end = Promise.withResolvers<TaskView>()
  control.detail = { ...DETAIL, state: 'running', endedUnixMs: undefined, advice: 'gpu_unused' }
  control.onWait = () => end.promise
  const waiting = calling(['wait', '81'], { control })
  await vi.waitFor(() => {
    vi.advanceTimersToNextTimer()
    expect(waiting.err()).toContain('without using it')
  })
  end.resolve({ ...DONE, advice: 'gpu_unused' })
  expect((await waiting.ended).err.match(/without using it/g)).toHaveLength(1)
})
