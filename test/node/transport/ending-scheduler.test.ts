import { expect, it, vi } from 'vitest'
import { CancellableScheduler } from '../../../src/node/transport/ending-scheduler.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'

it('after the end no timer is left, and none begins', () => {
  vi.useFakeTimers()
  const scheduler = new CancellableScheduler(new SystemScheduler())
  const called: string[] = []
  scheduler.every(100, () => called.push('every'))
  scheduler.after(150, () => called.push('after'))
  scheduler.after(250, () => called.push('late'))
  vi.advanceTimersByTime(200)
  scheduler.end()
  scheduler.every(100, () => called.push('new'))
  expect(vi.getTimerCount()).toBe(0)
  expect(called).toEqual(['every', 'after', 'every'])
  vi.useRealTimers()
})
