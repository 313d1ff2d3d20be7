import { expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { MeshTaskLookup } from '../../../src/features/anywhere/node/mesh-tasks.ts'
import { sleep } from '../../../src/node/transport/ports.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'

/** @param delayOf how long the answer to a request takes, by the second at which it is sent. */
async function lookUp(delayOf: (second: number) => number) {
  const time = new VirtualTime()
  const start = time.now()
  const host = { scheduler: time, node: { membership: { member: () => ({ status: 'alive' }) } } }
  const lookup = new MeshTaskLookup(Object(host), Object({}))
  const found = lookup.retryWhileBusy(async (timeoutMs) => {
    const delayMs = 1000 * delayOf((time.now() - start) / 1000)
    await sleep(time, Math.min(delayMs, timeoutMs))
    if (delayMs <= timeoutMs) return 'found'
    lookup.noteUnanswered(Object('desk'))
    throw new CodedError('task.not_found', { typed: 'train', unasked: '' })
  })
  const outcome = found.catch(() => `given up after ${(time.now() - start) / 1000} s`)
  await time.run(100_000)
  return outcome
}

test('a request that is lost while its machine stands still is sent again', async () => {
  expect(await lookUp((second) => (second < 10 ? Number.POSITIVE_INFINITY : 0))).toBe('found')
})

test('a machine may take half a minute for each answer, but not more than the limit', async () => {
  expect(await lookUp(() => 30)).toBe('found')
  expect(await lookUp(() => 50)).toBe('given up after 46 s')
})

test.each([
  ['stays open', true, 30_000, true],
  ['has closed', false, 30_000, false],
  ['stays open, but beyond the limit', true, 50_000, false],
])('whether a dead machine may only be busy, if its connection %s', (_, isConnected, silentMs, mayBeBusy) => {
  const time = new VirtualTime()
  const desk = Object('desk')
  const membership = {
    member: () => ({ status: 'dead', lastSeen: time.now() - silentMs }),
    watch: (onChange: (peer: string) => void) => onChange(desk),
  }
  const host = {
    scheduler: time,
    node: { membership, rpc: { handle: () => undefined } },
    network: { isConnected: () => isConnected },
    onStop: () => undefined,
  }
  const lookup = new MeshTaskLookup(Object(host), Object({}))
  lookup.start()
  expect(lookup.noteUnanswered(desk)).toBe(mayBeBusy)
})
