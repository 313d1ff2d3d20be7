import { expect, test, vi } from 'vitest'
import { TaskOutput } from '../../../src/node/submitter/task-output.ts'
import type { OutputLogs } from '../../../src/task/index.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

test('repeated output is acknowledged only when the gap before it is on disk', async () => {
  const disk = Promise.withResolvers<void>()
  const logs = { open: async () => ({ skip: () => disk.promise }) } as unknown as OutputLogs
  const output = new TaskOutput({ logs, key: '1', grown: () => undefined })
  const acknowledge = vi.fn()

  output.skip(96)
  output.take({ stream: 'stdout', chunk: new Uint8Array() }, Promise.resolve(), acknowledge)
  await turn()
  expect(acknowledge).not.toHaveBeenCalled()

  disk.resolve()
  await turn()
  expect(acknowledge).toHaveBeenCalledOnce()
})

test.each([
  ['keys', Array(70).fill(36), [31, 63]],
  ['a copy', Array(7).fill(100_000), [2, 5]],
  ['a repeat after a lost acknowledgement', [36, 0, 36], [1]],
])('unlogged output of %s is acknowledged in steps', async (_, lengths, expected) => {
  const output = new TaskOutput({ logs: {} as OutputLogs, key: '1', grown: () => undefined })
  const acknowledged: number[] = []

  for (const [at, length] of lengths.entries())
    output.takeUnlogged(length, Promise.resolve(), () => acknowledged.push(at))
  await turn()

  expect(acknowledged).toEqual(expected)
})
