import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { UsageMeter } from '../../../src/features/overview/node/usage-meter.ts'

test('CPU usage is measured between two readings, and is the load average without a recent one', () => {
  let sample = { busyMs: 0, totalMs: 0, load: 0.25 }
  const meter = new UsageMeter(tmpdir(), () => sample)
  expect(meter.read(0).cpuPercent).toBe(25)
  sample = { busyMs: 3000, totalMs: 4000, load: 3 }
  expect([meter.read(100).cpuPercent, meter.read(2000).cpuPercent]).toEqual([25, 75])
  sample = { busyMs: 3000, totalMs: 900_000, load: 3 }
  expect(meter.read(450_000).cpuPercent).toBe(100)
})

test('a disk that cannot be asked is left out', () => {
  expect(new UsageMeter(tmpdir()).read(0).disk?.bytes).toBeGreaterThan(0)
  expect(new UsageMeter(join(import.meta.filename, 'none')).read(0).disk).toBeUndefined()
})
