/** Limits and rare ways of results and snapshots. */
import { spawnSync } from 'node:child_process'
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import { readDiskSpace } from '../../../../src/features/files/process/disk.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'
import { Household } from './household.ts'
import { temporaryFolder, write } from './support.ts'

vi.mock('../../../../src/features/files/process/disk.ts', { spy: true })

const read = (folder: string, path: string): string => readFileSync(join(folder, path), 'utf8')

test('R20: results that would nearly fill the disk wait at their worker', async () => {
  const mesh = new Household()
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { model: Buffer.alloc(1_000_000) })
  await mesh.end(begun)
  vi.mocked(readDiskSpace).mockReturnValueOnce({ totalBytes: 100_000_000, freeBytes: 1_060_000 })
  await expect(mesh.fetch(begun)).rejects.toMatchObject({ code: 'files.no_room_here' })
  expect(await mesh.fetch(begun)).toMatchObject({ names: ['model'] })
})

test('R19: an ordinary account deletes a copy with a read-only folder', () => {
  const root = temporaryFolder()
  const isRoot = process.getuid?.() === 0
  if (isRoot) chownSync(root, 65_534, 65_534)
  const script = `const { removeTree } = await import('${new URL('../../../../src/features/files/process/disk.ts', import.meta.url)}')
    const fs = await import('node:fs')
    if (${isRoot}) process.setuid(65534)
    fs.mkdirSync('copy/.cache/m', { recursive: true }); fs.writeFileSync('copy/.cache/m/f', ''); fs.chmodSync('copy/.cache/m', 0o555)
    removeTree('copy')`
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: root,
    encoding: 'utf8',
  })
  expect(readdirSync(root), stderr).toEqual([])
})

test('a file for which the store has no space goes as it is at the upload, and both ends say so', async () => {
  const mesh = new Household()
  write(mesh.folder, { small: 'old', large: Buffer.alloc(1_000_000) })
  vi.mocked(readDiskSpace).mockReturnValue({ totalBytes: 100_000_000, freeBytes: 500_000 })
  const sent = await mesh.submit().finally(() => vi.mocked(readDiskSpace).mockReset())
  write(mesh.folder, { small: 'newer', large: 'newer' })
  mesh.restart('desk')
  // A file system that can clone has the large file in the snapshot too.
  if (sent.unsaved) await expect(mesh.begin('attic', sent)).rejects.toMatchObject({ code: 'files.changed' })
  const { folder, notices } = await mesh.begin('attic', sent)
  expect(read(folder, 'small')).toBe('old')
  expect(notices).toEqual(
    sent.unsaved && ['not in the snapshot of the task, and taken as it is at the upload: large'],
  )
  expect(read(folder, 'large') === 'newer').toBe(sent.unsaved?.files === 1)
})

test('snapshots share what has not changed, and go after their tasks when space is needed', async () => {
  const mesh = new Household()
  write(mesh.folder, { data: Buffer.alloc(1_000_000), script: '1' })
  const content = join(mesh.root, 'desk/content')
  const size = (): number =>
    walk(content).reduce((sum, entry) => sum + (entry.kind === 'file' ? entry.size : 0), 0)
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * LIMITS.folderFreshMs + 60_000 })
  try {
    for (const script of ['2', '3', '4']) {
      await mesh.submit()
      write(mesh.folder, { script })
    }
    expect(size()).toBe(1_000_003)
    const clockSpans = [{ fromUnixMs: 0, toUnixMs: Date.now() + LIMITS.reusedRecordsKeptMs }]
    await mesh.call('desk', 'cleanUp', {
      executions: [],
      folderIds: [],
      tasks: [],
      copiesMin: 1,
      clockSpans,
    })
    expect(size()).toBe(0)
  } finally {
    vi.useRealTimers()
  }
})

test('results that a .populiignore names stay with the machine that made them, and another one says what it lacks', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.populiignore': 'runs' })
  await mesh.run('attic', (copy) => write(copy, { 'runs/model': 'first' }))
  const { sent, begun } = await mesh.run('attic', (copy) => expect(read(copy, 'runs/model')).toBe('first'))
  expect([sent.leftOut, begun.bytes]).toMatchObject([[{ path: 'runs', madeOn: ['attic'] }], 0])
  const other = await mesh.run('nas', (copy) => write(copy, { 'runs/model': 'second' }))
  expect(other.begun.notices).toEqual([
    expect.stringMatching(/lacks 5 bytes of earlier results \(runs\/model/),
  ])
  expect([read(mesh.folder, 'runs/model'), read('/', `${other.home.displaced}`)]).toEqual(['second', 'first'])
})

test.each([
  ['UTF-16', Buffer.from('\ufeff!private\r\n', 'utf16le')],
  ['CR line ends', Buffer.from('a\r!private\r')],
  ['an unknown encoding', Buffer.from('büro\n', 'latin1')],
])(
  'a new .gitignore in %s that would upload more, or stop the next upload, gets another name',
  async (_, bytes) => {
    const mesh = new Household()
    write(mesh.folder, { '.gitignore': 'private', 'sub/private': '', 'sub/open': '' })
    const { home } = await mesh.run('attic', (copy) => writeFileSync(join(copy, 'sub/.gitignore'), bytes))
    expect(home.beside).toMatchObject([{ path: 'sub/.gitignore' }])
    expect(existsSync(join(mesh.folder, 'sub/.gitignore'))).toBe(false)
  },
)

test('a result in a repository is not written, whatever the worker offers', async () => {
  const mesh = new Household()
  const offered = temporaryFolder()
  write(offered, { '.git/hooks/post-commit': 'evil', 'sub/.GIT/config': 'evil', fine: 'fine' })
  const request = { task: '1', execution: '1', folder: mesh.folder, label: 'attic-1', deletes: false }
  const home = await mesh.served('attic', { kind: 'path', path: offered }, (from) =>
    mesh.call('desk', 'downloadResults', { ...request, from }),
  )
  expect(home).toMatchObject({ names: ['fine'], refused: ['.git', 'sub/.GIT'] })
  expect(existsSync(join(mesh.folder, '.git'))).toBe(false)
})

test('a task that waits is told when it gets only one of two results for a file', async () => {
  const mesh = new Household()
  const writers = [
    await mesh.begin('attic', await mesh.submit()),
    await mesh.begin('attic', await mesh.submit()),
  ]
  const reader = await mesh.submit()
  for (const begun of writers) {
    write(begun.folder, { model: `of ${begun.task}` })
    await mesh.end(begun)
    await mesh.fetch(begun)
  }
  const { notices } = await mesh.served(
    'desk',
    { kind: 'sent', task: reader.task },
    async (from) => from as { notices?: unknown },
  )
  expect(notices).toMatchObject([{ code: 'files.input_collision', text: expect.stringMatching(/: model$/) }])
})

test('results stay out of a folder that was made anew after them', async () => {
  const mesh = new Household()
  const out = join(mesh.folder, 'out')
  mkdirSync(out)
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { 'out/model': '' })
  await mesh.end(begun)
  const renew = () => {
    rmSync(out, { recursive: true })
    mkdirSync(out)
    return statSync(out).birthtimeMs
  }
  await expect
    .poll(renew)
    .toBeGreaterThan(
      statSync(join(begun.folder, 'out/model'), { throwIfNoEntry: false })?.ctimeMs ?? Date.now(),
    )
  expect((await mesh.fetch(begun)).beside).toMatchObject([{ path: 'out' }])
  expect(readdirSync(out)).toEqual([])
})

test('N1: an ignored path is new once in each folder, and a repository once on a machine', async () => {
  const mesh = new Household()
  const listNew = async (folder: string) => {
    write(folder, { '.gitignore': 'data\n', 'data/set': '', '.git/HEAD': '' })
    const { leftOut } = await mesh.submit({ folder })
    return leftOut.flatMap(({ path, isNew }) => (isNew ? path : []))
  }
  expect(await listNew(mesh.folder)).toEqual(['.git', 'data'])
  expect(await listNew(mesh.folder)).toEqual([])
  expect(await listNew(temporaryFolder())).toEqual(['data'])
})
