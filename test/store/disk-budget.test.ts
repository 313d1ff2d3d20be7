import { expect, test } from 'vitest'
import { MemoryDisk } from '../../simulations/world/memory-disk.ts'
import { DiskBudget } from '../../src/store/index.ts'
import { SegmentedLogs } from '../../src/store/output-logs.ts'

/** A disk with a reserve of 8000 bytes, which has a log of one segment and a log of five. */
async function start() {
  const disk = { free: 32_000, total: 32_000 }
  const space = new DiskBudget({ path: 'disk', measure: async () => disk })
  const files = new MemoryDisk().outputs.worker.open()
  const logs = await SegmentedLogs.open({ files, space, bounds: { segmentBytes: 1000 } })
  const [short, long] = [await logs.open('short'), await logs.open('long')]
  await short.append('stdout', Buffer.alloc(900))
  for (let count = 0; count < 5; count++) await long.append('stdout', Buffer.alloc(1000))
  return { disk, space, short, long }
}

test.for([
  [0, 0],
  [3000, 0],
  [4000, 4000],
  [7500, 1000],
] as const)('with %i bytes free, the short log stays and the long one loses %i', async ([free, lost]) => {
  const { disk, short, long } = await start()
  disk.free = free
  await long.append('stdout', Buffer.alloc(1))
  expect([short.begin, long.begin]).toEqual([0, lost])
})

test('a database that cannot write gets the start of a long log, and no more', async () => {
  const { disk, space, short, long } = await start()
  disk.free = 0
  await expect(space.untilWritten(() => Promise.reject(new Error('ENOSPC')))).rejects.toMatchObject({
    code: 'store.full',
  })
  expect([short.begin, long.begin]).toEqual([0, 4000])
})

test('new output takes an eighth of the reserve each time that the disk fills', async () => {
  const { disk, short } = await start()
  const kept: boolean[] = []
  for (const free of [2000, 2000, 9000, 2000]) {
    disk.free = free
    kept.push(await short.append('stderr', Buffer.alloc(600)))
  }
  expect(kept).toEqual([true, false, true, true])
})
