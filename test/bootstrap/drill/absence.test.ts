import { expect, test } from 'vitest'
import { dueLines, KEPT, OFFLINE, violationsOf } from '../../../bootstrap/drill/absence/traces.ts'
import { nodeId, unixMs } from '../../../src/base/index.ts'
import type { AbsenceView } from '../../../src/features/fleet/spec.ts'

const view: AbsenceView = {
  node: nodeId('laptop'),
  observer: nodeId('attic'),
  fromUnixMs: unixMs(5000),
  forMs: 60_000,
  state: 'passed',
  failures: [],
  evidence: {
    awayMs: 60_000,
    unwatchedMs: 0,
    dueTimes: { all: 12, ran: 12 },
    leases: { asked: 9, granted: 9 },
    back: { tookMs: 1, ranOffline: 1, kept: 2, startedOnce: 2, troubles: [] },
  },
}
const lines = [...dueLines(view), OFFLINE, ...KEPT]

test('the drill finds a forgotten due time and a repeated task, although the verdict is "passed"', () => {
  expect(violationsOf({ view, lines })).toEqual([])
  expect(violationsOf({ view, lines: [...lines.slice(1), 'kept-here'] })).toEqual([
    'backup 1970-01-01T00:00:10Z ran 0 times',
    'kept-here ran 2 times',
  ])
})

test('the drill fails with the verdict', () => {
  expect(violationsOf({ view: { ...view, state: 'failed' }, lines })).toHaveLength(1)
})
