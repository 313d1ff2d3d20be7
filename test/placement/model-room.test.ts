import { expect, it } from 'vitest'
import type { PeerId, Resources } from '../../src/base/index.ts'
import { gpusToClear } from '../../src/placement/index.ts'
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
  expect([...gpusToClear(waiting, [HERE, DESK], OPEN).values()].flat()).toEqual(uuids)
})
