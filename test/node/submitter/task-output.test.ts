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
