/** Paths outside a task's folder, on the user's machine and on a keeper (ADR 0144). */
import {
  appendFileSync,
  chmodSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { OUTSIDE_FOLDER } from '../../../../src/base/index.ts'
import { findOutsideRefusal, indexByPath, OutsideList } from '../../../../src/features/files/core/index.ts'
import { placeDownloadedResults } from '../../../../src/features/files/process/placing/placement.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'
import { Household, type ScanOptions } from './household.ts'
import { temporaryFolder, write } from './support.ts'

const textsOf = (folder: string) =>
  Object.fromEntries(
    (existsSync(folder) ? walk(folder) : []).flatMap(({ kind, path }) =>
      kind === 'file' ? [[path, readFileSync(join(folder, path), 'utf8')]] : [],
    ),
  )

function setUp(files: Record<string, string> = {}, home = temporaryFolder()) {
  const mesh = new Household()
  write(home, files)
  const listing = (...paths: string[]): ScanOptions => ({
    outside: { home, paths: paths.map((path) => join(home, path)) },
  })
  const homeIn = (copy: string): string => join(copy, OUTSIDE_FOLDER, home)
  const writing = (results: Record<string, string>) => (copy: string) => write(homeIn(copy), results)
  const sees = async (options: ScanOptions) =>
    textsOf(homeIn((await mesh.begin('nas', await mesh.submit(options))).folder))
  return { mesh, home, listing, homeIn, writing, sees }
}

test.each([
  ['/', 'system'],
  ['/etc/ssl', 'system'],
  ['/private/etc/ssl', 'system'],
  ['/tmp', 'system'],
  ['/data', 'contains the home folder'],
  ['/data/ann', 'is the home folder'],
  ['/data/ann/.ssh/id', 'hidden'],
  ['/data/ann/Library/Keychains', 'hidden'],
  ['/home/bob/.aws', 'hidden'],
  ['/data/ann/work', "task's folder"],
  ['/srv/node/files', 'data directory'],
  ['/data/ann/other/.git/hooks', 'repository'],
  ['/data/ann/x/../.ssh', 'plain'],
  ['/data/ann/sets/.hidden', undefined],
  ['/data/anna', undefined],
  ['/tmp/out', undefined],
])('the refusal of %s is: %s', (path, why) => {
  const limits = { home: '/data/ann', folder: '/data/ann/work/project', dataDir: '/srv/node' }
  expect(findOutsideRefusal(path, limits)).toEqual(why && expect.stringContaining(why))
})

test('a path is also refused for where it leads', async () => {
  const { mesh, home, listing } = setUp({
    '.ssh/id': 'key',
    'node/identity.key': '',
    'node/identity.cbor': '',
    'env/pyvenv.cfg': '',
  })
  symlinkSync('.ssh', join(home, 'keys'))
  symlinkSync(mesh.folder, join(home, 'project'))
  for (const path of ['keys', 'keys/new/file', 'project', 'node/files', '.'])
    await expect(mesh.submit(listing(path))).rejects.toMatchObject({ code: 'files.not_with' })
  await expect(mesh.submit(listing('env'))).rejects.toMatchObject({ code: 'files.of_this_machine' })
})

test('folders and files are uploaded by the usual rules, except those of git, and are private', async () => {
  const { mesh, home, listing, sees } = setUp({
    'data/.gitignore': '*.bin\n',
    'data/.populiignore': 'secret\n',
    'data/a.bin': 'a',
    'data/secret': 's',
    'data/.git/HEAD': '',
    'data/env/pyvenv.cfg': '',
    'data/big/b': 'b',
    'runs.db': 'db',
    'runs.db-wal': 'rows',
    'set/c': 'c',
    other: 'o',
  })
  symlinkSync('../other', join(home, 'data/link'))
  write(mesh.folder, { [`${OUTSIDE_FOLDER}${home}/data/planted`]: 'p', '.a': '', z: '' })
  const keep = ['data/big', 'set'].map((path) => `${OUTSIDE_FOLDER}${home}/${path}`)
  const options = { ...listing('data', 'runs.db', 'set', 'new/out'), keep }
  const dry = await mesh.submit({ ...options, isDryRun: true })

  expect(Object.keys(await sees(options))).toEqual([
    'data/.gitignore',
    'data/.populiignore',
    'data/a.bin',
    'runs.db',
    'runs.db-wal',
  ])
  expect(dry.uploaded).toContainEqual({ path: `${home}/data/a.bin`, files: 1, bytes: 1 })
  expect(dry.leftOut).toContainEqual(expect.objectContaining({ path: `${home}/data/link` }))
  expect(dry.privatePaths).toEqual(options.outside?.paths.toSorted())
})

test('a link at a listed path is followed in both directions', async () => {
  const { mesh, home, listing, homeIn } = setUp({ 'disk/sets/a': 'a', 'disk/model': 'old' })
  symlinkSync('disk/sets', join(home, 'sets'))
  symlinkSync(join(home, 'disk/model'), join(home, 'model'))
  const command = (copy: string): void => {
    write(homeIn(copy), { 'sets/b': readFileSync(join(homeIn(copy), 'model'), 'utf8'), 'sets/a': 'A' })
    write(homeIn(copy), { model: 'new' })
  }
  const { home: receipt } = await mesh.run('attic', command, listing('sets', 'model'))

  expect(receipt.beside).toEqual([])
  expect(textsOf(join(home, 'disk'))).toEqual({ model: 'new', 'sets/a': 'A', 'sets/b': 'old' })
  expect(readlinkSync(join(home, 'sets'))).toBe('disk/sets')
})

test('results get their real place with its missing parents, and the folders above keep their modes and times', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'a/data/in': 'in' })
  chmodSync(join(home, 'a'), 0o750)
  utimesSync(join(home, 'a'), 1000, 1000)
  const command = (copy: string): void => {
    writing({ 'a/data/made': 'm', 'x/y/out/model': 'model' })(copy)
    chmodSync(join(homeIn(copy), 'a'), 0o777)
  }
  const { home: receipt } = await mesh.run('attic', command, listing('a/data', 'x/y/out', 'un/used'))

  expect(textsOf(home)).toEqual({ 'a/data/in': 'in', 'a/data/made': 'm', 'x/y/out/model': 'model' })
  expect(receipt.names).toEqual([`${home}/x/y/out/model`, `${home}/a/data/made`])
  expect(statSync(join(home, 'a'))).toMatchObject({ mode: 0o40750, mtimeMs: 1_000_000 })
  expect([readdirSync(home), readdirSync(mesh.folder)]).toEqual([['a', 'x'], []])
  expect(await mesh.call('desk', 'findMaker', { path: `${home}/a/data/made` })).toEqual({
    task: '1',
    path: `${home}/a/data/made`,
  })
})

test.runIf(existsSync('/dev/shm'))('results reach another disk', () => {
  const disk = mkdtempSync('/dev/shm/populi-')
  onTestFinished(() => rmSync(disk, { recursive: true }))
  const [folder, staging] = [temporaryFolder(), temporaryFolder()]
  write(disk, { one: 'old' })
  write(join(staging, OUTSIDE_FOLDER, disk), { one: 'new', 'x/out/a': 'a' })
  const sent = walk(disk).map((entry) => ({ ...entry, path: `${OUTSIDE_FOLDER}${disk}/one`, isFresh: false }))
  placeDownloadedResults({
    ...{ folder, staging, entries: walk(staging), sent: indexByPath(sent), label: 'attic-1' },
    ...{ deleted: [], deletes: false, outside: new OutsideList([`${disk}/one`, `${disk}/x/out`]) },
  })
  expect(textsOf(disk)).toEqual({ one: 'new', 'x/out/a': 'a' })
  expect(readdirSync(disk)).toEqual(['one', 'x'])
})

test('an edit meanwhile stays, appended lines are merged, and only --delete deletes', async () => {
  const { mesh, home, listing, homeIn } = setUp({ 'd/notes': 'first', 'd/log': '1\n', 'e/f/old': 'old' })
  const begun = await mesh.begin('attic', await mesh.submit(listing('d', 'e/f')))
  write(homeIn(begun.folder), { 'd/notes': 'there', 'd/log': '1\nthere\n' })
  rmSync(join(homeIn(begun.folder), 'e'), { recursive: true })
  write(home, { 'd/notes': 'here!', 'd/log': '1\nhere\n' })
  await mesh.end(begun)
  const receipt = await mesh.fetch(begun, { deletes: true })

  expect(textsOf(home)).toEqual({
    'd/log': '1\nhere\nthere\n',
    'd/notes': 'here!',
    'd/notes.from-attic-1': 'there',
  })
  expect(readdirSync(join(home, 'e'))).toEqual([])
  expect(receipt).toMatchObject({
    beside: [{ path: `${home}/d/notes`, as: `${home}/d/notes.from-attic-1` }],
    merged: [`${home}/d/log`],
    removed: [`${home}/e/f/old`],
  })
})

test('a displaced file is restored to its real place, and a copy of the results has no hidden folder', async () => {
  const { mesh, home, writing, listing } = setUp({ 'out/.populiignore': 'model\n', 'out/model': 'trial' })
  const request = { folder: mesh.folder, tasks: [[1, 1]] } as const
  await mesh.submit({ ...listing('out'), submission: { request: '{}', members: 0 } })
  const begun = await mesh.begin('attic', { task: '1' })
  writing({ 'out/model': 'real' })(begun.folder)
  await mesh.end(begun)
  expect((await mesh.fetch(begun)).displaced).toHaveLength(1)

  await mesh.call('desk', 'restoreDisplaced', { ...request, to: mesh.folder })
  expect(textsOf(home)['out/model']).toBe('trial')
  expect(await mesh.call('desk', 'listReplacedResults', request)).toEqual([`${home}/out/model`])
  const to = temporaryFolder()
  await mesh.call('desk', 'copyResults', { ...request, to })
  expect(textsOf(to)).toEqual({ [`outside.from-task-1${home}/out/model`]: 'real' })
  expect(textsOf(home)['out/model']).toBe('trial')
})

test('results beyond the listed paths are saved in the folder, and are not uploaded again', async () => {
  const { mesh, home, listing, writing } = setUp({ '.bashrc': 'mine', 'b/model': 'm' })
  const results = { '.bashrc': 'theirs', 'model.json': '{}', 'model/w': 'w' }
  const { home: receipt } = await mesh.run('attic', writing(results), listing('model'))

  const saved = `outside.from-task-1${home}`
  expect(textsOf(home)).toEqual({ '.bashrc': 'mine', 'b/model': 'm', 'model/w': 'w' })
  expect(textsOf(mesh.folder)).toEqual({ [`${saved}/.bashrc`]: 'theirs', [`${saved}/model.json`]: '{}' })
  expect(receipt.beside).toContainEqual({
    path: `${home}/model.json`,
    as: `${saved}/model.json`,
    because: 'unlisted',
  })
  expect((await mesh.submit()).files).toBe(0)

  // The list of another task does not count.
  await mesh.run('nas', writing({ 'model/w': 'other' }))
  expect(textsOf(home)['model/w']).toBe('w')
})

test('no link leads a result or a later upload out of a listed path', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'papers/tax': 'tax', 'data/a': 'a' })
  symlinkSync('../papers', join(home, 'data/mine'))
  const command = (copy: string): void => {
    writing({ 'data/mine/tax': 'forged' })(copy)
    for (const [path, target] of Object.entries({ out: 'papers', 'data/up': '../papers', 'data/last': 'a' }))
      symlinkSync(target, join(homeIn(copy), path))
  }
  await mesh.run('attic', command, listing('out', 'data'))

  expect(textsOf(join(home, 'papers'))).toEqual({ tax: 'tax' })
  expect(readdirSync(home)).toEqual(['data', 'papers'])
  expect(readdirSync(join(home, 'data'))).toEqual(['a', 'last', 'mine', 'mine.from-attic-1'])
  expect(lstatSync(join(mesh.folder, 'outside.from-task-1', home, 'out')).isSymbolicLink()).toBe(true)
})

test('a restore writes nothing beyond the listed paths', async () => {
  const { mesh, home, listing } = setUp()
  const planted = `incomplete-checkpoints.from-populi/earlier/${OUTSIDE_FOLDER}${home}/.bashrc`
  await mesh.run('attic', (copy) => write(copy, { [planted]: 'x' }), listing('out'))
  write(join(mesh.root, 'desk/displaced/1', OUTSIDE_FOLDER, home), { '.profile': 'x' })
  await mesh.call('desk', 'restoreDisplaced', { folder: mesh.folder, tasks: [[1, 1]], to: mesh.folder })
  expect(readdirSync(home)).toEqual([])
})

test('a task gets the outside results of an earlier one only if it lists them, whatever was submitted in between', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'out/model': 'old' })
  write(mesh.folder, { '.populiignore': 'model\nbest\n' })
  const first = await mesh.begin('attic', await mesh.submit(listing('out')))
  const between = await mesh.submit({ after: [[1, 1]] })
  const last = await mesh.submit(listing('out'))
  writing({ 'out/model': 'new', 'out/best': 'best' })(first.folder)
  await mesh.end(first)
  await mesh.fetch(first)

  const other = await mesh.begin('attic', between)
  expect(textsOf(join(other.folder, OUTSIDE_FOLDER))).toEqual({})
  await mesh.end(other)
  expect(await mesh.fetch(other, { deletes: true })).toMatchObject({ files: 0, stayed: [] })
  const results = { 'out/best': 'best', 'out/model': 'new' }
  expect(textsOf(homeIn((await mesh.begin('nas', last)).folder))).toEqual(results)
  expect(textsOf(home)).toEqual(results)
})

test('an edit between two submissions that list a path outranks the result of the first', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'out/model': 'old' })
  const first = await mesh.begin('attic', await mesh.submit(listing('out')))
  await mesh.submit()
  write(home, { 'out/model': 'edited' })
  const last = await mesh.submit(listing('out'))
  writing({ 'out/model': 'new' })(first.folder)
  await mesh.end(first)
  await mesh.fetch(first)
  expect(textsOf(homeIn((await mesh.begin('nas', last)).folder))).toEqual({ 'out/model': 'edited' })
})

test('a comparison shows no key of an outside config', async () => {
  const { mesh, home, listing } = setUp({ 'conf/a.ini': 'token = garden\n' })
  await mesh.submit({ ...listing('conf'), submission: { request: '{}', members: 0 } })
  appendFileSync(join(home, 'conf/a.ini'), 'lr = 1\n')
  const { files } = await mesh.call('desk', 'compareInputs', { one: '1', secretFiles: [] })
  expect(files).toEqual([{ path: `${home}/conf/a.ini`, change: 'changed', because: 'secret' }])
})

test('a repeat has the old content and may write there, and a comparison names the real path', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'data/a': 'old\n' })
  await mesh.submit({ ...listing('data'), submission: { request: '{}', members: 0 } })
  appendFileSync(join(home, 'data/a'), 'more\n')
  const { files } = await mesh.call('desk', 'compareInputs', { one: '1', secretFiles: [] })
  expect(files).toMatchObject([{ path: `${home}/data/a`, change: 'changed' }])
  const untilUnixMs = Number.MAX_VALUE
  expect(await mesh.call('desk', 'listEdits', { task: '1', untilUnixMs })).toHaveLength(1)

  const copy = (folder: string) => writing({ 'data/b': textsOf(homeIn(folder))['data/a'] ?? '' })(folder)
  await mesh.run('attic', copy, { sameCodeAs: '1' })
  expect(textsOf(home)['data/b']).toBe('old\n')
})

test('a keeper writes nothing at outside paths, and a task that follows edits gets only its own', async () => {
  const { mesh, home, listing, homeIn, writing } = setUp({ 'a/in': 'a', 'b/in': 'b' })
  const handOver = async (options: ScanOptions) => {
    const { task } = await mesh.submit(options)
    const { folder } = await mesh.served('desk', { kind: 'sent', task, isForKeeper: true }, (from) =>
      mesh.call('nas', 'receiveSnapshot', { task, copy: 'copy', name: 'project', from, wanted: [] }),
    )
    return { task, folder, also: [], ...options }
  }
  const follow = async (request: Awaited<ReturnType<typeof handOver>>) => {
    const { task } = request
    await mesh.call('nas', 'scan', { ...request, kind: 'rescan', followsEdits: true })
    const filled = await mesh.served('nas', { kind: 'sent', task }, (from) =>
      mesh.call('attic', 'fill', { folderId: task, name: 'project', execution: task, from }),
    )
    return filled.folder
  }
  const [first, second] = [await handOver(listing('a')), await handOver({})]
  await handOver(listing('b'))
  const copy = await follow(first)
  expect(textsOf(homeIn(copy))).toEqual({ 'a/in': 'a' })
  expect(readdirSync(await follow(second))).toEqual([])

  writing({ 'a/out': 'made', 'b/in': 'forged' })(copy)
  await mesh.call('attic', 'collect', { execution: '1' })
  const request = { task: '1', execution: '1', label: 'attic', node: 'attic', deletes: false }
  await mesh.served('attic', { kind: 'held', execution: '1' }, (from) =>
    mesh.call('nas', 'downloadResults', { ...request, folder: first.folder, from }),
  )
  expect(textsOf(home)).toEqual({ 'a/in': 'a', 'b/in': 'b' })
  await mesh.served('nas', { kind: 'pending', copy: 'copy' }, (from) =>
    mesh.call('desk', 'downloadPendingResult', { ...request, folder: mesh.folder, from }),
  )
  expect(textsOf(home)).toEqual({ 'a/in': 'a', 'a/out': 'made', 'b/in': 'b' })
})
