import { expect, it } from 'vitest'
import type { PeerId, Resources } from '../../src/base/index.ts'
import { chooseGpusToUnload, chooseServerToStop } from '../../src/placement/index.ts'
import { gpu, HERE, needing, OPEN, withGpus } from './support.ts'

const serving = (name: string) => gpu(name, { state: 'foreign', reason: 'gpu_serving', freeMib: 0 })
const DESK = withGpus('desk', [serving('a'), serving('b'), gpu('c'), gpu('d', { state: 'foreign' })])

it.each<[string, Resources[], string[]]>([
  ['a task clears only as many GPUs as it lacks', [{ gpus: 2 }], ['GPU-a']],
  ['a second task clears another GPU', [{ gpus: 2 }, {}], ['GPU-a', 'GPU-b']],
  ['a task that also waits for the owner clears none', [{ gpus: 4 }], []],
  ['a task for another machine clears none', [{ gpus: 2, labels: ['attic'] }], []],
])('%s', (_, needs, uuids) => {
  const waiting = needs.map((need, at) => ({ task: needing(need, `${at + 1}`), exclude: new Set<PeerId>() }))
  expect([...chooseGpusToUnload(waiting, [HERE, DESK], OPEN).values()].flat()).toEqual(uuids)
})

const server = (name: string, mib: number, usedAt: number, more = {}) => ({
  name,
  mib,
  usedAt,
  isBusy: false,
  isLeaving: false,
  ...more,
})

it.each([
  ['all fit', 40, [server('a', 30, 1), server('b', 30, 2)], 1000, undefined],
  ['the older one goes', 50, [server('a', 30, 1), server('b', 30, 2)], 1000, 'a'],
  ['a busy one stays', 50, [server('a', 30, 1, { isBusy: true }), server('b', 30, 2)], 1000, 'b'],
  [
    'one that leaves anyway goes',
    50,
    [server('a', 30, 1), server('b', 30, 2, { isLeaving: true })],
    1000,
    'b',
  ],
  [
    'a small old one stays if the large one has to go anyway',
    60,
    [server('a', 30, 1), server('b', 60, 2)],
    1000,
    'b',
  ],
  ['other programs have the memory', 40, [server('a', 30, 1), server('b', 30, 2)], 39, 'a'],
  ['the size of the new one is unknown', Number.POSITIVE_INFINITY, [server('a', 1, 1)], 1000, 'a'],
  ['the size of the old one is unknown', 1, [server('a', Number.POSITIVE_INFINITY, 1)], 1000, 'a'],
  ['a server that never fits runs alone', 500, [], 10, undefined],
])('100 MiB for servers: %s', (_, mib, running, freeMib, stopped) => {
  expect(chooseServerToStop(mib, running, { budgetMib: 100, freeMib })?.name).toBe(stopped)
})
