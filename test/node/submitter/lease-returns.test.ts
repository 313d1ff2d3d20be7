import { expect, test } from 'vitest'
import { LeaseReleaseBatcher } from '../../../src/node/submitter/lease-returns.ts'
import { VirtualTime } from '../support/virtual-time.ts'

test('leases that nobody waits for go back together, within some milliseconds, or when the node stops', async () => {
  const time = new VirtualTime()
  const returns = new LeaseReleaseBatcher(time)
  const released: (readonly [number, number])[] = []
  const add = (lease: number): void => returns.add(() => released.push([lease, time.now()]))
  const begin = time.now()
  add(1)
  await time.run(5)
  add(2)
  await time.run(20)
  expect(released.map(([lease]) => lease)).toEqual([1, 2])
  expect(released[0]?.[1]).toBe(released[1]?.[1])
  expect((released[0]?.[1] ?? 0) - begin).toBeLessThanOrEqual(10)
  add(3)
  returns.flush()
  expect(released.map(([lease]) => lease)).toEqual([1, 2, 3])
  await time.run(20)
  expect(released).toHaveLength(3)
})
