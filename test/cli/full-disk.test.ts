import { expect, onTestFinished, test, vi } from 'vitest'
import { watchForFullDisk } from '../../src/cli/full-disk.ts'

test('a command that waits says once that the disk has become full', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const tell = vi.fn(async () => undefined)
  let freeBytes = 1e9
  using _watch = watchForFullDisk({ dataDir: '/data', tell }, () => freeBytes)
  vi.advanceTimersByTime(60_000)
  expect(tell).not.toHaveBeenCalled()
  freeBytes = 0
  vi.advanceTimersByTime(60_000)
  expect(tell.mock.calls).toEqual([[expect.stringContaining('the disk that holds /data is full; free')]])
})
