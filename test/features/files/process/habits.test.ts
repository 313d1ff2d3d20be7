/** Ordinary habits whose results must get their names, with the files processes of a submitter and two workers. */
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DiskFileMover } from '../../../../src/features/files/process/placing/file-mover.ts'
import { Household } from './household.ts'
import { write } from './support.ts'

const read = (folder: string, path: string) => readFileSync(join(folder, path), 'utf8')
const list = (folder: string) => readdirSync(folder, { recursive: true }).sort()
const readSaved = (paths: readonly string[] = []) => paths.map((path) => readFileSync(path, 'utf8'))
const onLinux = test.runIf(process.platform === 'linux')

function query(folder: string, sql: string, name = 'db') {
  using database = new DatabaseSync(join(folder, name))
  database.exec('create table if not exists t (n)')
  return database
    .prepare(sql)
    .all()
    .map(({ n }) => n)
}
const addRow = (folder: string, n: string) => query(folder, `insert into t values ('${n}')`)
const rowsOf = (folder: string, name?: string) => query(folder, 'select n from t', name)

test('the real model takes the name of an ignored trial, and the next command finds it', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': '*.pt\n', 'out/ckpt.pt': 'trial' })

  const { home } = await mesh.run('attic', (copy) => write(copy, { 'out/ckpt.pt': 'trained' }))

  expect(home).toMatchObject({ names: ['out/ckpt.pt'], beside: [] })
  expect([list(`${mesh.folder}/out`), readSaved(home.displaced)]).toEqual([['ckpt.pt'], ['trial']])
  await mesh.run('nas', (copy) =>
    expect([list(`${copy}/out`), read(copy, 'out/ckpt.pt')]).toEqual([['ckpt.pt'], 'trained']),
  )
})

test.each(['move', 'exchange', 'name', 'remove'] as const)(
  'with --keep-beside, a crash before a `%s` loses neither the trial nor the model',
  async (step) => {
    const mesh = new Household()
    write(mesh.folder, { '.gitignore': '*.pt\n', 'a.pt': 'trial' })
    const begun = await mesh.begin('attic', await mesh.submit())
    write(begun.folder, { 'a.pt': 'trained' })
    await mesh.end(begun)
    using _ = vi.spyOn(DiskFileMover.prototype, step).mockImplementationOnce(() => {
      throw new Error('killed')
    })
    await expect(mesh.fetch(begun, { keepsBeside: true })).rejects.toThrow('killed')
    mesh.restart('desk')

    expect((await mesh.fetch(begun, { keepsBeside: true })).displaced).toEqual(['a.from-before-1.pt'])

    expect(list(mesh.folder).map((path) => read(mesh.folder, `${path}`))).toEqual([
      '*.pt\n',
      'trial',
      'trained',
    ])
  },
)

test('an ignored database gives up its name, unlike a file that was written after the submission', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'db\n*.pt\n' })
  addRow(mesh.folder, 'mine')
  const { home } = await mesh.run('attic', (copy) => {
    addRow(copy, 'theirs')
    write(copy, { 'a.pt': 'trained' })
    const later = Date.now() + 1
    do writeFileSync(join(mesh.folder, 'a.pt'), 'mine')
    while (statSync(join(mesh.folder, 'a.pt')).ctimeMs < later)
  })
  expect(home.beside.map(({ path, because }) => `${path} ${because}`)).toEqual(['a.pt unseen'])
  expect([rowsOf(mesh.folder), rowsOf('/', home.displaced?.[0])]).toEqual([['theirs'], ['mine']])
})

test.each([
  ['new', '1,2,1,2,1,1'],
  ['submitted', '2,1,2,1,1,1'],
])('two arrays that take turns have one %s database, and each its own code', async (kind, turns) => {
  const mesh = new Household()
  if (kind === 'submitted') addRow(mesh.folder, 'first')
  write(mesh.folder, { 'run.py': 'code\n', weights: 'submitted' })
  for (const _ of [1, 2]) await mesh.submit()
  const rows = kind === 'submitted' ? ['first'] : []
  for (const [at, partOf] of turns.split(',').entries()) {
    const member = await mesh.begin(at % 3 ? 'attic' : 'nas', { task: `${100 + at}`, partOf })
    if (partOf === '1')
      expect([read(member.folder, 'run.py'), read(member.folder, 'weights')]).toEqual(['code\n', 'submitted'])
    else write(member.folder, { 'run.py': `${read(member.folder, 'run.py')}more\n`, weights: `of ${at}` })
    addRow(member.folder, member.task)
    rows.push(member.task)
    await mesh.end(member)
    expect((await mesh.fetch(member)).beside).toEqual([])
  }
  expect(rowsOf(mesh.folder)).toEqual(rows)
})

test('a waiting task gets no journal without its database', async () => {
  const mesh = new Household()
  write(mesh.folder, { db: 'old' })
  const waiting = await mesh.submit()
  write(mesh.folder, { db: 'other' })
  await mesh.run('attic', (copy) => write(copy, { 'db-wal': 'rows' }))
  expect(list((await mesh.begin('nas', waiting)).folder)).toEqual(['db'])
})

test('a receipt has all conflicts, and only its summary is cut', async () => {
  const mesh = new Household()
  const files = (text: string) => Object.fromEntries(Array.from({ length: 120 }, (_, at) => [`f${at}`, text]))
  write(mesh.folder, files('old'))
  const { home } = await mesh.run('attic', (copy) => {
    write(copy, { ...files('theirs'), own: '' })
    write(mesh.folder, files('my edit'))
  })
  const whole = await mesh.call('desk', 'readReceipt', {
    folder: mesh.folder,
    tasks: [[1, 1]],
    withPaths: true,
  })
  expect([home.beside.length, home.moreBeside, whole?.receipt.beside.length, whole?.paths]).toEqual([
    100,
    20,
    120,
    ['own'],
  ])
})

onLinux(
  'while a viewer has the database open, runs go on from each other, and it gets its name afterwards',
  async () => {
    const mesh = new Household()
    write(mesh.folder, { '.gitignore': 'db\n' })
    await mesh.run('attic', (copy) => addRow(copy, 'a'))
    const viewer = openSync(join(mesh.folder, 'db'), 'r+')

    const first = await mesh.run('attic', (copy) => addRow(copy, 'b'))
    const second = await mesh.run('nas', (copy) => addRow(copy, 'c'))

    expect([first.home.beside, second.home.beside]).toEqual([
      [{ path: 'db', as: 'db.from-attic-2', because: 'open', isDeferred: true }],
      [],
    ])
    expect(list(mesh.folder)).toEqual(['.gitignore', 'db', 'db.from-nas-3'])
    closeSync(viewer)
    mesh.restart('desk')
    const last = await mesh.run('attic', (copy) => addRow(copy, 'd'))
    expect([last.sent.warnings, last.home.beside]).toEqual([undefined, []])
    expect([list(mesh.folder), rowsOf(mesh.folder)]).toEqual([
      ['.gitignore', 'db'],
      ['a', 'b', 'c', 'd'],
    ])
  },
)

onLinux.each(['db', 'db.from-attic-1'])(
  'a deferred result is an ordinary conflict once %s has changed',
  async (name) => {
    const mesh = new Household()
    addRow(mesh.folder, 'a')
    const viewer = openSync(join(mesh.folder, 'db'), 'r+')
    await mesh.run('attic', (copy) => addRow(copy, 'b'))
    query(mesh.folder, 'insert into t values (zeroblob(9000))', name)
    closeSync(viewer)

    await mesh.run('nas', (copy) => expect(rowsOf(copy)).not.toContain('b'))

    expect([rowsOf(mesh.folder).length, rowsOf(mesh.folder, 'db.from-attic-1').length]).toEqual(
      name === 'db' ? [2, 2] : [1, 3],
    )
  },
)

onLinux('a command that has not seen the deferred result does not replace it', async () => {
  const mesh = new Household()
  addRow(mesh.folder, 'a')
  const slow = await mesh.begin('nas', await mesh.submit())
  const viewer = openSync(join(mesh.folder, 'db'), 'r+')
  onTestFinished(() => closeSync(viewer))
  await mesh.run('attic', (copy) => addRow(copy, 'b'))
  addRow(slow.folder, 'c')
  await mesh.end(slow)

  expect((await mesh.fetch(slow)).beside).toMatchObject([{ as: 'db.from-nas-1', isCollision: true }])

  expect(rowsOf(mesh.folder, 'db.from-attic-2')).toEqual(['a', 'b'])
})

test('rotated checkpoints do not pile up, but an edited one and a copied one stay', async () => {
  const mesh = new Household()
  const begun = await mesh.begin('attic', await mesh.submit())
  const rotate = (step: number) => {
    rmSync(join(begun.folder, `ck-${step - 1}`), { recursive: true, force: true })
    write(begun.folder, { [`ck-${step}/model`]: `${step}` })
  }
  for (const step of [1, 2, 3, 4]) {
    rotate(step)
    const to = join(mesh.folder, 'ck-2')
    if (step === 2) {
      await mesh.served('attic', { kind: 'path', path: join(begun.folder, 'ck-2') }, (from) =>
        mesh.call('desk', 'copy', { from, to }),
      )
      await mesh.call('desk', 'recordCopied', {
        task: begun.task,
        node: 'attic',
        attempt: 1,
        folder: mesh.folder,
        to,
      })
    }
    await mesh.peek(begun)
    if (step === 3) write(mesh.folder, { 'ck-3/model': 'edited' })
  }
  rotate(5)
  await mesh.end(begun)
  await mesh.fetch(begun)
  expect(readdirSync(mesh.folder)).toEqual(['ck-2', 'ck-3', 'ck-5'])
})

test.each([1, 2])(
  'a restart with the files since attempt %i does not delete what was fetched before it',
  async (first) => {
    const mesh = new Household()
    const begun = await mesh.begin('attic', await mesh.submit())
    write(begun.folder, { model: 'only copy' })
    await mesh.peek(begun, { attempts: { first: 1, last: 1 } })
    rmSync(join(begun.folder, 'model'))
    write(begun.folder, { log: '' })
    await mesh.end(begun)
    expect((await mesh.fetch(begun, { attempts: { first, last: 2 } })).stayed).toEqual(['model'])
  },
)

test('the small files of a large result come first, and a database only with its journal', async () => {
  const mesh = new Household()
  write(mesh.folder, { rows: 'head\n' })
  const large = Buffer.alloc(1000, 1)
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { rows: 'head\n1\n', 'out/model': large, db: 'small', 'db-wal': large })
  await mesh.end(begun)

  await mesh.fetch(begun, { bytesMax: 100, isReleased: false })
  expect([list(mesh.folder), read(mesh.folder, 'rows')]).toEqual([['rows'], 'head\n1\n'])

  expect(await mesh.fetch(begun)).toEqual({
    files: 4,
    bytes: 2012,
    names: expect.anything(),
    beside: [],
    stayed: [],
  })
  expect(read(mesh.folder, 'rows')).toBe('head\n1\n')
})

onLinux('holes stay holes in the store and in a restored copy', async () => {
  const mesh = new Household()
  const sh = (cwd: string, script: string) => execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' })
  const make = (name: string) =>
    `echo start >${name}; truncate -s 30M ${name}; echo middle >>${name}; truncate -s 60M ${name}`
  sh(mesh.folder, make('input'))
  await mesh.run('attic', (copy) => sh(copy, make('output')))
  await mesh.call('desk', 'copyResults', {
    folder: mesh.folder,
    tasks: [[1, 1]],
    to: join(mesh.root, 'back'),
  })
  expect(
    Number.parseInt(sh(mesh.root, 'cmp project/input back/output; du -smc desk back | tail -1'), 10),
  ).toBeLessThan(10)
})

test('a result that comes late from a keeper is saved under the name of its task', async () => {
  const mesh = new Household()
  write(mesh.folder, { 'train.py': '' })
  const [first, second] = [
    await mesh.begin('attic', await mesh.submit()),
    await mesh.begin('nas', await mesh.submit()),
  ]
  write(first.folder, { model: 'first' })
  await mesh.end(first)
  // File times have steps of up to 10 ms.
  const endedMs = Date.now()
  do write(second.folder, { model: 'second' })
  while (Date.now() < endedMs + 20)
  await mesh.end(second)
  await mesh.fetch(second)

  const home = await mesh.fetch(first, { label: 'keeper-1' })

  expect(JSON.stringify(home)).toContain(`model.from-task-${first.task}`)
})
