import { once } from 'node:events'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { ExportQueue } from '../../../src/features/otel/node/export-queue.ts'
import type { OtlpPostResult } from '../../../src/features/otel/node/otlp-post.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'

const TAKEN: OtlpPostResult = { type: 'taken', rejected: 0 }
const AWAY: OtlpPostResult = { type: 'later', why: 'away', afterMs: 0 }
const items = (count: number): readonly string[] => Array.from({ length: count }, () => '{}')

function scene(answer: (stop: AbortSignal) => OtlpPostResult | Promise<OtlpPostResult>) {
  const time = new VirtualTime()
  const begin = time.now()
  const posts: string[] = []
  const problems: string[] = []
  const post = async (batch: readonly string[], stop: AbortSignal): Promise<OtlpPostResult> => {
    posts.push(`${batch.length} at ${Math.round((time.now() - begin) / 1000)} s`)
    return answer(stop)
  }
  const queue = new ExportQueue({ scheduler: time, post, onProblem: (why) => problems.push(why) })
  return { time, posts, problems, queue }
}

test('items of one second share requests, and an empty queue sends nothing', async () => {
  const { time, posts, queue } = scene(() => TAKEN)
  for (const count of [1000, 30]) queue.add(items(count))
  await time.run(60_000)
  expect(posts).toEqual(['512 at 1 s', '512 at 1 s', '6 at 2 s'])
})

test('a collector that comes back gets everything, after growing pauses or the one that it asks for', async () => {
  const answers = [AWAY, AWAY, { ...AWAY, afterMs: 30_000 }]
  const { time, posts, problems, queue } = scene(() => answers.shift() ?? TAKEN)
  queue.add(items(3))
  await time.run(60_000)
  expect(posts).toEqual(['3 at 1 s', '3 at 2 s', '3 at 4 s', '3 at 34 s'])
  expect([queue.counts, queue.problem, problems]).toEqual([{ sent: 3, dropped: 0 }, undefined, ['away']])
})

test.each([
  [AWAY, LIMITS.otlpRetriesMax + 1, 3],
  [{ type: 'refused', why: '401' } as const, 1, 3],
  [{ ...TAKEN, rejected: 2 }, 1, 2],
])('after %j there are %i requests, and %i items count as dropped', async (answer, requests, dropped) => {
  const { time, posts, queue } = scene(() => answer)
  queue.add(items(3))
  await time.run(600_000)
  expect([posts.length, queue.counts]).toEqual([requests, { sent: 3 - dropped, dropped }])
  expect(queue.problem).toBeDefined()
})

test('a collector that hangs fills the queue to its limit, and does not hold up the stop', async () => {
  const { time, queue } = scene((stop) => once(stop, 'abort').then(() => AWAY))
  queue.add(items(LIMITS.otlpWaitingMax - 1))
  await time.run(2000)
  queue.add(items(5))
  expect(queue.counts.dropped).toBe(5)
  await Promise.all([queue.stop(), time.run(LIMITS.otlpStopMsMax + 1)])
})
