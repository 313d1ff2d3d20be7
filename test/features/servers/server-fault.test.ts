import { expect, test } from 'vitest'
import { type LeaseId, nodeId } from '../../../src/base/index.ts'
import { findServerFault } from '../../../src/features/servers/node/server-fault.ts'
import type { TaskRecord } from '../../../src/task/index.ts'
import { exited, granted, restarted, result, SubmitterScript, started, WORKER } from '../../task/support.ts'

const demand = { resources: { restart: 'always' as const } }

/** A server whose last change of state was at time 0. */
const server = (state: string, pauseMs: number, more: object = {}, ranMs = 100) =>
  ({
    state,
    starts: 3,
    demand,
    restartPause: { ms: pauseMs, after: { ...exited(1), ranMs } },
    runs: [{ state: 'start', atUnixMs: state === 'running' ? 0 : -1000 }],
    history: [
      { state: 'running', atUnixMs: -1000 },
      { state, atUnixMs: 0 },
    ],
    ...more,
  }) as unknown as TaskRecord

const LOOP = 'keeps ending with exit code 1'
const back = { history: [{ state: 'running', atUnixMs: 90_000, detail: 'desk is back' }] }
const away = { attempt: { awaySinceUnixMs: 0 } }

test.each([
  ['two ends', server('queued', 2000), 1000, undefined],
  ['three ends', server('queued', 4000), 1000, LOOP],
  ['the next start', server('running', 4000), 29_000, LOOP],
  ['a start that lasts', server('running', 4000), 31_000, undefined],
  ['a start that lasts, whose machine was away', server('running', 4000, back), 91_000, undefined],
  ['a start that is not yet longer than the failed ones', server('running', 4000, {}, 60_000), 100_000, LOOP],
  ['a held server', server('queued', 4000, { isHeld: true }), 1000, undefined],
  ['a reboot', server('running', 1000, away), 60_000, undefined],
  ['a machine that stays away', server('running', 1000, away), 200_000, 'is out of reach'],
  ['a long wait', server('queued', 1000), 200_000, 'waits to start again'],
])('%s', (_, record, now, fault) => {
  expect(findServerFault(record, now, false)).toBe(fault)
})

test('a crash loop lasts through every step of the next starts, also in the journal', () => {
  const script = new SubmitterScript({ on: 'worker', attached: false, mayBind: true, demand })
  script.do({ type: 'submitted' })
  const faultsDuringStart = (lease: LeaseId) =>
    [
      () => script.do({ type: 'placed', peer: WORKER, nodeId: nodeId('worker'), reason: 'requested_node' }),
      () => script.do({ ...granted(lease), binding: { cause: 'named_node' } }),
      () => script.say(WORKER, started(lease)),
      () => script.say(WORKER, result(lease, exited(1), 1)),
      () => script.do({ type: 'must-wait', reason: 'restart_pause', detail: '' }),
      () => {
        script.now += script.task.record.restartPause?.ms ?? 0
        script.do({ type: 'hold-checked' })
      },
    ].map((step) => {
      step()
      return findServerFault(script.task.record, script.now, false)
    })
  const faults = [1, 2, 3, 4, 5].map((lease) => [...new Set(faultsDuringStart(lease as LeaseId))])
  expect(faults).toEqual([[undefined], [undefined], [undefined, LOOP], [LOOP], [LOOP]])
  expect(findServerFault(restarted(script).task.record, script.now, false)).toBe(LOOP)
})

test('a laptop does not miss a server that it has left at home', () => {
  expect(findServerFault(server('running', 1000, away), 200_000, true)).toBeUndefined()
})
