import { existsSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { silentLogger, type TaskId } from '../../../src/base/index.ts'
import { TaskHistory } from '../../../src/features/anywhere/node/history.ts'
import { handOverSchema } from '../../../src/features/keepers/node/hand-over-record.ts'
import {
  migrateJournal,
  upgradeReattachState,
  upgradeTaskRecord,
} from '../../../src/features/migrations/node/records/tasks.ts'
import { migrateHandOvers, migrateHistory } from '../../../src/features/migrations/node/records/views.ts'
import { taskSchema } from '../../../src/node/control/index.ts'
import { openStores } from '../../../src/store/index.ts'
import { decodeReattachState } from '../../../src/task/offer-record.ts'
import { decodeTaskRecord, type TaskRecord } from '../../../src/task/task-record.ts'

const toBytes = (value: object): Uint8Array => Buffer.from(JSON.stringify(value))

async function makeFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-migration-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

async function makeStores() {
  const stores = await openStores(join(await makeFolder(), 'db'), { create: true })
  onTestFinished(() => stores.close())
  return stores
}

/** A waiting task as version 0.1 has stored it. */
const TASK = {
  taskId: '1',
  idempotencyKey: 'key',
  scope: 'scope',
  work: { command: { argv: ['true'], env: {} } },
  demand: {},
  attached: false,
  fallback: 'local',
  createdUnixMs: 1,
  state: 'queued',
  attempts: 0,
  refusedBy: [],
  cancelRequested: false,
  history: [],
  runs: [],
  starts: 0,
  finalResults: 0,
  refusedResults: 0,
}

/** Migrates twice, as after a power cut. */
async function migrateTask(fields: object): Promise<TaskRecord> {
  const { submitterJournal: journal } = await makeStores()
  await journal.write([{ key: '1', value: toBytes({ ...TASK, ...fields }) }])
  await migrateJournal(journal, upgradeTaskRecord)
  await migrateJournal(journal, upgradeTaskRecord)
  return decodeTaskRecord((await journal.load())[0]?.value ?? new Uint8Array())
}

it('a task keeps its options, its failed members and its private file', async () => {
  const task = await migrateTask({
    demand: { resources: { gpus: 1, extra: { grace: 5000, restart: 'always' } } },
    stops: ['output-failed'],
    array: { indices: [[1, 9]], open: [], next: 9, failed: [4, 2, 3, 7] },
    folder: { path: '/a', deletes: false, hasEnvFile: true },
  })
  expect(task.demand.resources).toEqual({ gpus: 1, grace: 5000, restart: 'always' })
  expect(task.stops).toEqual(['guardian-lost'])
  expect(task.array?.failed).toEqual([
    [2, 4],
    [7, 7],
  ])
  expect(task.folder?.privatePaths).toEqual(['.env'])
})

it('an ended task follows edits only if its user has asked for that, and a waiting one goes on doing so', async () => {
  const work = { command: { argv: ['true'], env: {}, at_home: true } }
  const follows = async (fields: object, folder: object) =>
    (
      await migrateTask({
        ...fields,
        work,
        folder: { path: '/a', deletes: false, followsChanges: true, ...folder },
      })
    ).folder?.followsChanges
  expect(await follows({ endedUnixMs: 2 }, {})).toBeUndefined()
  expect(await follows({ endedUnixMs: 2 }, { followsEdits: true })).toBe(true)
  expect(await follows({}, {})).toBe(true)
})

it('the list of an array and an unreadable record stay as they are', async () => {
  const { submitterJournal: journal } = await makeStores()
  await journal.write([
    { key: '1-list', value: toBytes({ indices: [[1, 2]], lines: ['a', 'b'] }) },
    { key: '2', value: Buffer.from('{"taskId":') },
  ])
  const before = await journal.load()
  await migrateJournal(journal, upgradeTaskRecord)
  expect(await journal.load()).toEqual(before)
})

it('only the guardian of 0.7 takes a new time limit, and the state of a newer version is not converted', () => {
  const record = { idempotencyKey: 'key', taskId: 1, submitter: 'a', state: 'running', starts: 1, runs: [] }
  const state = {
    record: { ...record, resources: { extra: { grace: 9 } } },
    startedAt: 1,
    gpus: [],
    notices: '',
  }
  const read = (fields: object) =>
    decodeReattachState(upgradeReattachState(toBytes({ ...state, ...fields })) ?? new Uint8Array())
  expect(read({})).toMatchObject({ hasFixedLimit: true, record: { resources: { grace: 9 } } })
  expect(read({ isLimitMutable: true }).hasFixedLimit).toBeUndefined()
  expect(upgradeReattachState(toBytes({ ...state, format: 3 }))).toBeUndefined()
})

const VIEW = {
  taskId: '1',
  argv: ['true'],
  attached: false,
  state: 'completed',
  createdUnixMs: 1,
  ...Object.fromEntries(
    ['node', 'leaseId', 'reason', 'endedUnixMs', 'exitCode', 'signal', 'error'].map((name) => [name, null]),
  ),
}

it('the history learns the kinds of its tasks, and a damaged one does not fail the migration', async () => {
  const dataDir = await makeFolder()
  const path = join(dataDir, 'history.sqlite')
  const history = new TaskHistory({ path, clockHistory: { measureAge: () => 0 }, logger: silentLogger })
  const views = [{ model: 'tiny' }, { schedule: 'night' }, { terminal: true, kind: 'exec' }, {}]
  history.add(views.map((view, at) => taskSchema.parse({ ...VIEW, ...view, taskId: String(at + 1) })))
  history.close()
  migrateHistory({ dataDir })
  const kinds = views.map((_, at) => history.get(String(at + 1) as TaskId)?.kind)
  history.close()
  expect(kinds).toEqual(['model', 'scheduled', 'exec', undefined])
  writeFileSync(path, 'no database'.repeat(100))
  migrateHistory({ dataDir })
  expect(existsSync(`${path}.damaged`)).toBe(true)
})

it('a hand-over keeps its options, and of a shared receipt only its own conflicts', async () => {
  const { meta } = await makeStores()
  const receipt = { state: 'home', files: 1, bytes: 1, deleted: 0, names: ['a'], stayed: [], beside: [] }
  const beside = ['a', 'b'].map((path) => ({ path, as: `${path}.from-desk`, because: 'changed' }))
  const demand = { resources: { extra: { restart: 'always' } } }
  const entry = {
    taskId: '1',
    atUnixMs: 1,
    keeper: { peer: '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA', name: 'nas' },
    state: 'kept',
    request: { argv: ['true'], cwd: null, env: {}, on: null, timeoutMs: null, demand },
    task: { ...VIEW, restartsAlways: true, folder: { path: '/copy', home: receipt } },
    folder: { path: '/a', home: { ...receipt, files: 2, beside } },
  }
  await meta.put('hand-over/1', toBytes(entry))
  await migrateHandOvers(meta)
  await migrateHandOvers(meta)
  const { request, task, folder } = handOverSchema.parse(JSON.parse(String(meta.get('hand-over/1'))))
  expect([request?.demand?.resources, task.kind]).toEqual([{ restart: 'always' }, 'server'])
  expect(folder?.home).toMatchObject({ names: ['a.from-desk'], beside: [{ path: 'a' }] })
})
