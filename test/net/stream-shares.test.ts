import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { ActiveStreams } from '../../src/net/active-streams.ts'
import { WriteTurns } from '../../src/net/write-turns.ts'

beforeEach(() => vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => vi.useRealTimers())

it('streams write in turn while the connection has room, and continue where they stopped', async () => {
  const turns = new WriteTurns()
  const written: string[] = []
  let room = 5
  const writer = (name: string) => ({
    get isBlocked() {
      return room === 0
    },
    writePart(): void {
      room -= 1
      written.push(name)
      turns.ask(this)
    },
  })
  for (const name of ['a', 'b', 'c']) turns.ask(writer(name))
  await new Promise((resolve) => setImmediate(resolve))
  expect(written.join('')).toBe('abcab')
  room = 4
  // Each stream hears that there is room again.
  for (let count = 0; count < 3; count++) turns.goOn()
  await new Promise((resolve) => setImmediate(resolve))
  expect(written.join('')).toBe('abcabcabc')
})

it('streams that carry data at the same time share one window, down to the smallest one', () => {
  const { streamWindowBytesMax: all, streamWindowBytesMin: least } = LIMITS
  const active = new ActiveStreams()
  expect(active.windowMax).toBe(all)
  const streams = Array.from({ length: 100 }, () => ({}))
  for (const stream of streams.slice(0, 4)) active.carried(stream)
  expect(active.windowMax).toBe(all / 4)
  for (const stream of streams) active.carried(stream)
  expect(active.windowMax).toBe(least)
  vi.advanceTimersByTime(2000)
  expect(active.windowMax).toBe(all)
})
