import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { StreamWindowBudget } from '../../src/net/active-streams.ts'
import { WriteScheduler } from '../../src/net/write-turns.ts'

beforeEach(() => vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => vi.useRealTimers())

it('streams write in turn while the connection has room, and continue where they stopped', async () => {
  const turns = new WriteScheduler()
  const written: string[] = []
  let space = 5
  const writer = (name: string) => ({
    get isBlocked() {
      return space === 0
    },
    writePart(): number {
      space -= 1
      written.push(name)
      turns.ask(this)
      return 1
    },
  })
  for (const name of ['a', 'b', 'c']) turns.ask(writer(name))
  await new Promise((resolve) => setImmediate(resolve))
  expect(written.join('')).toBe('abcab')
  space = 4
  // Each stream hears that there is space again.
  for (let count = 0; count < 3; count++) turns.goOn()
  await new Promise((resolve) => setImmediate(resolve))
  expect(written.join('')).toBe('abcabcabc')
})

it('parts grow by what the connection takes at once, and are small again when it was full', async () => {
  const { peerWriteBytesMax: least, peerBulkWriteBytesMax: most } = LIMITS
  const turns = new WriteScheduler()
  const allowed: number[] = []
  const taken = [10, least, most, most, 0, 0]
  turns.ask({
    isBlocked: false,
    writePart(bytesMax: number): number {
      if (allowed.push(bytesMax) < taken.length) turns.ask(this)
      return taken[allowed.length - 1] ?? 0
    },
  })
  await new Promise((resolve) => setImmediate(resolve))
  expect(allowed).toEqual([least, least + 10, 2 * least + 10, most, most, least])
})

it('streams that carry data at the same time share one window, down to the smallest one', () => {
  const { streamWindowBytesMax: all, streamWindowBytesMin: least } = LIMITS
  const active = new StreamWindowBudget()
  expect(active.windowMax).toBe(all)
  const streams = Array.from({ length: 100 }, () => ({}))
  for (const stream of streams.slice(0, 4)) active.carried(stream)
  expect(active.windowMax).toBe(all / 4)
  for (const stream of streams) active.carried(stream)
  expect(active.windowMax).toBe(least)
  vi.advanceTimersByTime(2000)
  expect(active.windowMax).toBe(all)
})
