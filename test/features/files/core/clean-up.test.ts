import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  type CachedFolderCopy,
  chooseDeletions,
  freeBytesForTaskFiles,
} from '../../../../src/features/files/core/index.ts'

const DISK = { totalBytes: 1000, freeBytes: 500 }

const copy = (id: string, bytes: number, usedUnixMs: number, isTaken = false): CachedFolderCopy => ({
  id,
  bytes,
  usedUnixMs,
  isTaken,
})

it('deletes nothing while the copies fit into a fifth of the disk', () => {
  const kept = { copies: [copy('a', 120, 1), copy('b', 80, 2)], results: [], disk: DISK }
  expect(chooseDeletions(kept)).toEqual({ copies: [], results: [] })
})

it('above a fifth of the disk, deletes the copies that have been unused longest, but none with a command', () => {
  const copies = [copy('new', 100, 9), copy('old', 100, 1), copy('taken', 100, 0, true), copy('older', 50, 2)]
  expect(chooseDeletions({ copies, results: [], disk: DISK }).copies).toEqual(['old', 'older'])
})

it('keeps the last twentieth of the disk free', () => {
  const kept = { copies: [copy('a', 20, 1), copy('b', 20, 2)], results: [], disk: { ...DISK, freeBytes: 45 } }
  expect(chooseDeletions(kept).copies).toEqual(['a'])
})

it('has room for a fifth of the disk but the last twentieth, and copies that can be deleted count as free', () => {
  const copies = [copy('a', 20, 1), copy('taken', 30, 2, true)]
  const results = [{ id: 'waiting', bytes: 10, leftMs: 1 }]
  expect(freeBytesForTaskFiles({ copies, results, disk: DISK })).toBe(160)
  expect(freeBytesForTaskFiles({ copies, results, disk: { ...DISK, freeBytes: 45 } })).toBe(15)
  expect(freeBytesForTaskFiles({ copies: [], results: [], disk: { ...DISK, freeBytes: 40 } })).toBe(0)
})

it('deletes results when they are due, and never for room', () => {
  const results = [
    { id: 'due', bytes: 300, leftMs: 0 },
    { id: 'waiting', bytes: 900, leftMs: 1 },
  ]
  expect(chooseDeletions({ copies: [], results, disk: DISK }).results).toEqual(['due'])
})

it('makes room when that is asked for', () => {
  const kept = { copies: [copy('b', 1, 2), copy('a', 1, 1), copy('c', 1, 0, true)], results: [], disk: DISK }
  expect(chooseDeletions(kept, 1).copies).toEqual(['a'])
  expect(chooseDeletions(kept, 10).copies).toEqual(['a', 'b'])
})

it('never deletes more than is needed', async () => {
  const copies = fc.array(fc.record({ bytes: fc.nat(300), usedUnixMs: fc.nat(50), isTaken: fc.boolean() }))
  await fc.assert(
    fc.property(copies, fc.nat(1000), (sizes, freeBytes) => {
      const kept = {
        copies: sizes.map((one, at) => ({ id: String(at), ...one })),
        results: [],
        disk: { totalBytes: 1000, freeBytes },
      }
      const gone = chooseDeletions(kept).copies
      if (gone.length === 0) return
      const last = gone.at(-1)
      const left = kept.copies.filter(({ id }) => !gone.includes(id) || id === last)
      const freed = kept.copies.filter(({ id }) => gone.includes(id) && id !== last)
      const free = freeBytes + freed.reduce((sum, { bytes }) => sum + bytes, 0)
      const used = left.reduce((sum, { bytes }) => sum + bytes, 0)
      expect(used > 200 || free < 50).toBe(true)
    }),
  )
})
