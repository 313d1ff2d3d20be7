import { afterEach, expect, it, vi } from 'vitest'
import { collectGarbage, countStreamedBytes, MiB } from '../../src/base/index.ts'

afterEach(() => {
  vi.unstubAllGlobals()
})

it('the young generation is collected each few MiB that pass', () => {
  const gc = vi.fn()
  vi.stubGlobal('gc', gc)
  // Other tests of this process may have counted bytes before.
  countStreamedBytes('in', 4 * MiB)
  gc.mockClear()
  for (let piece = 0; piece < 63; piece += 1) countStreamedBytes('in', MiB / 16)
  expect(gc).not.toHaveBeenCalled()
  countStreamedBytes('in', MiB / 16)
  expect(gc.mock.calls).toEqual([[{ type: 'minor', execution: 'sync' }]])
  for (let piece = 0; piece < 128; piece += 1) countStreamedBytes('in', MiB / 16)
  expect(gc).toHaveBeenCalledTimes(3)
})

it('bytes that arrive and leave again cause one collection', () => {
  const gc = vi.fn()
  vi.stubGlobal('gc', gc)
  countStreamedBytes('in', 4 * MiB)
  gc.mockClear()
  for (let piece = 0; piece < 64; piece += 1) {
    countStreamedBytes('in', MiB / 16)
    countStreamedBytes('out', MiB / 16)
  }
  expect(gc).toHaveBeenCalledTimes(1)
})

it('collects in a process that was started without a flag for it', async () => {
  vi.stubGlobal('gc', undefined)
  const collected = Promise.withResolvers<unknown>()
  const registry = new FinalizationRegistry(collected.resolve)
  registry.register(Buffer.alloc(64), 'gone')
  // What this function still holds on its stack is free after a turn.
  await new Promise(setImmediate)
  collectGarbage({ type: 'major', execution: 'sync' })
  expect(await collected.promise).toBe('gone')
})
