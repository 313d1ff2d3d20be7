import { EventEmitter } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import { destroySocketWhenIdle } from '../../../../src/features/files/process/transfer/secure-channel.ts'

test('a connection ends when no byte has moved for a minute', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const destroy = vi.fn()
  const socket = Object.assign(new EventEmitter(), { bytesRead: 0, bytesWritten: 0, destroy })
  destroySocketWhenIdle(socket as never)
  for (let minute = 0; minute < 3; minute += 1) {
    socket.bytesRead += 1
    vi.advanceTimersByTime(LIMITS.filesSilentMsMax - 1)
    expect(destroy).not.toHaveBeenCalled()
  }
  vi.advanceTimersByTime(LIMITS.filesSilentMsMax)
  expect(destroy).toHaveBeenCalled()
  socket.emit('close')
  expect(vi.getTimerCount()).toBe(0)
})
