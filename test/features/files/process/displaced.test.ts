/** What results displace leaves the tree (promise P11), and content decides where stamps mislead. */
import {
  chmodSync,
  cpSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { LIMITS, MiB } from '../../../../src/base/index.ts'
import {
  decodeManifest,
  encodeManifest,
  haveSameStamps,
  SQLITE_HEADER,
} from '../../../../src/features/files/core/index.ts'
import { DiskFileMover } from '../../../../src/features/files/process/placing/file-mover.ts'
import {
  DisplacedFiles,
  warnAboutExpiringFiles,
} from '../../../../src/features/files/process/store/displaced-files.ts'
import { ResultLog } from '../../../../src/features/files/process/store/result-log.ts'
import { fileEntry, walk } from '../../../../src/features/files/process/walk.ts'
import { Household } from './household.ts'
import { write } from './support.ts'

const textsOf = (folder: string) =>
  Object.fromEntries(
    walk(folder).flatMap(({ kind, path }) =>
      kind === 'file' && path !== '.gitignore' ? [[path, readFileSync(join(folder, path), 'utf8')]] : [],
    ),
  )
const restore = (mesh: Household, task: number) =>
  mesh.call('desk', 'restoreDisplaced', { folder: mesh.folder, tasks: [[task, task]], to: mesh.folder })
const rewrite = (files: Record<string, string>) => (copy: string) => {
  rmSync(join(copy, 'out'), { recursive: true, force: true })
  write(copy, files)
}

test('F1: a restore brings the trial back, keeps the result, and can be repeated', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'out\n', 'out/0': 'trial' })
  await mesh.run('attic', rewrite({ 'out/0': 'real' }))
  expect(textsOf(mesh.folder)).toEqual({ 'out/0': 'real' })

  const { displaced } = await restore(mesh, 1)

  expect([textsOf(mesh.folder), readFileSync(`${displaced}`, 'utf8')]).toEqual([{ 'out/0': 'trial' }, 'real'])
  expect(await restore(mesh, 1)).toMatchObject({ files: 1, displaced: [], beside: [] })
})

test('an ignored result is still uploaded after a touch or a copy, with its new time, and not after an edit', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'out\n' })
  await mesh.run('attic', (copy) => write(copy, { 'out/a': 'a', 'out/b': 'b', 'out/c': 'c' }))
  rmSync(join(mesh.folder, 'out/b'))
  write(mesh.folder, { 'out/b': 'b', 'out/c': 'x' })
  for (const seconds of [1_000_000, 2_000_000]) {
    for (const name of 'abc') utimesSync(join(mesh.folder, 'out', name), seconds, seconds)
    await mesh.run('nas', (copy) => {
      expect(textsOf(copy)).toEqual({ 'out/a': 'a', 'out/b': 'b' })
      expect(statSync(join(copy, 'out/a')).mtimeMs).toBeGreaterThanOrEqual(seconds * 1000)
    })
  }
})

test('a restored result is uploaded although git ignores it, and a restored trial is not', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'out\n', 'out/mine': 'trial' })
  await mesh.run('attic', rewrite({ 'out/best': 'first' }))
  await mesh.run('attic', rewrite({ 'out/new': 'second', 'out/mine': 'second' }))
  await restore(mesh, 2)
  await mesh.run('nas', (copy) => expect(textsOf(copy)).toEqual({ 'out/best': 'first', 'out/new': 'second' }))
})

test('a restore into another folder replaces nothing there', async () => {
  const mesh = new Household()
  write(mesh.root, { 'project/.gitignore': 'a\n', 'project/a': 'trial', 'other/a': 'mine' })
  await mesh.run('attic', (copy) => write(copy, { a: 'trained' }))
  const to = join(mesh.root, 'other')
  await mesh.call('desk', 'restoreDisplaced', { folder: mesh.folder, tasks: [[1, 1]], to })
  expect(textsOf(to)).toEqual({ a: 'mine', 'a.from-before-1': 'trial' })
})

test('the rest of a trial stays, and is named', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'out\n', 'out/a=0/0': 'trial', 'out/a=1/0': 'trial' })
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { 'out/a=0/0': 'real' })
  await mesh.end(begun)
  expect((await mesh.fetch(begun)).leftOver).toEqual(['out/a=1/0'])
  expect(textsOf(mesh.folder)).toEqual({ 'out/a=0/0': 'real', 'out/a=1/0': 'trial' })
})

const PLANNED = { alsoIfThere: ['out'], found: ['out'] }
const TRIAL = { '.gitignore': 'out\n', 'out/a=0/0': 'trial', 'out/a=1/0': 'trial' }

test('a command that has got a trial through the plan replaces all of it, also for the next task', async () => {
  const mesh = new Household()
  write(mesh.folder, TRIAL)
  const begun = await mesh.begin('attic', await mesh.submit(PLANNED))
  const next = await mesh.submit({ ...PLANNED, after: [[1, 1]] })
  rewrite({ 'out/a=0/0': 'real' })(begun.folder)
  await mesh.end(begun)

  expect(await mesh.fetch(begun)).toMatchObject({
    displaced: [expect.stringContaining('out/a=1/0')],
    stayed: [],
  })
  expect(textsOf(mesh.folder)).toEqual({ 'out/a=0/0': 'real' })
  expect(textsOf((await mesh.begin('nas', next)).folder)).toEqual({ 'out/a=0/0': 'real' })
  await restore(mesh, 1)
  expect(textsOf(mesh.folder)).toEqual({ 'out/a=0/0': 'real', 'out/a=1/0': 'trial' })
})

test.each([
  ['the plan', PLANNED, {}],
  ['--with', { also: ['out'] }, { 'out/a=1/0': 'trial' }],
  ['the command', { named: ['out'] }, { 'out/a=1/0': 'trial' }],
])('a retry deletes from a trial like its task, whose folder %s has named', async (_, options, rest) => {
  const mesh = new Household()
  write(mesh.folder, TRIAL)
  await mesh.run('attic', () => undefined, { ...options, submission: { request: '{}', members: 0 } })
  await mesh.run('attic', rewrite({ 'out/a=0/0': 'real' }), { alsoIfThere: ['out'], retryOf: '1' })
  expect(textsOf(mesh.folder)).toEqual({ 'out/a=0/0': 'real', ...rest })
})

test('a file behind a link of the plan stays, and so does one beside an ignored folder', async () => {
  const mesh = new Household()
  write(mesh.root, {
    'project/.gitignore': 'out\nin/a\n',
    'project/in/a/0': '0',
    'project/in/ab': 'mine',
    'disk/0': '0',
  })
  symlinkSync('../disk', join(mesh.folder, 'out'))
  const command = (copy: string) => {
    for (const path of ['out/0', 'in/a/0', 'in/ab']) rmSync(join(copy, path))
    write(copy, { 'out/1': '1', 'in/1': '1' })
  }
  const { home } = await mesh.run('attic', command, { alsoIfThere: ['in/a', 'out'], found: ['in/a', 'out'] })
  expect(home.stayed.toSorted()).toEqual(['in/ab', 'out/0'])
})

test('in a folder that the command names, a file that git would commit stays', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': '*.bin\n', 'out/0.bin': 'trial', 'out/README': 'mine' })
  await mesh.run('attic', rewrite({ 'out/1.bin': 'real' }), { named: ['out'], found: [] })
  expect(textsOf(mesh.folder)).toEqual({ 'out/1.bin': 'real', 'out/README': 'mine' })
})

test("each run writes through the user's link to a folder", async () => {
  const mesh = new Household()
  write(mesh.root, { 'project/.gitignore': '', 'disk/0': '0' })
  symlinkSync('../disk', join(mesh.folder, 'out'))
  for (const step of ['1', '2']) await mesh.run('attic', (copy) => write(copy, { [`out/${step}`]: step }))
  expect(textsOf(join(mesh.root, 'disk'))).toEqual({ 0: '0', 1: '1', 2: '2' })
})

test('a rewrite spares a write-protected folder', async () => {
  const mesh = new Household()
  await mesh.run('attic', (copy) => write(copy, { 'out/best/model': 'best' }))
  chmodSync(join(mesh.folder, 'out/best'), 0o555)
  await mesh.run('attic', rewrite({ 'out/new': 'new' }))
  chmodSync(join(mesh.folder, 'out/best'), 0o755)
  expect(textsOf(mesh.folder)).toEqual({ 'out/best/model': 'best', 'out/new': 'new' })
})

test.each([
  [DiskFileMover, 'move'],
  [DiskFileMover, 'exchange'],
  [DisplacedFiles, 'save'],
] as const)('a crash at step %$ of a displacement loses neither version', async (owner, step) => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'a\n', a: 'trial' })
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { a: 'trained' })
  await mesh.end(begun)
  using _ = vi
    .spyOn(owner.prototype as unknown as Record<string, () => void>, step)
    .mockImplementationOnce(() => {
      throw new Error('killed')
    })
  await expect(mesh.fetch(begun)).rejects.toThrow('killed')
  mesh.restart('desk')

  const { displaced } = await mesh.fetch(begun)

  expect([textsOf(mesh.folder), readFileSync(`${displaced}`, 'utf8')]).toEqual([{ a: 'trained' }, 'trial'])
})

test('a file that cannot be saved outside stays beside its result', async () => {
  const mesh = new Household()
  write(mesh.root, { 'project/.gitignore': 'a\n', 'project/a': 'trial', 'desk/displaced': 'no folder' })
  await mesh.run('attic', (copy) => write(copy, { a: 'trained' }))
  expect(textsOf(mesh.folder)).toEqual({ a: 'trained', 'a.from-before-1': 'trial' })
})

test.each([false, true])(
  "F2: a rewrite drops old parts here and for a waiting task, but not the user's; --keep-beside: %s",
  async (keepsBeside) => {
    const mesh = new Household()
    write(mesh.folder, { 'out/notes': 'mine' })
    await mesh.run('attic', (copy) =>
      write(copy, { 'out/a=1/0': 'old', 'out/a=2/0': 'old', 'other/0': 'old' }),
    )
    const begun = await mesh.begin('attic', await mesh.submit())
    const waiting = await mesh.submit()
    rmSync(join(begun.folder, 'other/0'))
    rewrite({ 'out/a=1/0': 'new' })(begun.folder)
    await mesh.end(begun)

    await mesh.fetch(begun, { keepsBeside })

    const expected = {
      'out/a=1/0': 'new',
      'out/notes': 'mine',
      'other/0': 'old',
      ...(keepsBeside && { 'out/a=2/0': 'old' }),
    }
    for (const folder of [mesh.folder, (await mesh.begin('nas', waiting)).folder])
      expect([textsOf(folder), existsSync(join(folder, 'out/a=2'))]).toEqual([expected, keepsBeside])
  },
)

test.each(['in order', 'the other way round', 'the other way round, at the second try'])(
  'of two commands the last has the name, downloaded %s',
  async (order) => {
    const mesh = new Household()
    const both = [
      await mesh.begin('attic', await mesh.submit()),
      await mesh.begin('nas', await mesh.submit()),
    ]
    for (const begun of both) {
      const later = Date.now() + 1
      do writeFileSync(join(begun.folder, 'model'), begun.worker.slice(0, 3))
      while (statSync(join(begun.folder, 'model')).ctimeMs < later)
      await mesh.end(begun)
    }
    for (const begun of order === 'in order' ? both : both.toReversed()) {
      if (order.endsWith('try') && begun.worker === 'attic') {
        const add = vi.spyOn(ResultLog.prototype, 'add').mockImplementationOnce(() => {
          throw new Error('the disk is full')
        })
        await expect(mesh.fetch(begun).finally(() => add.mockRestore())).rejects.toThrow()
      }
      await mesh.fetch(begun)
    }
    expect(textsOf(mesh.folder)).toEqual({ model: 'nas' })
    expect(textsOf((await mesh.begin('attic', await mesh.submit())).folder)).toEqual({ model: 'nas' })

    await restore(mesh, order === 'in order' ? 2 : 1)

    expect(textsOf(mesh.folder)).toEqual({ model: 'nas', 'model.from-attic-1': 'att' })
  },
)

const FIRST = { kind: 'partial', earlierAttempt: 1, attempts: { first: 1, last: 1 } } as const
const SECOND = { attempts: { first: 2, last: 2 } }

test.each<[string, object, object]>([
  ['the next attempt', { ...FIRST, isInterrupted: true }, SECOND],
  ['the next attempt, also if the first is not marked as interrupted', FIRST, SECOND],
  [
    'the next attempt, with --keep-beside',
    { ...FIRST, isInterrupted: true },
    { ...SECOND, keepsBeside: true },
  ],
  ['another task', { isInterrupted: true }, {}],
])('an interrupted attempt that is collected last leaves the name to %s', async (_, ofFirst, ofSecond) => {
  for (const isFetchedFirst of [false, true]) {
    const mesh = new Household()
    write(mesh.folder, { state: 'submitted' })
    const first = await mesh.begin('attic', await mesh.submit())
    const second = await mesh.begin(
      'nas',
      'attempts' in ofSecond ? { task: first.task } : await mesh.submit(),
    )
    write(first.folder, { state: 'completed, or so it seems' })
    write(second.folder, { state: 'completed' })
    await mesh.end(second)
    const collectedMs = Date.now() + 1
    do chmodSync(join(first.folder, 'state'), 0o644)
    while (statSync(join(first.folder, 'state')).ctimeMs < collectedMs)
    await mesh.end(first)
    const fetchFirst = () => mesh.fetch(first, { ...ofFirst, execution: 'first', keepsSnapshot: true })

    if (isFetchedFirst) await fetchFirst()
    await mesh.fetch(second, { ...ofSecond, keepsSnapshot: true })
    if (isFetchedFirst) await restore(mesh, Number(second.task))
    else await fetchFirst()

    const { state, ...others } = textsOf(mesh.folder)
    expect([state, Object.values(others)]).toEqual(['completed', ['completed, or so it seems']])
  }
})

test('an edit that a later command has gone on from is not displaced by an earlier one', async () => {
  const mesh = new Household()
  write(mesh.folder, { code: 'old' })
  const slow = await mesh.begin('attic', await mesh.submit())
  write(mesh.folder, { code: 'edited' })
  await mesh.run('nas', (copy) => write(copy, { code: 'EDITED' }))
  write(slow.folder, { code: 'OLD' })
  await mesh.end(slow)
  await mesh.fetch(slow)
  expect(textsOf(mesh.folder)).toEqual({ code: 'EDITED', 'code.from-attic-1': 'OLD' })
})

test('displaced files expire after 30 days of the node and a week of warnings, except a database', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'a\ndb\n', a: 'trial', db: `${SQLITE_HEADER}mine` })
  await mesh.run('attic', (copy) => write(copy, { a: 'new', db: `${SQLITE_HEADER}new` }))
  const saved = join(mesh.root, 'desk/displaced')
  const listAfter = async (ms: number) => {
    const clockSpans = [{ fromUnixMs: Date.now() - 1000, toUnixMs: Date.now() + ms }]
    await mesh.call('desk', 'cleanUp', {
      executions: [],
      folderIds: [],
      tasks: [],
      copiesMin: 0,
      clockSpans,
    })
    return Object.keys(textsOf(saved))
  }
  const warnAfter = (ms: number) =>
    warnAboutExpiringFiles(saved, [{ fromUnixMs: Date.now() - 1000, toUnixMs: Date.now() + ms }])
  const warnsMs = LIMITS.displacedKeptMs - LIMITS.resultsExpiryWarningMs
  expect(warnAfter(warnsMs - 60_000)).toEqual([])
  expect(warnAfter(warnsMs + 60_000)).toEqual([
    expect.stringContaining(': 1/a; `populi files 1 --restore --to '),
  ])
  expect(await listAfter(LIMITS.displacedKeptMs - 60_000)).toEqual(['1/a', '1/db'])
  expect(await listAfter(LIMITS.displacedKeptMs + 60_000)).toEqual(['1/db'])
  expect(warnAfter(LIMITS.displacedKeptMs)).toEqual([])
})

/** Gives every file another inode, and a time that is an hour later. */
function remount(folder: string): void {
  renameSync(folder, `${folder}.old`)
  cpSync(`${folder}.old`, folder, { recursive: true })
  for (const entry of walk(`${folder}.old`))
    if (entry.kind === 'file') utimesSync(join(folder, entry.path), 0, entry.mtimeMs / 1000 + 3600)
  rmSync(`${folder}.old`, { recursive: true })
}

test('F13: after a remount, a large file is no conflict, and ignored results are still uploaded', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'out\n', large: Buffer.alloc(LIMITS.mergedTextBytesMax + MiB, 1) })
  await mesh.run('attic', rewrite({ 'out/0': 'first', 'out/1': 'first' }))
  const begun = await mesh.begin('attic', await mesh.submit())
  const waiting = await mesh.submit()
  remount(mesh.folder)
  const later = await mesh.submit()
  write(begun.folder, { large: 'second', 'out/0': 'second' })
  await mesh.end(begun)

  const { beside, displaced } = await mesh.fetch(begun)

  expect([beside, displaced]).toEqual([[], undefined])
  for (const task of [waiting, later])
    expect(textsOf((await mesh.begin('nas', task)).folder)).toEqual({
      large: 'second',
      'out/0': 'second',
      'out/1': 'first',
    })
})

test('F14: an inode of 64 bits fits into a manifest, and still identifies its file', () => {
  const stats = Object.assign(statSync(import.meta.filename), { ino: 0xfedcba9876543000 })
  const [entry] = decodeManifest(encodeManifest([fileEntry(stats, 'a', 0)]))
  expect(entry?.kind === 'file' && haveSameStamps(entry, stats)).toBe(true)
})

test('a version that ended first and arrives last is saved under the id of its task, not of its lease', async () => {
  const mesh = new Household()
  const first = await mesh.begin('attic', await mesh.submit())
  const second = await mesh.begin('attic', await mesh.submit())
  write(first.folder, { model: 'first' })
  await mesh.end(first)
  const endedMs = statSync(join(mesh.root, 'attic/held/1/tree/model')).ctimeMs
  do write(second.folder, { model: 'second' })
  while (statSync(join(second.folder, 'model')).ctimeMs <= endedMs)
  await mesh.end(second)
  await mesh.fetch(second)
  const { collided } = await mesh.fetch(first, { label: 'attic-4711' })
  expect(collided).toEqual([join(mesh.root, 'desk/displaced/1/model.from-attic-1')])
})
