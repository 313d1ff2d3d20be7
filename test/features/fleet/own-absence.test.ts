import { expect, test } from 'vitest'
import { MemoryDisk, openMemoryStores } from '../../../simulations/world/memory-disk.ts'
import { silentLogger as logger, nodeId, unixMs } from '../../../src/base/index.ts'
import { LocalAbsenceTest } from '../../../src/features/fleet/node/own-absence.ts'
import { VirtualTime } from '../../node/support/virtual-time.ts'

/** A machine that has been away for 5 of 60 seconds. */
async function away() {
  const time = new VirtualTime()
  const { meta } = await openMemoryStores(new MemoryDisk(), { create: true })
  const wall = { aheadMs: 0 }
  const init = {
    meta,
    logger,
    scheduler: time,
    clock: { now: () => time.now(), wall: () => unixMs(time.wall() + wall.aheadMs) },
  }
  const absence = new LocalAbsenceTest(init)
  await absence.begin({ node: nodeId('laptop'), observer: nodeId('desk'), forMs: 60_000 })
  await time.run(5000)
  expect([absence.isCut, new LocalAbsenceTest(init).isCut]).toEqual([true, true])
  return { time, wall, init, absence }
}

test.each([
  ['jumps ahead, as after a sleep', 3_600_000, 1000],
  ['is set back by years', -1e11, 1000],
  ['is set back a little', -50_000, 57_000],
])('the machine comes back for good when its clock %s', async (_, aheadMs, withinMs) => {
  const { time, wall, init, absence } = await away()
  wall.aheadMs = aheadMs
  await time.run(withinMs)
  expect([absence.isCut, new LocalAbsenceTest(init).isCut]).toEqual([false, false])
})

test('a damaged record keeps no machine away', async () => {
  const { init } = await away()
  await init.meta.put('own-absence', Uint8Array.of(255))
  expect(new LocalAbsenceTest(init).isCut).toBe(false)
})

test('the machine comes back although its disk takes no write', async () => {
  const { time, init, absence } = await away()
  init.meta.put = () => new Promise(() => undefined)
  await time.run(57_000)
  expect(absence.isCut).toBe(false)
})
