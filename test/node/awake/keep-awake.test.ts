/** When sleep locks are taken, in virtual time. `test/packages/awake.test.ts` takes them from a real logind. */
import { expect, test, vi } from 'vitest'
import { LIMITS, silentLogger } from '../../../src/base/index.ts'
import { KeepAwake } from '../../../src/node/awake/keep-awake.ts'
import type { SleepLockKind, SleepLockListener } from '../../../src/node/awake/sleep-locks.ts'
import { VirtualTime } from '../support/virtual-time.ts'

const POLL_MS = LIMITS.sleepLockPollMsMax
const IDLE_AGAIN_MS = LIMITS.sleepLockLingerMsMax + POLL_MS

function scene(isOn = true) {
  const time = new VirtualTime()
  const facts = { runs: false, isOpen: false, waits: false, isOnBattery: false }
  const locks = new Map<SleepLockKind, SleepLockListener>()
  const taken: SleepLockKind[] = []
  const beforeSleep = vi.fn(async (): Promise<void> => undefined)
  const hasWaitingTasks = vi.fn(() => facts.waits)
  const whileDenied = vi.fn()
  const awake = new KeepAwake({
    whileDenied,
    isOn,
    scheduler: time,
    logger: silentLogger,
    beforeSleep,
    hasWaitingTasks,
    takeLock: (kind, listener) => {
      taken.push(kind)
      locks.set(kind, listener)
      return () => locks.delete(kind)
    },
    isOnBattery: () => facts.isOnBattery,
    runsTasks: () => facts.runs,
    hasOpenTasks: () => facts.isOpen,
  })
  const change = (updates: Partial<typeof facts>, thenMs: number): Promise<void> => {
    Object.assign(facts, updates)
    awake.notice()
    return time.run(thenMs)
  }
  const held = () => [...locks.keys()].toSorted()
  return { whileDenied, time, awake, locks, taken, beforeSleep, polls: hasWaitingTasks, change, held }
}

test('a running task holds the locks; soon after its end the node has neither locks nor a timer', async () => {
  const { change, held, polls, time } = scene()
  await change({}, IDLE_AGAIN_MS)
  expect(polls).not.toHaveBeenCalled()
  await change({ runs: true }, POLL_MS)
  expect(held()).toEqual(['gnome', 'logind'])
  await change({ runs: false }, IDLE_AGAIN_MS)
  expect(held()).toEqual([])
  polls.mockClear()
  await time.run(IDLE_AGAIN_MS)
  expect(polls).not.toHaveBeenCalled()
})

test('one short task takes no lock, and a hundred of them share one of each kind', async () => {
  const { change, taken } = scene()
  const shortTask = async (pauseMs: number): Promise<void> => {
    await change({ runs: true, isOpen: true }, 20)
    await change({ runs: false, isOpen: false }, pauseMs)
  }
  await shortTask(IDLE_AGAIN_MS)
  await shortTask(IDLE_AGAIN_MS)
  expect(taken).toEqual([])
  for (let count = 0; count < 100; count++) await shortTask(5000)
  expect(taken).toEqual(['logind', 'gnome', 'delay'])
})

test('a waiting task keeps the machine awake, and one that runs elsewhere only delays a suspend', async () => {
  const { change, held } = scene()
  await change({ isOpen: true, waits: true }, 2 * POLL_MS)
  expect(held()).toEqual(['delay', 'gnome', 'logind'])
  await change({ waits: false }, IDLE_AGAIN_MS)
  expect(held()).toEqual(['delay'])
})

test('a request for a model counts until it has settled, also when it fails', async () => {
  const { awake, time, held } = scene()
  const request = Promise.withResolvers<void>()
  const served = awake.during(request.promise)
  await time.run(2 * IDLE_AGAIN_MS)
  expect(held()).toEqual(['gnome', 'logind'])
  request.reject(new Error('no answer'))
  await expect(served).rejects.toThrow('no answer')
  await time.run(IDLE_AGAIN_MS)
  expect(held()).toEqual([])
})

test('on battery only the delay lock stays, and the others return with the charger', async () => {
  const { change, held } = scene()
  await change({ runs: true, isOpen: true }, POLL_MS)
  await change({ isOnBattery: true }, POLL_MS)
  expect(held()).toEqual(['delay'])
  await change({ isOnBattery: false }, POLL_MS)
  expect(held()).toEqual(['delay', 'gnome', 'logind'])
})

test('a refused lock is tried again after a while, and a missing program never', async () => {
  const { change, locks, taken, time } = scene()
  await change({ runs: true }, POLL_MS)
  locks.get('logind')?.lost('Access denied', false)
  locks.get('gnome')?.lost('ENOENT', true)
  await time.run(LIMITS.sleepLockRetryMsMin - 1)
  expect(taken).toEqual(['logind', 'gnome'])
  await time.run(POLL_MS)
  expect(taken).toEqual(['logind', 'gnome', 'logind'])
})

test('a suspend waits for the callback, and the lock is taken again afterwards', async () => {
  const { change, locks, beforeSleep, held, time } = scene()
  const bound = Promise.withResolvers<void>()
  beforeSleep.mockReturnValue(bound.promise)
  await change({ isOpen: true }, POLL_MS)
  locks.get('delay')?.sleepAnnounced()
  await time.run(1)
  expect(held()).toEqual(['delay'])
  bound.resolve()
  await time.run(1)
  expect(held()).toEqual([])
  await time.run(POLL_MS)
  expect(held()).toEqual(['delay'])
  expect(beforeSleep).toHaveBeenCalledOnce()
})

test.for([
  ['hangs', () => new Promise<void>(() => undefined), LIMITS.beforeSleepMsMax],
  ['fails', () => Promise.reject(new Error('disk full')), 1],
] as const)('a callback that %s does not hold the suspend up', async ([, callback, withinMs]) => {
  const { change, locks, beforeSleep, held, time } = scene()
  beforeSleep.mockImplementation(callback)
  await change({ isOpen: true }, POLL_MS)
  locks.get('delay')?.sleepAnnounced()
  await time.run(withinMs)
  expect(held()).toEqual([])
})

test('a node takes no locks with the setting off, or after it has stopped', async () => {
  const off = scene(false)
  await off.change({ runs: true, isOpen: true }, IDLE_AGAIN_MS)
  expect(off.taken).toEqual([])
  const { awake, change, held } = scene()
  await change({ runs: true, isOpen: true }, POLL_MS)
  awake.stop()
  await change({}, IDLE_AGAIN_MS)
  expect(held()).toEqual([])
})

test.for([
  ['Failed to inhibit: Access denied', 2],
  ['Failed to connect to bus: No such file or directory', 0],
] as const)('after "%s", the tasks are warned %d times until the next poll', async ([reason, times]) => {
  const { change, locks, whileDenied } = scene()
  await change({ runs: true }, POLL_MS)
  locks.get('logind')?.lost(reason, false)
  await change({}, POLL_MS)
  expect(whileDenied).toHaveBeenCalledTimes(times)
})
