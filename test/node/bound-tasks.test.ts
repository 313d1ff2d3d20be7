/** Promise P10 on whole nodes in virtual time. Tasks are submitted on `a`, and a lease lasts 3 s. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { VirtualSteps } from '../../simulations/world/virtual-steps.ts'
import { nodeId, present, silentLogger, unixMs } from '../../src/base/index.ts'
import { statisticsOfTask } from '../../src/features/rollout/node/statistics.ts'
import { createKeepAwake } from '../../src/node/compose.ts'
import { cancelAndWait } from '../../src/node/submitter/cancelling.ts'
import { describeTaskState } from '../../src/node/submitter/explaining.ts'
import { resolveFallbackPolicy } from '../../src/node/submitter/placing.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import { buildTaskView } from '../../src/node/submitter/task-views.ts'
import { deriveMemberTaskId } from '../../src/task/index.ts'
import { done, expel } from './support/expelling.ts'
import { numbered, type Options, printed, TaskScene } from './support/task-scene.ts'

let scene: TaskScene
afterEach(() => scene.judge())

const A = nodeId('a')
const run = (ms: number) => scene.mesh.time.run(ms)
const recordOf = ({ task }: Submission) => task.record
const places = (submission: Submission) => scene.spans(submission.task.taskId).map(({ at }) => at)

/** As `populi submit`. */
const submit = (argv: string[], options: Options = {}) =>
  scene.submit(argv, { attached: false, ...options, ...resolveFallbackPolicy({ ...options, demand: {} }, A) })

async function running(argv: string[], options: Options = {}): Promise<Submission> {
  const submission = submit(argv, options)
  await scene.untilState(submission, 'running')
  return submission
}

async function start(): Promise<void> {
  scene = await TaskScene.start()
  await scene.leadByC()
}

/** Only `a` and `b` remain of five voters. */
async function startWithoutLeader(config = {}): Promise<void> {
  scene = await TaskScene.start(config, {}, ['a', 'b', 'c', 'd', 'e'])
  for (const name of ['c', 'd', 'e']) scene.mesh.kill(name)
  await run(8000)
}

const cancel = (submission: Submission, force: boolean) => {
  const { node, time } = scene.mesh.get('a')
  return done(
    scene.mesh,
    cancelAndWait({ tasks: node.submitter, scheduler: time, stopGraceMs: 500 }, submission, { force }),
  )
}

describe('a running task', () => {
  it('3 voters: with --on it runs to its end while both others sleep, and its result waits', async () => {
    await start()
    const task = await running(['lines', '30', '1000'], { on: 'b' })
    for (const name of ['a', 'c']) scene.mesh.stop(name)
    await run(40_000)
    for (const name of ['a', 'c']) scene.mesh.goOn(name)
    const record = await scene.finish(task)
    expect(record).toMatchObject({ state: 'completed', starts: 1, reason: 'populi_remote_lease_hold' })
    expect(await printed(task)).toBe(numbered(30))
    const [begin, end] = record.runs.map(({ atUnixMs }) => atUnixMs)
    expect(Math.round(((end ?? 0) - (begin ?? 0)) / 1000)).toBe(30)
  })

  it('3 voters: it renews its lease again when the majority is back, so it can still be revoked', async () => {
    await start()
    const task = await running(['forever'], { on: 'b', retries: 2 })
    scene.mesh.stop('a')
    scene.mesh.kill('c')
    await run(20_000)
    scene.mesh.goOn('a')
    await scene.mesh.boot('c')
    await run(20_000)
    const leaseId = present(recordOf(task).attempt?.leaseId, 'its lease')
    expect(scene.leases()).toEqual([leaseId])
    await done(
      scene.mesh,
      scene.mesh.get('c').node.client.execute({ type: 'lease.revoke', leaseId, force: false }, 2000),
    )
    expect(await scene.finish(task)).toMatchObject({ state: 'failed', starts: 1, reason: 'lease_revoked' })
  })

  it('3 voters: a revocation that the worker has missed reaches it through the submitter', async () => {
    await start()
    const task = await running(['forever'], { on: 'b' })
    const leaseId = present(recordOf(task).attempt?.leaseId, 'its lease')
    scene.cut('ab', 'bc')
    await done(
      scene.mesh,
      scene.mesh.get('c').node.client.execute({ type: 'lease.revoke', leaseId, force: false }, 2000),
    )
    await run(10_000)
    scene.mesh.restore('a', 'b')
    expect(await scene.finish(task)).toMatchObject({ state: 'failed', starts: 1, reason: 'lease_revoked' })
    expect(scene.isExecuted(task.task.taskId)).toBe(false)
  })

  it.each([false, true])(
    '3 voters: without --on it moves after a revocation (forced: %s), and says why',
    async (force) => {
      await start()
      const task = await running(['sleep', '20000'])
      const leaseId = present(recordOf(task).attempt?.leaseId, 'its lease')
      await done(
        scene.mesh,
        scene.mesh.get('c').node.client.execute({ type: 'lease.revoke', leaseId, force }, 2000),
      )
      expect(await scene.finish(task)).toMatchObject({ state: 'completed', starts: 2 })
      const reasons = recordOf(task).history.flatMap(({ state, reason }) =>
        state === 'fallback' ? reason : [],
      )
      expect(new Set(reasons)).toEqual(new Set(['lease_revoked']))
    },
  )

  it('3 voters: without --on it moves when its worker dies, also if that was the leader', async () => {
    await start()
    scene.mesh.facts.set('b', { remote_execute: false })
    await run(2000)
    const task = await running(['sleep', '20000'])
    expect([places(task), recordOf(task).attempt?.bound]).toEqual([['c'], undefined])
    for (const other of ['a', 'b']) scene.mesh.silence('c', other)
    await scene.finish(task)
    expect(places(task)).toEqual(['c', 'a'])
  })

  it('3 voters: without --on it is bound when one voter goes, and survives the next', async () => {
    await start()
    const task = await running(['sleep', '30000'])
    const [worker] = places(task)
    scene.mesh.kill(worker === 'b' ? 'c' : 'b')
    await run(3000)
    expect(describeTaskState(recordOf(task))).toContain(`it is bound to ${worker} because`)
    scene.mesh.stop('a')
    await run(40_000)
    scene.mesh.goOn('a')
    expect(await scene.finish(task)).toMatchObject({ state: 'completed', starts: 1 })
  })

  it('3 voters: a restarted submitter does not move it, because its journal may lack a binding', async () => {
    await start()
    scene.mesh.facts.set('c', { remote_execute: false })
    await run(2000)
    const task = await running(['forever'])
    await run(2000)
    expect([places(task), recordOf(task).attempt?.bound]).toEqual([['b'], undefined])
    scene.mesh.kill('a')
    scene.mesh.stop('b')
    await scene.mesh.boot('a')
    await run(40_000)
    expect(places(task)).toEqual(['b'])
    scene.mesh.goOn('b')
    await run(10_000)
  })

  it('3 voters: it is bound when its worker reaches the submitter, but gets no renewal', async () => {
    await start()
    const task = await running(['sleep', '30000'])
    expect(recordOf(task).attempt?.bound).toBeUndefined()
    scene.mesh.get(present(places(task)[0], 'a worker')).node.client.execute = () =>
      new Promise(() => undefined)
    await run(10_000)
    expect(recordOf(task).attempt?.bound).toBe('not_renewed')
    expect(await scene.finish(task)).toMatchObject({ state: 'completed', starts: 1 })
  })

  it('3 voters: a submitter that is about to sleep binds it', async () => {
    await start()
    const task = await running(['sleep', '30000'])
    const { node, time } = scene.mesh.get('a')
    const parts = {
      config: { keepsAwake: true },
      scheduler: time,
      logger: silentLogger,
      events: { listen: () => undefined },
    }
    let announce: (() => void) | undefined
    createKeepAwake(parts as never, node, (kind, { sleepAnnounced }) => {
      if (kind === 'delay') announce = sleepAnnounced
      return () => {
        if (kind === 'delay') announce = undefined
      }
    }).notice()
    await scene.mesh.time.until('the node can delay a suspend', () => announce !== undefined)
    announce?.()
    await scene.mesh.time.until('the machine may sleep', () => announce === undefined)
    const others = ['a', places(task)[0] === 'b' ? 'c' : 'b']
    for (const name of others) scene.mesh.stop(name)
    await run(40_000)
    for (const name of others) scene.mesh.goOn(name)
    expect(await scene.finish(task)).toMatchObject({
      state: 'completed',
      attempt: { bound: 'submitter_leaves' },
    })
    expect(places(task)).toHaveLength(1)
  })

  it.each(['none', 'local'] as const)(
    '3 voters: with --fallback %s it stops with its lease',
    async (fallback) => {
      await start()
      const task = await running(['forever'], { on: 'b', fallback })
      for (const name of ['a', 'c']) scene.mesh.stop(name)
      await run(4000)
      expect(scene.isExecuted(task.task.taskId)).toBe(false)
    },
  )

  it('3 voters: a quarantine ends it within one lease', async () => {
    await start()
    const task = await running(['forever'], { on: 'b' })
    const order = {
      field: 'quarantine',
      subject: scene.mesh.get('b').peer,
      on: true,
      reason: 'test',
    } as const
    await done(scene.mesh, scene.mesh.get('a').node.orders.give(order))
    await run(3500)
    expect(recordOf(task)).toMatchObject({ state: 'failed', reason: 'quarantined' })
  })

  it('3 voters: the start of a task keeps its time over a restart of its submitter', async () => {
    await start()
    const before = await running(['forever'], { on: 'a' })
    await run(60_000)
    const after = await scene.restart(before.task.taskId)
    await scene.mesh.time.until('it has begun again', () => recordOf(after).starts === 2)
    const { runs, createdUnixMs } = recordOf(after)
    expect(runs.map(({ atUnixMs }) => Math.round((atUnixMs - createdUnixMs) / 60_000))).toEqual([0, 1])
  })
})

describe('5 voters, three off', () => {
  it.each([
    ['run --on', { on: 'b', attached: true }],
    ['submit --on', { on: 'b' }],
    ['submit', {}],
  ])('%s starts at once on the other machine, and goes on', async (_, options) => {
    await startWithoutLeader()
    const task = submit(['lines', '10', '1000'], options)
    await run(200)
    expect(places(task)).toEqual(['b'])
    const record = await scene.finish(task)
    expect(record).toMatchObject({ state: 'completed', starts: 1, reason: 'bound_without_lease' })
    expect(await printed(task)).toBe(numbered(10))
    expect(statisticsOfTask(record, A).owner).toBeUndefined()
  })

  it('the retries of a task are told apart without leases', async () => {
    await startWithoutLeader()
    const task = submit(['fail', '10'], { on: 'b', retries: 2 })
    expect(await scene.finish(task)).toMatchObject({ state: 'failed', starts: 3, refusedResults: 0 })
  })

  it('an attached task that loses its worker runs at home only when the worker has stopped', async () => {
    await startWithoutLeader()
    const task = await running(['sleep', '20000'], { attached: true })
    scene.mesh.silence('a', 'b')
    expect(await scene.finish(task)).toMatchObject({ state: 'completed' })
    expect(places(task)).toEqual(['b', 'a'])
  })

  it.each([
    ['lease.bind is off at the submitter', 'a', { bindsTasks: false }],
    ['lease.bind is off at the worker', 'b', { bindsTasks: false }],
  ])('%s: the task waits for a lease, and says so', async (_, name, config) => {
    await startWithoutLeader()
    scene.mesh.kill(name)
    await scene.mesh.boot(name, config)
    await run(8000)
    const task = submit(['sleep', '10'], { on: 'b' })
    await run(20_000)
    expect(recordOf(task).history.at(-1)).toMatchObject({ state: 'leasing', reason: 'lease_unavailable' })
  })
})

describe('3 voters: the worker of a bound task is out of reach', () => {
  async function away(options: Options = {}, argv = ['lines', '20', '1000']): Promise<Submission> {
    await start()
    const task = await running(argv, { on: 'b', ...options })
    await run(2500)
    scene.cut('ab', 'bc')
    await run(10_000)
    return task
  }

  it.each([{}, { on: undefined, fallback: 'wait' }] as const)(
    'with %j the task waits, and its late result counts',
    async (options) => {
      await start()
      scene.mesh.facts.set('c', { remote_execute: false })
      await run(2000)
      const task = await running(['fail', '5000'], { on: 'b', ...options })
      scene.cut('ab', 'bc')
      await run(60_000)
      expect(buildTaskView(recordOf(task))).toMatchObject({ state: 'running', reason: 'worker_away' })
      expect(describeTaskState(recordOf(task))).toMatch(/out of reach since 2\d{3}-/)
      scene.heal()
      expect(describeTaskState(await scene.finish(task))).toBe('has failed on b with exit code 3')
      expect(recordOf(task)).toMatchObject({ reason: 'populi_remote_lease_hold', refusedResults: 0 })
    },
  )

  it('a cancel is recorded, survives a restart, and is delivered later', async () => {
    const before = await away({}, ['forever'])
    await expect(cancel(before, false)).rejects.toMatchObject({ code: 'task.cancel_pending' })
    const task = await scene.restart(before.task.taskId)
    scene.mesh.link('a', 'b', false)
    await run(10_000)
    expect(task.isEnded).toBe(false)
    scene.heal()
    expect(await scene.finish(task)).toMatchObject({ state: 'cancelled', outcome: { quiet: true } })
  })

  it('cancel --force ends the task at once; the worker stops when it is back, and its output is kept', async () => {
    const task = await away()
    await cancel(task, true)
    expect(buildTaskView(recordOf(task))).toMatchObject({ state: 'cancelled', mayBeRunning: true })
    scene.heal()
    await run(3000)
    expect(scene.isExecuted(task.task.taskId)).toBe(false)
    expect(buildTaskView(recordOf(task)).mayBeRunning).toBeUndefined()
    expect(await printed(task, 1)).toBe(numbered(12))
  })

  it('its deadline still ends it', async () => {
    await start()
    const deadlineUnixMs = unixMs(scene.mesh.get('a').time.wall() + 8000)
    const task = await running(['forever'], { on: 'b', deadlineUnixMs })
    scene.cut('ab', 'bc')
    expect(await scene.finish(task)).toMatchObject({ state: 'failed', reason: 'timed_out' })
    expect(scene.isExecuted(task.task.taskId)).toBe(false)
  })

  it('an expulsion gives the promise up', async () => {
    await start()
    scene.mesh.facts.set('c', { remote_execute: false })
    await run(2000)
    const task = await running(['sleep', '5000'], { fallback: 'wait' })
    scene.mesh.kill('b')
    await run(10_000)
    await expel(scene.mesh, 'a', 'b')
    expect(await scene.finish(task)).toMatchObject({ state: 'completed' })
    expect(
      recordOf(task)
        .history.map(({ detail }) => detail)
        .join(),
    ).toContain('b was expelled')
  })
})

describe('3 voters: the worker restarts', () => {
  async function reboot(): Promise<void> {
    scene.mesh.kill('b')
    await run(20_000)
    await scene.mesh.boot('b')
  }

  it('a task with --retries waits for it and begins again, without using a retry', async () => {
    await start()
    const task = await running(['sleep', '5000'], { on: 'b', retries: 3 })
    await run(500)
    await reboot()
    await run(3000)
    expect(recordOf(task).starts).toBe(2)
    expect(await scene.finish(task)).toMatchObject({ state: 'completed', retries: { failedOn: [] } })
  })

  it.each([
    ['with --on', { on: 'b' }, {}, 1],
    ['with --on and a requirement', { on: 'b' }, { labels: ['nas'] }, 2],
    [
      'with --on, a requirement and --restart never',
      { on: 'b' },
      { labels: ['nas'], restart: 'never' as const },
      1,
    ],
    ['on its submitter', { on: 'a' }, {}, 2],
    ['on its submitter, with --restart never', { on: 'a' }, { restart: 'never' as const }, 1],
    ['without --on', {}, {}, 2],
    ['without --on, with --restart never', {}, { restart: 'never' as const }, 1],
    ['with --retries and --restart never', { on: 'b', retries: 2 }, { restart: 'never' as const }, 1],
  ])('how often a task starts %s', async (name, options, resources, starts) => {
    await start()
    for (const one of 'abc')
      scene.mesh.facts.set(one, {
        capabilities: { labels: ['nas'] },
      })
    await run(2000)
    const request = { ...options, demand: { resources } }
    const task = scene.submit(['sleep', '5000'], {
      attached: false,
      ...request,
      ...resolveFallbackPolicy(request, A),
    })
    await scene.untilState(task, 'running')
    await run(500)
    const [worker = ''] = places(task)
    scene.mesh.kill(worker)
    await run(20_000)
    await scene.mesh.boot(worker)
    const { state, error = '' } = await scene.finish(
      scene.mesh.get('a').node.submitter.find(task.task.taskId),
    )
    expect([places(task).length, state]).toEqual([starts, starts === 1 ? 'failed' : 'completed'])
    expect(error.includes('--restart never')).toBe(name.includes('never'))
  })

  it('a bound task does not wait for a lease that its worker has failed to release', async () => {
    scene = await TaskScene.start({ leaseTtlMs: 120_000 })
    await scene.leadByC()
    const task = await running(['sleep', '60000'], { on: 'b', retries: 1 })
    await run(2000)
    scene.mesh.kill('b')
    await scene.mesh.boot('b')
    scene.mesh.get('b').node.client.stop()
    await run(10_000)
    expect(recordOf(task)).toMatchObject({ state: 'running', starts: 2, attempt: { serial: 2 } })
    await scene.finish(task)
    await run(120_000)
  })

  it('a task with --restart always outlasts 12 crashes, and its folder is freed after a cancel that the worker has missed', async () => {
    await start()
    await run(2000)
    const demand = { resources: { restart: 'always' as const } }
    const folder = { path: '/notes', also: [], deletes: false }
    const task = scene.submit(['fail', '5000'], { on: 'b', attached: false, mayBind: true, demand, folder })
    for (let count = 0; count < 12; count++) {
      await run(4000)
      scene.mesh.kill('b')
      await scene.mesh.boot('b')
    }
    const [collect, release] = [vi.fn(), vi.fn()]
    const spy = () => {
      const hooks = new VirtualSteps(scene.mesh.time).createHooks({ collect })
      scene.mesh.get('b').node.hooks.add({ ...hooks, idleCopies: { recover: collect, release } })
    }
    spy()
    await run(60_000)
    await scene.untilState(task, 'queued')
    expect(recordOf(task).starts).toBeGreaterThan(12)
    expect([collect.mock.calls, release.mock.calls]).toEqual([[], []])
    scene.mesh.kill('b')
    await cancel(task, false)
    await scene.mesh.boot('b')
    spy()
    await run(30_000)
    expect(release).toHaveBeenCalledOnce()
  })

  it('a task with --fallback wait waits for a worker that was shut down in order', async () => {
    await start()
    const task = await running(['sleep', '5000'], { fallback: 'wait' })
    const worker = present(recordOf(task).attempt, 'an attempt').nodeId
    await done(scene.mesh, scene.mesh.get(worker).node.stop(new Promise(() => undefined)))
    scene.mesh.kill(worker)
    await run(20_000)
    expect(recordOf(task).state).toBe('queued')
    await scene.mesh.boot(worker)
    await scene.finish(task)
    expect(places(task)).toEqual([worker, worker])
  })

  it('a task that was bound to it does not begin again at its submitter', async () => {
    await start()
    const task = await running(['sleep', '5000'])
    const worker = present(recordOf(task).attempt, 'an attempt').nodeId
    await done(scene.mesh, scene.mesh.get('a').node.binder.bindAll())
    await run(500)
    scene.mesh.kill(worker)
    await run(20_000)
    await scene.mesh.boot(worker)
    await scene.finish(task)
    expect(places(task)).toHaveLength(2)
    expect(places(task)).not.toContain('a')
  })

  it('a task without them fails with that reason', async () => {
    await start()
    const task = await running(['sleep', '5000'], { on: 'b' })
    await run(500)
    await reboot()
    expect(await scene.finish(task)).toMatchObject({
      state: 'failed',
      error: expect.stringContaining('was restarted'),
    })
  })

  it.each([0, 1, 2, 5])(
    'members of an array that never began wait for it (it is off %i ms after its last end)',
    async (ms) => {
      await start()
      const array = submit(['sleep', '1000'], { on: 'b', array: { indices: [[1, 8]], atOnce: 2 } })
      await run(500)
      const stopped = scene.mesh.get('b').node.worker.stop()
      await done(scene.mesh, stopped)
      await run(ms)
      await reboot()
      await scene.finish(array)
      const members = [0, 1, 2, 3, 4, 5, 6, 7].map((at) =>
        scene.mesh.get('a').node.submitter.find(deriveMemberTaskId(array.task.taskId, at)),
      )
      expect(members.map((member) => recordOf(member).state)).toEqual([
        'failed',
        'failed',
        ...Array(6).fill('completed'),
      ])
    },
  )
})

it('3 voters: the output of an attempt that ends after its task has moved is kept apart', async () => {
  await start()
  const task = await running(['lines', '4', '300'], { on: 'b', fallback: 'local' })
  await run(700)
  scene.cut('ab', 'bc')
  const record = await scene.finish(task)
  scene.heal()
  await run(3000)
  expect(recordOf(task)).toMatchObject({ state: 'completed', attempt: record.attempt, finalResults: 1 })
  expect(recordOf(task).earlier).toMatchObject([{ number: 1, nodeId: 'b', outcome: { exitCode: 0 } }])
  const restarted = await scene.restart(task.task.taskId)
  expect(await printed(restarted, 1)).toBe(numbered(4))
})

it.each([
  ['waits for its machine', ['sleep', '60000'], {}, true],
  ['moves if it has checkpoints', ['sleep', '60000'], { checkpoint: 'ck' }, false],
  ['moves if it does work of its own', ['lines', '60', '1000'], {}, false],
])('3 voters: after an `exec` and a crash of its worker, a task %s', async (_, argv, more, stays) => {
  await start()
  const task = await running(argv, { folder: { path: '/notes', also: [], deletes: false, ...more } })
  const worker = present(recordOf(task).attempt, 'an attempt').nodeId
  const inside = `${task.task.taskId}-${recordOf(task).attempt?.leaseId}`
  expect(await scene.finish(scene.submit(['sleep', '10'], { on: worker, inside }))).toMatchObject({
    state: 'completed',
  })
  await run(2000)
  expect(recordOf(task).attempt?.bound).toBe(stays ? 'entered' : undefined)
  scene.mesh.kill(worker)
  await run(20_000)
  await scene.mesh.boot(worker)
  await scene.finish(task)
  expect(places(task).map((at) => at === worker)).toEqual([true, stays])
})
