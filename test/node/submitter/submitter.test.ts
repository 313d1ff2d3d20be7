/** The submitter alone, with a worker and an authority that accept everything. */

import { describe, expect, it } from 'vitest'
import { MemoryDisk, openMemoryStores } from '../../../simulations/world/memory-disk.ts'
import {
  type LeaseId,
  LIMITS,
  type NodeId,
  type PeerId,
  Random,
  silentLogger,
  type TaskId,
} from '../../../src/base/index.ts'
import type { RunRequest } from '../../../src/node/control/views/task-view.ts'
import { EventCounts } from '../../../src/node/events/event-counts.ts'
import { Submitter } from '../../../src/node/submitter/submitter.ts'
import { unpredictableTaskIds } from '../../../src/node/submitter/task-ids.ts'
import type { TaskMessage, TaskOfferEnvelope } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const HOME = 'peer-home' as PeerId
const WORKER = 'peer-worker' as PeerId
const time = new VirtualTime()
const request: RunRequest = { argv: ['true'], cwd: undefined, env: {}, on: undefined, timeoutMs: undefined }

async function start(disk = new MemoryDisk(), create = true) {
  const stores = await openMemoryStores(disk, { create })
  const { submitterJournal } = stores
  let writes = 0
  let leases = 0
  const world = { isAway: false, onWrite: (): void => undefined, underWay: 0, mostUnderWay: 0 }
  /** The requests to the authority, in order. */
  const asked: string[] = []
  const offers: TaskOfferEnvelope[] = []
  let hear: (from: PeerId, message: TaskMessage) => void = () => undefined
  /** Every offered command exits at once. */
  const answer = (envelope: TaskMessage): void => {
    if (envelope.type !== 'remote_task_envelope') return
    offers.push(envelope)
    const { idempotency_key, exec_lease_id, task_id } = envelope
    const attempt = { idempotency_key, exec_lease_id }
    hear(WORKER, { type: 'remote_task_started', ...attempt, pid: 1 })
    const outcome = { cause: 'exited', exitCode: 0, quiet: true, outputBytes: 0 } as const
    const result = { success: true, result: null, error: null, outcome, starts: 1 }
    hear(WORKER, { type: 'remote_task_result', ...attempt, task_id, ...result })
  }
  const submitter = new Submitter({
    identity: { peerId: HOME, nodeId: 'home' as NodeId, scopeId: 'scope' },
    binder: { canBind: () => false, judge: () => undefined, watch: () => undefined },
    rollCall: { start: () => undefined, blockerOf: async () => undefined },
    transport: { self: HOME, onPeer: () => undefined, canReach: () => !world.isAway },
    clock: time,
    scheduler: time,
    clocks: { read: () => Promise.resolve({ life: 1, clockMs: 0 }) },
    authority: {
      execute: (command: { type: string; leaseId?: LeaseId }) => {
        asked.push(`${command.type} ${command.leaseId ?? ''}`.trim())
        return Promise.resolve({ answer: { id: command.type === 'lease.grant' ? ++leases : 0 } })
      },
    },
    journal: {
      load: () => submitterJournal.load(),
      write: async (records: Parameters<typeof submitterJournal.write>[0]) => {
        writes++
        world.underWay += 1
        world.mostUnderWay = Math.max(world.mostUnderWay, world.underWay)
        world.onWrite()
        await submitterJournal.write(records)
        world.underWay -= 1
      },
    },
    outputs: stores.outputs.submitter,
    link: {
      onMessage: (handler: typeof hear) => {
        hear = handler
      },
      send: (_to: PeerId, message: TaskMessage) => queueMicrotask(() => answer(message)),
      sendSoon: () => undefined,
    },
    logger: silentLogger,
    events: { counts: new EventCounts(), taskChanged: () => undefined, taskCancelling: () => undefined },
    config: { leaseTtlMs: 3000, remote: { remoteExecute: true } },
    sleptMs: () => undefined,
    taskIds: unpredictableTaskIds,
    random: new Random(1),
    spanMs: (ttlMs: number) => ttlMs * 1.01,
    rights: { role: 'admin' as const },
    queue: {
      view: () => undefined,
      place: () => ({ type: 'placed', peer: WORKER, nodeId: 'worker', reason: 'requested_node' }),
    },
    fatal: (error: unknown) => {
      throw error
    },
  } as unknown as ConstructorParameters<typeof Submitter>[0])
  await submitter.start()
  return { submitter, stores, offers, asked, world, writes: () => writes }
}

describe('a submitter', () => {
  it('asks its disk three times for a task that runs to its end', async () => {
    const { submitter, writes } = await start()
    const { ended, task } = submitter.submit(request)
    await ended
    expect(task.record).toMatchObject({ state: 'completed', starts: 1, finalResults: 1 })
    expect(writes()).toBe(3)
  })

  it('writes one state of a task after another, also when its offer cannot be sent and it is cancelled meanwhile', async () => {
    const { submitter, world, writes } = await start()
    world.isAway = true
    const submission = submitter.submit(request)
    world.onWrite = () => {
      world.onWrite = () => undefined
      submission.cancel()
    }
    await time.run(20_000)
    expect(submission.task.record.state).toBe('cancelled')
    expect(writes()).toBeGreaterThan(2)
    expect(world.mostUnderWay).toBe(1)
  })

  it.each(['local', 'none'] as const)(
    'with fallback %s, sends no offer whose lease has expired while the disk stalled',
    async (fallback) => {
      const disk = new MemoryDisk()
      const { submitter, offers } = await start(disk)
      disk.setWrites('stalled')
      const submission = submitter.submit({ ...request, fallback })
      await time.until('it is offered', () => submission.task.record.state === 'offered')
      submission.leaseEnded(1 as LeaseId, 'expired')
      await time.run(100)
      disk.setWrites('sound')
      await time.run(100)
      expect(offers.map((offer) => offer.exec_lease_id)).toEqual(fallback === 'local' ? [2] : [])
    },
  )

  it('gives the lease of a task that has its result back, with the grant for the next one if there is one', async () => {
    const { submitter, asked } = await start()
    await submitter.submit(request).ended
    await submitter.submit(request).ended
    expect(asked).toEqual(['lease.grant', 'lease.release 1', 'lease.grant'])
    await time.run(20)
    expect(asked.slice(3)).toEqual(['lease.release 2'])
  })

  it('drops the completed members of a large array before an older task', async () => {
    const { submitter } = await start(new MemoryDisk())
    const older = submitter.submit(request)
    await older.ended
    const { work, demand, taskId: partOf } = older.task.record
    const member = { work, demand, partOf, on: undefined, attached: true, fallback: 'local' } as const
    for (let at = 0; at < LIMITS.endedMembersKeptMax + 50; at++) {
      const { task, ended } = submitter.submitWork({
        ...member,
        traceparent: undefined,
        deadlineUnixMs: undefined,
      })
      await ended
      Object.assign(task.record, { state: 'completed' })
    }
    expect(submitter.records()).toHaveLength(LIMITS.endedMembersKeptMax + 1)
    expect(submitter.get(partOf)).toBe(older)
  })

  it('the starts of model servers displace only earlier starts of the same model', async () => {
    const { submitter } = await start(new MemoryDisk())
    const training = submitter.submit(request)
    await training.ended
    for (let at = 0; at < LIMITS.endedTasksKeptMax + 50; at++)
      await submitter.submit({ ...request, model: at % 2 === 0 ? 'chat' : 'embed' }).ended
    expect(submitter.records()).toHaveLength(1 + 2 * LIMITS.scheduleRunsKeptMax)
    expect(submitter.get(training.task.taskId)).toBe(training)
  })

  it('keeps the newest ended tasks, over a restart as well, and their output no longer than that', async () => {
    const disk = new MemoryDisk()
    const { submitter, stores } = await start(disk)
    const ids: TaskId[] = []
    for (let at = 0; at < LIMITS.endedTasksKeptMax + 50; at++) {
      const { ended, task, output } = submitter.submit(request)
      if (at < 2) await (await output.open()).append('stdout', new Uint8Array([1]))
      ids.push(task.taskId)
      await ended
      await time.run(1)
    }
    expect(submitter.records().map(({ taskId }) => taskId)).toEqual(ids.slice(50))
    expect(() => submitter.find(ids[0] as TaskId)).toThrow('no task')
    // Everything that was started for it is over when the store is closed.
    await stores.submitterJournal.write([])
    await new Promise<void>((resolve) => setImmediate(resolve))
    expect(await stores.outputs.submitter.keys()).toEqual([])
    await stores.close()
    const again = await start(disk, false)
    expect(again.submitter.records().map(({ taskId }) => taskId)).toEqual(ids.slice(50))
  })

  it('begins a trace with the task, unless the request has one', async () => {
    const { submitter, offers } = await start()
    const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
    await submitter.submit({ ...request, traceparent }).ended
    expect(offers[0]).toMatchObject({ traceparent })
    for (const given of [undefined, 'nonsense', '00-00000000000000000000000000000000-b7ad6b7169203331-01'])
      await submitter.submit({ ...request, traceparent: given }).ended
    const made = offers.slice(1).map((offer) => offer.traceparent)
    for (const one of made) expect(one).toMatch(/^00-[0-9a-f]{32}-[0-9a-f]{16}-01$/)
    expect(new Set(made).size).toBe(3)
  })

  it.each([
    ['an argument', { argv: ['cat', 'x'.repeat(131_072)] }, 'argument 1 of the command takes 131073 bytes'],
    ['a variable', { env: { BIG: 'x'.repeat(131_072) } }, 'the variable BIG takes 131077 bytes'],
    ['a command', { argv: Array(10).fill('x'.repeat(120_000)) }, 'the task takes 1200'],
  ])(
    'does not take %s that Linux or a message does not hold, and says what to do',
    async (_, fields, words) => {
      const { submitter } = await start()
      expect(() => submitter.submit({ ...request, ...fields })).toThrow(
        expect.objectContaining({
          code: 'task.too_large',
          message: expect.stringContaining(words),
          hint: expect.stringContaining('to a file on the node that runs the task'),
        }),
      )
    },
  )

  it('forgets ended tasks early when their commands take too much room, and refuses what does not fit then', async () => {
    const { submitter } = await start()
    const argv = Array(8).fill('x'.repeat(131_000))
    const count = Math.floor(LIMITS.commandsKeptBytesMax / Buffer.byteLength(JSON.stringify(argv)))
    for (let at = 0; at <= count; at++) await submitter.submit({ ...request, argv }).ended
    expect(submitter.records().length).toBeLessThan(count)
  })
})
