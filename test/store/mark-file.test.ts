/** The high-water mark after a torn write, a flipped byte and a lost sync. */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import {
  type HighWaterMarkFile,
  highWaterMarkPath,
  openHighWaterMarkFile,
  readHighWaterMarkFile,
} from '../../src/store/mark-file.ts'
import { temporaryFolder } from './level-place.ts'

const SLOT_BYTES = 4096
const SLOTS = [0, 1, 2]

let root: string
let database: string
let path: string
let mark: HighWaterMarkFile

beforeEach(async () => {
  root = await temporaryFolder()
  database = join(root, 'db')
  path = highWaterMarkPath(database)
  mark = await openHighWaterMarkFile(database)
})

afterEach(() => rm(root, { recursive: true }))

const count = async () => (await readHighWaterMarkFile(path))?.count

test('a mark that was never created is not found; a new one has its number at once', async () => {
  expect(mark.found).toBeUndefined()
  await mark.start(0)
  expect(await count()).toBe(0)
  await mark.close()
})

test('after a close the number of the last advance is found, however many advances were combined', async () => {
  await mark.start(7)
  for (let batch = 8; batch <= 500; batch += 1) mark.advance(batch)
  await mark.close()
  expect(await openHighWaterMarkFile(database)).toMatchObject({ found: 500 })
  expect(await readHighWaterMarkFile(path)).toEqual({ count: 500, damage: [] })
})

test('a torn slot leaves one of the other two, and the next start makes all three sound', async () => {
  await mark.start(41)
  mark.advance(42)
  await mark.close()
  const whole = await readFile(path)
  for (const slot of SLOTS) {
    const torn = Buffer.from(whole)
    torn.fill(0xee, slot * SLOT_BYTES, (slot + 1) * SLOT_BYTES)
    await writeFile(path, torn)
    const found = await readHighWaterMarkFile(path)
    expect(found?.damage).toEqual([1, 2].map((copy) => `copy ${copy} of slot ${slot + 1}`))
    expect(found?.count).toBeGreaterThanOrEqual(41)
    const next = await openHighWaterMarkFile(database)
    await next.start(42)
    await next.close()
    expect(await readHighWaterMarkFile(path)).toEqual({ count: 42, damage: [] })
  }
})

test('any single damaged byte leaves the number unchanged, because each slot holds it twice', async () => {
  await mark.start(41)
  mark.advance(42)
  await mark.close()
  const whole = await readFile(path)
  for (const slot of SLOTS)
    for (let at = 0; at < 64; at += 1) {
      const damaged = Buffer.from(whole)
      const place = slot * SLOT_BYTES + at
      damaged.writeUInt8(damaged.readUInt8(place) ^ 0x10, place)
      await writeFile(path, damaged)
      expect(await count()).toBe(42)
    }
})

describe('while one number is being synced', () => {
  test('the next goes into another slot, so the mark never falls behind the synced number', async () => {
    await mark.start(0)
    for (let batch = 1; batch <= 60; batch += 1) {
      mark.advance(batch)
      const found = await readHighWaterMarkFile(path)
      expect(found?.damage.length).toBeLessThanOrEqual(2)
      expect(found?.count).toBeLessThanOrEqual(batch)
    }
    await mark.close()
    expect(await count()).toBe(60)
  })
})

test('a folder that cannot be written makes the start fail, and the error names the path', async () => {
  await rm(root, { recursive: true })
  await expect(mark.start(1)).rejects.toMatchObject({
    code: 'store.write_failed',
    message: expect.stringContaining('db.mark'),
  })
  await writeFile(root, '')
})
