/** The first span of a lease begins with a clock reading that is older than the request for the grant (ADR 0017). */
import { beforeEach, describe, expect, test } from 'vitest'
import {
  CodedError,
  decode,
  encode,
  LIMITS,
  type PeerId,
  silentLogger,
  taskId,
} from '../../../src/base/index.ts'
import { WorkerClockCache } from '../../../src/node/peers/worker-clocks.ts'
import { LeaseReleaseBatcher } from '../../../src/node/submitter/lease-returns.ts'
import type { SubmitterContext } from '../../../src/node/submitter/submitter-context.ts'
import { TaskLease } from '../../../src/node/submitter/task-lease.ts'
import { clockReadingSchema, type SubmitterEvent } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const WORKER = 'worker' as PeerId

let time: VirtualTime
/** The requests and their receivers, in order. */
let asked: string[]
let isSilent: boolean
let lose: () => void
let clocks: WorkerClockCache
let serve: () => Promise<Uint8Array>

beforeEach(() => {
  time = new VirtualTime()
  asked = []
  isSilent = false
  clocks = new WorkerClockCache({
    rpc: {
      handle: ({ output }, handler) => {
        serve = async () => output.encode((await handler(undefined as never, WORKER)) as never)
      },
      request: async (peer, { output }) => {
        asked.push('clock')
        if (isSilent) throw new CodedError('net.disconnected', { peer })
        return output.decode(encode({ life: 3, clockMs: time.now(), wallMs: 0 }), 'answer')
      },
    },
    transport: {
      onPeer: (handler) => {
        lose = () => handler({ type: 'disconnected', peer: WORKER, byPeer: true })
      },
    },
    clock: time,
    life: 7,
  })
})

describe('the clocks of workers', () => {
  test('a reading does for the next moments; a later one, or one of another life, is asked for', async () => {
    const first = await clocks.read(WORKER, 100)
    expect(first).toEqual({ life: 3, clockMs: time.now() })
    await time.run(100)
    expect(await clocks.read(WORKER, 100)).toEqual(first)
    await time.run(1)
    expect((await clocks.read(WORKER, 100)).clockMs).toBe(time.now())
    lose()
    await clocks.read(WORKER, 100)
    expect(asked).toHaveLength(3)
  })

  test('a worker that did not answer is asked again', async () => {
    isSilent = true
    await expect(clocks.read(WORKER, 100)).rejects.toThrow()
    isSilent = false
    await expect(clocks.read(WORKER, 100)).resolves.toMatchObject({ life: 3 })
  })

  test('this node tells its own clock and life', async () => {
    expect(decode(clockReadingSchema, await serve(), 'reading')).toEqual({ life: 7, clockMs: time.now() })
  })
})

describe('a lease for a task', () => {
  function ask(): Promise<SubmitterEvent> {
    return new Promise((tell) => {
      const execute = async ({ ttlMs }: { ttlMs: number }) => {
        asked.push(`grant for ${ttlMs}`)
        // The answer takes a while. That time does not count as part of the span.
        await new Promise<void>((resolve) => time.after(500, resolve))
        return { answer: { id: 9 } }
      }
      const returns = new LeaseReleaseBatcher(time)
      const events = { counts: { leaseGrant: { observe: () => undefined } } }
      const context = {
        authority: { execute },
        clock: time,
        clocks,
        events,
        returns,
        rollCall: { blockerOf: async () => undefined },
        binder: { canBind: () => false, judge: () => undefined },
        scheduler: time,
      }
      const lease = new TaskLease({
        context: context as unknown as SubmitterContext,
        record: () => ({ taskId: taskId('1') }) as never,
        ttlMs: 120_000,
        logger: silentLogger,
        tell,
      })
      lease.ask(WORKER, false)
    })
  }

  test('is asked for after the clock was read, counts from there, and begins short', async () => {
    const from = time.now()
    const event = ask()
    await time.run(1000)
    expect(await event).toEqual({
      type: 'lease-granted',
      leaseId: 9,
      ttlMs: 120_000,
      start: { life: 3, clockMs: from, ttlMs: LIMITS.firstLeaseTtlMsMax },
    })
    expect(asked).toEqual(['clock', `grant for ${LIMITS.firstLeaseTtlMsMax}`])
  })

  test('is not asked for when the worker does not tell its clock', async () => {
    isSilent = true
    expect(await ask()).toMatchObject({ type: 'holder-barred', reason: 'worker_lost' })
    expect(asked).toEqual(['clock'])
  })
})
