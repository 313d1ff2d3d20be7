import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { BrowserSessions } from '../../src/features/dashboard/node/browsers.ts'
import { TestClock } from '../http/support/fixtures.ts'

test('a saved list that cannot be read signs all browsers out, with a warning', () => {
  const warn = vi.fn()
  const meta = { get: () => Buffer.from('{"browsers":7}') }
  const browsers = new BrowserSessions(meta as never, new TestClock(), { ...silentLogger, warn })
  expect([browsers.list(), warn.mock.calls.length]).toEqual([[], 1])
})
