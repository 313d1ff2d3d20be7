import { expect, test } from 'vitest'
import { findServerFault } from '../../../src/features/servers/node/server-fault.ts'
import type { TaskRecord } from '../../../src/task/index.ts'

/** A server whose last change of state was at time 0. */
const server = (state: string, pauseMs: number, more: object = {}, ranMs = 100) =>
  ({
    state,
    starts: 3,
    demand: { resources: { extra: { restart: 'always' } } },
    restartPause: { ms: pauseMs },
    earlier: [{ outcome: { cause: 'exited', exitCode: 1, ranMs } }],
    history: [
      { state: 'running', atUnixMs: -1000 },
      { state, atUnixMs: 0 },
    ],
    ...more,
  }) as unknown as TaskRecord

const LOOP = 'keeps ending with exit code 1'
const away = { attempt: { awaySinceUnixMs: 0 } }

test.each([
  ['two ends', server('queued', 2000), 1000, undefined],
  ['three ends', server('queued', 4000), 1000, LOOP],
  ['the next start', server('running', 4000), 29_000, LOOP],
  ['a start that lasts', server('running', 4000), 31_000, undefined],
  ['a start that is not yet longer than the failed ones', server('running', 4000, {}, 60_000), 100_000, LOOP],
  ['a held server', server('queued', 4000, { isHeld: true }), 1000, undefined],
  ['a reboot', server('running', 1000, away), 60_000, undefined],
  ['a machine that stays away', server('running', 1000, away), 200_000, 'is out of reach'],
  ['a long wait', server('queued', 1000), 200_000, 'waits to start again'],
])('%s', (_, record, now, fault) => {
  expect(findServerFault(record, now, false)).toBe(fault)
})

test('a laptop does not miss a server that it has left at home', () => {
  expect(findServerFault(server('running', 1000, away), 200_000, true)).toBeUndefined()
})
