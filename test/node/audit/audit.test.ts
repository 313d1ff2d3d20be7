import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CodedError, LIMITS, SystemClock, silentLogger } from '../../../src/base/index.ts'
import { ALL_CALLS } from '../../../src/features/index.ts'
import { AuditRecorder } from '../../../src/node/audit/audit.ts'
import { EventLog } from '../../../src/node/events/event-log.ts'
import { ATTIC, DESK, DONE, FakeControl, INVITE } from '../control/fake-control.ts'
import { controlOf } from '../control/harness.ts'

const COMMAND = { argv: ['curl', '-H', 'hunter2'], env: { KEY: 'hunter2' }, cwd: undefined }
const REQUEST = { ...COMMAND, on: undefined, timeoutMs: undefined }

const entriesOf = (log: EventLog): readonly string[] =>
  log
    .query({ kinds: ['control'], node: undefined, sinceUnixMs: undefined, limit: 3 * LIMITS.eventsKept })
    .map(({ detail, reason }) => [...Object.values(detail), reason ?? 'done'].join('|'))

async function scene() {
  const folder = await mkdtemp(join(tmpdir(), 'populi-audit-'))
  const open = () => EventLog.open(folder, { clock: new SystemClock(), logger: silentLogger })
  const log = await open()
  onTestFinished(() => log.close().then(() => rm(folder, { recursive: true })))
  const [audit, fake] = [new AuditRecorder(log, DESK), new FakeControl()]
  return { log, open, audit, fake, control: controlOf(fake, audit).as('page', ALL_CALLS) }
}

test('changes are recorded with their caller, without invite, arguments or variables; questions are not', async () => {
  const { log, control } = await scene()
  await control.status()
  await control.lend({})
  expect(await control.invite({ ttlMs: 1000, role: 'worker' })).toEqual(INVITE)
  const { taskId } = await control.submit(REQUEST)
  await control.cancel(DONE.taskId)
  expect(await control.lend({ on: false })).toHaveProperty('lends')
  expect(entriesOf(log)).toEqual([
    'page|invite.create|worker|done',
    `page|task.submit|${taskId}|done`,
    `page|task.cancel|${DONE.taskId}|done`,
    'page|node.lend_off||done',
  ])
})

test('a new version of a schedule is recorded, and a comparison is not', async () => {
  const { log, fake, control } = await scene()
  fake.schedules = async () => ({ schedules: [], noLeaderSinceUnixMs: undefined })
  const draft = { name: 'photos', settings: { ...REQUEST, cron: '@daily', zone: 'UTC', lateMs: 0 } }
  await control.schedules({ does: 'plan', ...draft })
  await control.schedules({ does: 'add', ...draft, replaces: true })
  expect(entriesOf(log)).toEqual(['page|schedule.add|photos|done'])
})

test('a change that fails is recorded and counted with its code, and the caller gets the error', async () => {
  const { log, audit, fake, control } = await scene()
  const error = new CodedError('node.stopping')
  fake.cancel = () => Promise.reject(error)
  fake.run = () => Promise.reject(error)
  fake.releaseGpu = () => {
    throw error
  }
  await expect(control.cancel(DONE.taskId)).rejects.toBe(error)
  await expect(control.run(REQUEST, async () => undefined, AbortSignal.abort())).rejects.toBe(error)
  await expect(control.releaseGpu({ uuid: 'GPU-1' })).rejects.toBe(error)
  expect(entriesOf(log)).toEqual([
    `page|task.cancel|${DONE.taskId}|node.stopping`,
    'page|task.submit||node.stopping',
    'page|gpu.release|GPU-1|node.stopping',
  ])
  expect(audit.counts.get('gpu.release')).toEqual({ done: 0, failed: 1 })
})

test('an order of another machine is recorded under its name, and an own one not a second time', async () => {
  const { log } = await scene()
  const order = { kind: 'admin', type: 'admin:order_accepted', node: DESK, reason: 'quarantine' } as const
  for (const by of [ATTIC, DESK]) log.record({ ...order, detail: { on: false, by } })
  expect(entriesOf(log)).toEqual(['machine attic|node.quarantine_off|desk|done'])
})

test('an invite is still listed after a flood of tasks and other events, and a restart', async () => {
  const { log, open, control } = await scene()
  await control.invite({ ttlMs: 1000 })
  for (let count = 0; count <= LIMITS.eventsKept; count += 1) {
    await control.submit(REQUEST)
    log.record({ kind: 'link', type: 'link:up' })
  }
  await log.close()
  expect(entriesOf(await open())[0]).toBe('page|invite.create|admin|done')
})

test('a copy counts as done when it is complete, also if its caller has gone by then', async () => {
  const { log, fake, control } = await scene()
  const asked = { from: { node: undefined, path: '/a' }, to: { node: ATTIC, path: 'b' } }
  const copy = () => control.copy(asked, async () => undefined, AbortSignal.abort())
  fake.copy = async () => undefined
  await copy()
  fake.copy = (_, report) => report({ type: 'copied', files: 1, bytes: 1, from: DESK, to: ATTIC, path: 'b' })
  await copy()
  expect(entriesOf(log)).toEqual([
    'page|files.copy|/a to attic:b|operation.cancelled',
    'page|files.copy|/a to attic:b|done',
  ])
})
