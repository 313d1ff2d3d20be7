import { expect, test } from 'vitest'
import { LIMITS, nodeId, type PeerId, silentLogger } from '../../../src/base/index.ts'
import { EventClaims } from '../../../src/features/reactions/node/claims.ts'
import { listEventSubscriptions, RuleEventRelay } from '../../../src/features/reactions/node/relay.ts'
import type { RuleEvent } from '../../../src/features/reactions/node/rule-event.ts'
import type { MemberView } from '../../../src/membership/index.ts'
import type { Rpc } from '../../../src/node/peers/rpc.ts'
import { A, B, pair } from '../../node/support/rpc-pair.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'
import { event, MINUTE, rulesOf } from './support.ts'

const CLAIM = { key: 'event', isUnique: true }

function claiming(mayAnswer = () => true) {
  const time = new VirtualTime()
  const { asking, serving, left, right } = pair()
  const at = (self: PeerId, other: PeerId, rpc: Rpc): EventClaims =>
    new EventClaims({
      self,
      rpc,
      clock: time,
      scheduler: time,
      rivals: (except) => (except === other ? [] : [other]),
      mayAnswer,
      onChanged: () => undefined,
    })
  return { time, left, right, a: at(A, B, asking), b: at(B, A, serving) }
}

test('2 machines that claim at the same moment: one wins', async () => {
  const { a, b } = claiming()
  expect((await Promise.all([b.wins(CLAIM), a.wins(CLAIM)])).toSorted()).toEqual([false, true])
})

test('2 machines: one acts without the other, which waits for its answer when it wakes days later', async () => {
  let isAwake = false
  const { time, a, b } = claiming(() => isAwake)
  expect(await b.wins(CLAIM)).toBe(true)
  await time.run(5000 * MINUTE)
  a.cameBack()
  const late = a.wins(CLAIM)
  await time.run(5000)
  isAwake = true
  await time.run(1000)
  expect(await late).toBe(false)
})

test('2 machines: after a short stall, one waits for its connection to the other, which has acted meanwhile', async () => {
  const { time, left, a, b } = claiming()
  await b.wins({ ...CLAIM, silent: A })
  left.answer = 'disconnected'
  const late = a.wins(CLAIM)
  await time.run(100)
  left.answer = 'queued'
  await time.run(1000)
  expect(await late).toBe(false)
})

test('2 machines: one that is alive but never answers does not hold a message back for ever', async () => {
  const { time, left, a } = claiming()
  left.answer = 'disconnected'
  const wins = a.wins(CLAIM)
  await time.run(MINUTE)
  expect(await wins).toBe(true)
})

test('2 machines: a submitter that has fallen silent is not waited for, and loses if it was only slow', async () => {
  const { right, a, b } = claiming()
  expect(await b.wins({ ...CLAIM, silent: A })).toBe(true)
  expect(right.sent).toEqual([])
  expect(await a.wins(CLAIM)).toBe(false)
})

/** A rented worker, and a machine with a rule. */
function relaying() {
  const time = new VirtualTime()
  const { asking, serving, left } = pair()
  const heard: RuleEvent[] = []
  const { rules } = rulesOf('[reaction]\non = "task:failed"\nranLongerThan = "1m"\ndo.run = "true"')
  const hearer = { peer: B, record: { rules: { hear: listEventSubscriptions(rules) } } } as MemberView
  const common = {
    self: nodeId('rented'),
    clock: time,
    scheduler: time,
    logger: silentLogger,
    registry: { isAdmin: () => false, nodeIdOf: () => nodeId('rented') },
    subscribers: () => [hearer],
    ownSubscriptions: () => ({}),
    isRunning: () => true,
    isUnfetched: (taskId: string) => taskId === 'left',
  }
  new RuleEventRelay({ ...common, rpc: serving, hear: (one) => heard.push(one) })
  return { time, left, heard, relay: new RuleEventRelay({ ...common, rpc: asking, hear: () => undefined }) }
}

test('2 machines: only wanted events travel, without their error texts, and old ones are given up', async () => {
  const { time, left, heard, relay } = relaying()
  left.answer = 'full'
  relay.pass(event(0, 'task:failed', 'attic', { taskId: 1, ranMs: MINUTE }))
  await time.run(LIMITS.eventRelayMsMax)
  relay.pass(event(0, 'task:failed', 'attic', { taskId: 2, ranMs: 1 }))
  relay.pass(
    event(0, 'task:failed', 'attic', { taskId: 3, ranMs: MINUTE, detail: 'cannot start x --password' }),
  )
  left.answer = 'queued'
  await time.run(MINUTE)
  expect(heard.map(({ detail, isHearsay }) => [detail, isHearsay])).toEqual([
    [{ taskId: 3, ranMs: MINUTE }, true],
  ])
})

test('2 machines: a worker tells of a final result that was not fetched, within a second', async () => {
  const { time, heard, relay } = relaying()
  for (const [taskId, reason] of [
    ['fetched', 'exited'],
    ['left', 'lease-lost'],
    ['left', 'timeout'],
  ] as const)
    relay.pass({ ...event(0, 'task:ended', 'laptop', { taskId, ranMs: MINUTE, runState: 'error' }), reason })
  await time.run(900)
  expect(heard).toMatchObject([
    {
      type: 'task:failed',
      node: 'rented',
      reason: 'timed_out',
      detail: { silentSubmitter: 'laptop' },
      isHearsay: false,
    },
  ])
})
