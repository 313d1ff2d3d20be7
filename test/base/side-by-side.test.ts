import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { raceStaggered } from '../../src/base/index.ts'

/** Runs the timers, and what they start for the end of the turn. */
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 100) {
    await vi.advanceTimersByTimeAsync(Math.min(left, 100))
    await new Promise((resolve) => setImmediate(resolve))
  }
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }))
afterEach(() => void vi.useRealTimers())

/** Attempts that end when the test decides. */
function attempts() {
  const begun: {
    at: string
    signal: AbortSignal
    answers: () => void
    succeed: (text: string) => void
    fail: () => void
  }[] = []
  const attempt = (at: string, signal: AbortSignal, answers: () => void): Promise<string> => {
    const { promise, resolve, reject } = Promise.withResolvers<string>()
    begun.push({ at, signal, answers, succeed: resolve, fail: () => reject(new Error(at)) })
    signal.addEventListener('abort', () => reject(new Error(`${at} was cancelled`)))
    return promise
  }
  return { begun, attempt, names: () => begun.map(({ at }) => at).join(' ') }
}

test('3 addresses, the first two swallow packets: the third is tried after 600 ms, and wins', async () => {
  const { begun, attempt, names } = attempts()
  const result = raceStaggered(['lan', 'old', 'overlay'], attempt, undefined)
  expect(names()).toBe('lan')
  await pass(299)
  expect(names()).toBe('lan')
  await pass(301)
  expect(names()).toBe('lan old overlay')
  begun[2]?.succeed('hello')
  expect(await result).toBe('hello')
  expect(begun.map(({ signal }) => signal.aborted)).toEqual([true, true, false])
})

test('an address that fails at once gives way at once, and none is begun after a success', async () => {
  const { begun, attempt, names } = attempts()
  const result = raceStaggered(['dead', 'good', 'spare'], attempt, undefined)
  begun[0]?.fail()
  await Promise.resolve()
  expect(names()).toBe('dead good')
  begun[1]?.succeed('hello')
  expect(await result).toBe('hello')
  await pass(10_000)
  expect(names()).toBe('dead good')
})

test('an address that answers has its time, however slow it is; when it fails after all, the next is tried at once', async () => {
  const { begun, attempt, names } = attempts()
  const result = raceStaggered(['silent', 'busy', 'far'], attempt, undefined)
  await pass(300)
  begun[1]?.answers()
  await pass(5000)
  expect(names()).toBe('silent busy')
  begun[1]?.fail()
  await pass(1)
  expect(names()).toBe('silent busy far')
  begun[2]?.succeed('hello')
  expect(await result).toBe('hello')
})

test('when none answers, the failures of all are told, in the order of the addresses', async () => {
  const { begun, attempt } = attempts()
  const result = raceStaggered(['a', 'b'], attempt, undefined)
  const told = expect(result).rejects.toMatchObject({ errors: [{ message: 'a' }, { message: 'b' }] })
  await pass(300)
  begun[1]?.fail()
  begun[0]?.fail()
  await told
})

test('a caller that gives up ends the attempts, and none is begun', async () => {
  const { attempt, names } = attempts()
  const abort = new AbortController()
  const result = raceStaggered(['a', 'b', 'c'], attempt, abort.signal)
  const told = expect(result).rejects.toMatchObject({ errors: [{ message: 'a was cancelled' }] })
  abort.abort()
  await pass(1000)
  await told
  expect(names()).toBe('a')
})
