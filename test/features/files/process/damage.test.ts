/** Stores as a power cut leaves them if nothing was synced. desk submits, nas keeps, and attic works. */

import {
  globSync,
  lstatSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS, rangesOfTask, silentLogger } from '../../../../src/base/index.ts'
import { exitCodeOfTask } from '../../../../src/cli/exit-code.ts'
import { formatDownloadSummary } from '../../../../src/cli/render/files.ts'
import { KeeperFiles } from '../../../../src/features/files/node/keeper-files.ts'
import { readCopyState } from '../../../../src/features/files/process/copies/state-file.ts'
import { TransferredTreeRecord } from '../../../../src/features/files/process/transfer/tree-record.ts'
import { migrateFiles } from '../../../../src/features/migrations/node/files/index.ts'
import type { TaskView } from '../../../../src/node/control/index.ts'
import { type Begun, Household } from './household.ts'
import { write } from './support.ts'

const SCRIPT = 'echo trained > model.pt\n'
const ROWS = 'seed,loss\n1,0.5\n'
const MODEL = 'new weights'

let mesh: Household

beforeEach(() => {
  mesh = new Household()
  write(mesh.folder, { 'train.sh': SCRIPT, 'results.csv': ROWS, 'model.pt': 'old' })
  // Files that have just been written would be compared by content anyway.
  const now = Date.now
  const later = vi.spyOn(Date, 'now').mockImplementation(() => now() + 60_000)
  onTestFinished(() => later.mockRestore())
})

const read = (path: string, folder = mesh.folder) => readFileSync(join(folder, path), 'utf8')
const train = (copy: string) => write(copy, { 'model.pt': MODEL, 'results.csv': `${ROWS}2,0.4\n` })

function find(pattern: string) {
  const found = globSync(join(mesh.root, pattern)).filter((path) => lstatSync(path).isFile())
  expect(found).not.toEqual([])
  return found
}

function zero(pattern: string) {
  for (const path of find(pattern)) {
    const { size } = lstatSync(path)
    truncateSync(path, 0)
    truncateSync(path, size)
  }
}

/** Damages a file so that its stamps still agree with the record, which has no seal. */
function damageRecorded(pattern: string, folder: string, path: string) {
  const [file = ''] = find(pattern)
  const record = TransferredTreeRecord.decode(readFileSync(file)) as TransferredTreeRecord
  writeFileSync(join(folder, path), 'x'.repeat(read(path, folder).length))
  const index = record.entries.findIndex((entry) => entry.path === path)
  record.set(index, lstatSync(join(folder, path)), true)
  writeFileSync(file, record.encode())
}

async function handOver() {
  const { task } = await mesh.submit()
  const { folder } = await mesh.served('desk', { kind: 'sent', task, isForKeeper: true }, (from) =>
    mesh.call('nas', 'receiveSnapshot', { task, copy: 'copy', name: 'project', from, wanted: [] }),
  )
  return { task, folder }
}

const fillFromKeeper = (task: string) =>
  mesh.served('nas', { kind: 'sent', task }, (from) =>
    mesh.call('attic', 'fill', { folderId: 'copy', name: 'project', execution: task, from }),
  )

async function runBehindKeeper(command: (copy: string) => void) {
  const { task, folder } = await handOver()
  command((await fillFromKeeper(task)).folder)
  await mesh.call('attic', 'collect', { execution: task, keptMs: LIMITS.resultsKeptMs })
  await mesh.served('attic', { kind: 'held', execution: task }, (from) =>
    mesh.call('nas', 'downloadResults', {
      task,
      execution: task,
      folder,
      from,
      label: 'attic',
      deletes: false,
    }),
  )
  return task
}

const fetchFromKeeper = (task: string) =>
  mesh.served('nas', { kind: 'pending', copy: 'copy' }, (from) =>
    mesh.call('desk', 'downloadPendingResult', {
      task,
      folder: mesh.folder,
      from,
      label: 'nas',
      node: 'nas',
    }),
  )

async function fetchCheckpoints(begun: Begun) {
  await pollCheckpoints(begun)
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + LIMITS.checkpointObservedMs)
  await pollCheckpoints(begun).finally(() => vi.restoreAllMocks())
}

const pollCheckpoints = ({ task }: Begun) =>
  mesh.served('attic', { kind: 'complete', execution: task, below: 'ckpt' }, (from) =>
    mesh.call('desk', 'syncCheckpoints', { task, from, below: 'ckpt' }),
  )

async function trainAndHold() {
  const begun = await mesh.begin('attic', await mesh.submit())
  train(begun.folder)
  await mesh.end(begun)
  mesh.restart('attic')
  return begun
}

test('a submitter fills its damaged store again from the folder', async () => {
  await mesh.submit()
  zero('desk/{content/*/*,newest/*/manifest,sent/*/manifest}')
  mesh.restart('desk')
  const sent = await mesh.submit()
  write(mesh.folder, { 'train.sh': 'edited later' })
  expect(read('train.sh', (await mesh.begin('attic', sent)).folder)).toBe(SCRIPT)
})

test('a keeper refuses to run a damaged snapshot, and the next upload repairs it', async () => {
  const { task } = await handOver()
  zero('nas/content/*/*')
  mesh.restart('nas')
  await expect(fillFromKeeper(task)).rejects.toMatchObject({ code: 'files.damaged' })
  await handOver()
  expect(read('train.sh', (await fillFromKeeper(task)).folder)).toBe(SCRIPT)
})

test('a keeper compares content without a seal, also if it shows no damage', async () => {
  await handOver()
  for (const path of find('nas/content/*/*')) utimesSync(path, 1, 1)
  for (const path of find(`nas/content/*/*_${SCRIPT.length}_*`)) writeFileSync(path, SCRIPT.toUpperCase())
  mesh.restart('nas')
  const { folder } = await fillFromKeeper((await handOver()).task)
  expect([read('train.sh', folder), read('results.csv', folder)]).toEqual([SCRIPT, ROWS])
})

test('a damaged manifest of a snapshot is named', async () => {
  const { task } = await handOver()
  zero('nas/sent/*/manifest')
  mesh.restart('nas')
  await expect(fillFromKeeper(task)).rejects.toMatchObject({ code: 'files.damaged' })
})

test('a worker compares a copy that was not synced, and reads nothing of one that was', async () => {
  const { begun } = await mesh.run('attic', () => undefined)
  damageRecorded('attic/workspaces/*/.populi/placed', begun.folder, 'train.sh')
  mesh.restart('attic')
  await mesh.run('attic', (copy) => expect(read('train.sh', copy)).toBe(SCRIPT))
  mesh.restart('attic')
  expect((await mesh.run('attic', () => undefined)).begun.files).toBe(0)
})

test('cp repairs a target that was not synced', async () => {
  const to = join(mesh.root, 'target')
  const copy = () =>
    mesh.served('desk', { kind: 'path', path: mesh.folder }, (from) => mesh.call('nas', 'copy', { from, to }))
  await copy()
  damageRecorded('nas/copies/*/placed', to, 'train.sh')
  expect(await copy()).toMatchObject({ files: 1 })
  expect(read('train.sh', to)).toBe(SCRIPT)
})

test.each([
  ['empty', (path: string) => truncateSync(path)],
  ['missing', (path: string) => rmSync(path)],
])('results whose manifest is %s arrive', async (_, damage) => {
  const begun = await trainAndHold()
  for (const path of find('attic/held/*/manifest')) damage(path)
  expect(await mesh.fetch(begun)).toMatchObject({ files: 2, beside: [] })
  expect(read('model.pt')).toBe(MODEL)
})

const DAMAGED_ROWS = [{ path: 'results.csv', as: 'results.from-power-cut.csv', because: 'damaged' }]

test.each([
  ['has only NULs', zero],
  ['is cut short', (path: string) => truncateSync(join(mesh.root, path), 4)],
  ['is missing', (path: string) => rmSync(join(mesh.root, path))],
])('a result that %s on its worker replaces nothing, and no step builds on it', async (_, damage) => {
  const begun = await trainAndHold()
  const waiting = await mesh.submit({ after: [[1, 1]] })
  damage('attic/held/1/tree/results.csv')
  expect((await mesh.fetch(begun)).beside).toEqual(DAMAGED_ROWS)
  expect([read('results.csv'), read('model.pt')]).toEqual([ROWS, MODEL])
  await expect(mesh.begin('attic', waiting)).rejects.toMatchObject({ code: 'files.damaged' })
  await expect(mesh.submit({ after: [[1, 1]] })).rejects.toMatchObject({ code: 'files.damaged' })
})

const receiptOf = async (came: { task: string } | null) =>
  (
    await mesh.call('desk', 'readReceipt', {
      folder: mesh.folder,
      tasks: rangesOfTask({ taskId: `${came?.task}` }),
    })
  )?.receipt

test('a result that is damaged at its keeper replaces nothing', async () => {
  const task = await runBehindKeeper(train)
  zero(`nas/content/*/*_${ROWS.length + 6}_*`)
  mesh.restart('nas')
  expect((await receiptOf(await fetchFromKeeper(task)))?.beside).toMatchObject(DAMAGED_ROWS)
  expect([read('results.csv'), read('model.pt')]).toEqual([ROWS, MODEL])
})

test('results that a keeper has reported and no longer has are named, and fail `wait`', async () => {
  const taskId = await runBehindKeeper(train)
  const files = new KeeperFiles({ client: { call: mesh.call.bind(mesh, 'desk') } } as never)
  const viewWith = (beside: unknown) =>
    ({
      taskId,
      state: 'completed',
      folder: { home: { state: 'home', files: 1, bytes: 1, names: ['model.pt'], beside } },
    }) as unknown as TaskView
  const lost = viewWith(await files.listLost(mesh.folder, viewWith([])))
  expect([exitCodeOfTask(lost), formatDownloadSummary(lost)]).toEqual([6, undefined])
  await fetchFromKeeper(taskId)
  expect(await files.listLost(mesh.folder, viewWith([]))).toEqual([])
})

/** Migrates the submitter's files. @returns the warnings. */
async function upgradeDesk() {
  const warn = vi.fn()
  symlinkSync('desk', join(mesh.root, 'files'))
  await migrateFiles({ dataDir: mesh.root, logger: { ...silentLogger, warn }, stores: {} as never })
  mesh.restart('desk')
  return warn.mock.calls.map(([, text]) => text)
}

/** Version 0.4 has downloaded results, which have then lost their content but not their times. The result log is gone too. */
async function damageResultsAtHome() {
  await mesh.run('attic', (copy) => {
    train(copy)
    for (const name of ['model.pt', 'results.csv']) utimesSync(join(copy, name), 5000, 5000)
  })
  for (const path of find('desk/{content/*/*,newest/*/manifest}')) utimesSync(path, 1, 1)
  for (const path of find('desk/results.db*')) rmSync(path)
  zero('project/model.pt')
  truncateSync(join(mesh.folder, 'results.csv'))
  for (const path of find('project/{model.pt,results.csv}')) utimesSync(path, 5000, 5000)
}

test('the migration restores damaged results from the store', async () => {
  await damageResultsAtHome()
  expect(await upgradeDesk()).toEqual(Array(2).fill(expect.stringContaining('was restored from the store')))
  expect([read('model.pt'), read('results.csv')]).toEqual([MODEL, `${ROWS}2,0.4\n`])
})

test('without a good copy, it names them', async () => {
  await damageResultsAtHome()
  zero('desk/content/*/*')
  expect(await upgradeDesk()).toEqual(Array(2).fill(expect.stringContaining('no better copy')))
})

test('a keeper starts no step without the results of its --after', async () => {
  const taskId = await runBehindKeeper(train)
  const { folder: path } = await handOver()
  const files = new KeeperFiles({ client: { call: mesh.call.bind(mesh, 'nas') } } as never)
  const before = [
    { taskId, state: 'completed', folder: { path, home: { state: 'home', names: ['model.pt'] } } },
  ] as never
  await files.requireResults(path, before)
  for (const file of find('nas/results.db*')) rmSync(file)
  mesh.restart('nas')
  await expect(files.requireResults(path, before)).rejects.toMatchObject({ code: 'files.damaged' })
})

test('inputs and results that really hold only NULs are not taken for damage', async () => {
  write(mesh.folder, { 'zeros.bin': Buffer.alloc(300_000) })
  const task = await runBehindKeeper((copy) => {
    expect(read('zeros.bin', copy)).toHaveLength(300_000)
    truncateSync(join(copy, 'model.pt'), 1_000_000)
  })
  mesh.restart('nas')
  expect(await receiptOf(await fetchFromKeeper(task))).toMatchObject({ names: ['model.pt'], beside: [] })
  mesh.restart('desk')
  expect((await mesh.submit()).warnings).toBeUndefined()
})

test('a table that an interrupted command has lost does not replace the one at home', async () => {
  const begun = await mesh.begin('attic', await mesh.submit())
  truncateSync(join(begun.folder, 'results.csv'))
  await mesh.reboot('attic')
  expect((await mesh.fetch(begun)).beside).toEqual(DAMAGED_ROWS)
  expect(read('results.csv')).toBe(ROWS)
})

test.each(['placed', 'changes'])(
  'an input that was cut short before its record `%s` was synced is no result of the interrupted command',
  async (record) => {
    const { task: partOf } = await mesh.submit()
    let begun = await mesh.begin('attic', { task: '101', partOf })
    if (record === 'changes') {
      train(begun.folder)
      await mesh.end(begun)
      await mesh.fetch(begun, { isReleased: false })
      begun = await mesh.begin('attic', { task: '102', partOf })
    }
    const rows = read('results.csv')
    const changedMs = (path: string) => lstatSync(join(begun.folder, path)).ctimeMs
    truncateSync(join(begun.folder, 'results.csv'), 5)
    // A cut does not touch the file, so its change time is from before the command.
    const beganMs = changedMs('results.csv') + 1
    for (const file of find('attic/workspaces/*/.populi/state'))
      writeFileSync(file, JSON.stringify({ ...readCopyState(file), filledMs: beganMs }))
    for (const file of find(`attic/workspaces/*/.populi/${record}`))
      utimesSync(file, beganMs / 1000, beganMs / 1000)
    do write(begun.folder, { 'new.log': 'step 1\n' })
    while (changedMs('new.log') <= beganMs + 1)

    await mesh.reboot('attic')

    expect(await mesh.fetch(begun)).toMatchObject({ names: ['new.log'], beside: [] })
    expect(read('results.csv')).toBe(rows)
  },
)

test('texts of an interrupted command lose the NULs of their unsynced lines, and binary files keep theirs', async () => {
  write(mesh.folder, { progress: 'step 1\n' })
  const begun = await mesh.begin('attic', await mesh.submit())
  const texts = { 'results.csv': `${ROWS}2,0.4\n`, 'new.log': 'half a li', progress: 'step 1\n' }
  const binaries = { 'black.pgm': 'P5 400 250 255\n', 'utf-16.txt': 'a\0\n', 'model.pt': MODEL }
  const nuls = '\0'.repeat(100_000)
  for (const [path, start] of Object.entries({ ...texts, ...binaries }))
    write(begun.folder, { [path]: start + nuls })
  await mesh.reboot('attic')
  expect((await mesh.fetch(begun)).beside).toEqual([])
  for (const [path, text] of Object.entries(texts)) expect(read(path)).toBe(text)
  for (const [path, start] of Object.entries(binaries)) expect(read(path)).toBe(start + nuls)
})

test('a checkpoint that is damaged on its worker does not replace the stored one', async () => {
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { 'ckpt/last.pt': MODEL })
  await fetchCheckpoints(begun)
  zero('attic/workspaces/*/project/ckpt/last.pt')
  await mesh.reboot('attic')
  await fetchCheckpoints(begun)
  expect(read('desk/checkpoints/1/complete/last.pt', mesh.root)).toBe(MODEL)
})

test('a checkpoint that one poll sees empty and with its old time does not replace the stored one', async () => {
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { 'ckpt/last.pt': MODEL })
  await fetchCheckpoints(begun)
  write(begun.folder, { 'ckpt/last.pt': '' })
  vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  await pollCheckpoints(begun).finally(() => vi.restoreAllMocks())
  expect(read('desk/checkpoints/1/complete/last.pt', mesh.root)).toBe(MODEL)
})

test('after the migration, a damaged checkpoint of version 0.4 is named and not served, until its worker has sent it again', async () => {
  const begun = await mesh.begin('attic', await mesh.submit())
  write(begun.folder, { 'ckpt/last.pt': MODEL })
  await fetchCheckpoints(begun)
  zero('desk/checkpoints/1/complete/last.pt')
  utimesSync(join(mesh.root, 'desk/checkpoints/1/placed'), 1, 1)
  expect(await upgradeDesk()).toEqual([expect.stringContaining('has damaged a stored checkpoint')])
  await expect(mesh.call('desk', 'serve', { kind: 'checkpoints', task: '1' })).rejects.toMatchObject({
    code: 'files.forgotten',
  })
  await fetchCheckpoints(begun)
  expect(read('desk/checkpoints/1/complete/last.pt', mesh.root)).toBe(MODEL)
})

test('a damaged result log does not stop the migration, and is named', async () => {
  write(mesh.root, { 'desk/results.db': Buffer.alloc(8192) })
  await upgradeDesk()
  await expect(mesh.submit()).rejects.toMatchObject({ code: 'files.log_damaged' })
})
