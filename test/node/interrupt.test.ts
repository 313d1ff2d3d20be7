/** Ctrl-C in `populi run`, in virtual time. Leases last 3 s, which is much less than the commands need to save. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LIMITS, present } from '../../src/base/index.ts'
import { cancelLatenciesMsOf } from '../../src/features/rollout/node/statistics.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import { GroupScene } from './support/group-scene.ts'
import { type Options, printed, TaskScene } from './support/task-scene.ts'

const SAVE_MS = 20_000

describe('3 voters: an interrupted task', () => {
  let scene: TaskScene

  beforeEach(async () => {
    scene = await TaskScene.start()
    await scene.leadByC()
  })

  afterEach(() => scene.judge())

  async function saving(options: Options = {}, argv = ['saves', String(SAVE_MS)]): Promise<Submission> {
    const task = await scene.running(argv, options)
    task.interrupt()
    await scene.mesh.time.run(1000)
    expect(scene.isExecuted(task.task.taskId)).toBe(true)
    return task
  }

  async function expectEndWithin(ms: number, task: Submission): Promise<void> {
    await scene.mesh.time.until('it has ended', () => task.isEnded, ms)
    expect(scene.isExecuted(task.task.taskId)).toBe(false)
    expect(task.task.record).toMatchObject({ state: 'cancelled', isInterrupted: true, starts: 1 })
  }

  async function expectSaved(task: Submission): Promise<void> {
    await expectEndWithin(SAVE_MS + 1000, task)
    expect(task.task.record.outcome).toMatchObject({ cause: 'cancelled', exitCode: 0, quiet: true })
  }

  it.each([
    ['attached', {}],
    ['detached', { attached: false }],
    ['on its submitter', { on: 'a' }],
  ])('%s: saves for longer than its lease, and does not count for the gate `cancel`', async (_, options) => {
    const task = await saving(options)
    await expectSaved(task)
    expect(cancelLatenciesMsOf(task.task.record)).toEqual([])
  })

  it('loses none of the output that it prints while it saves', async () => {
    const task = await saving({}, ['saves', '2000', '128', '65536'])
    await scene.finish(task)
    expect((await printed(task)).length).toBe(128 * 65_536)
  })

  it('goes on saving when its reader leaves, and when the cancel is repeated after a reconnect', async () => {
    const task = await saving()
    task.abandon()
    scene.cut('ab')
    await scene.mesh.time.run(200)
    scene.heal()
    await expectSaved(task)
  })

  it('goes on saving over a restart of its submitter, if it is detached', async () => {
    const { task } = await saving({ attached: false })
    await expectSaved(await scene.restart(task.taskId))
  })

  it('ends at once after a plain cancel', async () => {
    const task = await saving()
    task.cancel()
    await expectEndWithin(200, task)
  })

  it('ends at its deadline', async () => {
    const deadlineUnixMs = scene.mesh.get('a').time.wall() + 3000
    await expectEndWithin(2500, await saving({ deadlineUnixMs } as Options))
  })

  it('ends at its time limit', async () => {
    await expectEndWithin(2500, await saving({ timeoutMs: 3000 }))
  })

  it('ends within one lease after a quarantine', async () => {
    const task = await saving({ attached: false })
    const order = {
      field: 'quarantine',
      subject: scene.mesh.get('b').peer,
      on: true,
      reason: 'test',
    } as const
    void scene.mesh.get('a').node.orders.give(order)
    await expectEndWithin(3500, task)
  })

  it('ends at once when its worker stops', async () => {
    const task = await saving()
    void scene.mesh.get('b').node.worker.stop()
    await expectEndWithin(200, task)
  })

  it('is reported as ended only when a silent worker must have stopped', async () => {
    const task = await saving()
    await scene.mesh.time.run(5000)
    scene.mesh.silence('a', 'b')
    await expectEndWithin(3500, task)
  })

  it('gets no renewals of its submitter after the limit', async () => {
    const task = await saving({}, ['saves', '600000'])
    await expectEndWithin(LIMITS.execInterruptMsMax + 3500, task)
  })

  it('is not interrupted after a plain cancel', async () => {
    const task = await scene.running(['saves', String(SAVE_MS)])
    task.cancel()
    task.interrupt()
    await scene.mesh.time.until('it has ended', () => task.isEnded, 200)
    expect(task.task.record.isInterrupted).toBeUndefined()
    expect(cancelLatenciesMsOf(task.task.record)).toHaveLength(1)
  })
})

describe('3 machines: an interrupted group', () => {
  let scene: GroupScene
  let group: Submission

  beforeEach(async () => {
    scene = await GroupScene.start()
    group = await scene.running(['forever', `saves ${SAVE_MS}`], { attached: true })
    group.interrupt()
    await scene.mesh.time.run(SAVE_MS / 2)
  })

  afterEach(() => scene.judge())

  it('lets one member save although the other has ended', async () => {
    expect(scene.executing()).toEqual(['c'])
    const record = await scene.finish(group)
    expect(record).toMatchObject({ state: 'cancelled', isInterrupted: true })
    const member = scene.mesh.get('a').node.submitter.find(present(record.group?.members[1], 'rank 1').taskId)
    expect(member.task.record).toMatchObject({ isInterrupted: true, outcome: { exitCode: 0 } })
  })

  it('ends at once after a plain cancel', async () => {
    group.cancel()
    await scene.mesh.time.until('it has ended', () => group.isEnded, 200)
    expect(scene.executing()).toEqual([])
  })
})
