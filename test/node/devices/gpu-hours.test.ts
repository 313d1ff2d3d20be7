import { expect, it } from 'vitest'
import { GpuMetricsHistory } from '../../../src/node/devices/gpu-hours.ts'
import type { Gpu } from '../../../src/node/devices/inventory.ts'

const MINUTE = 60_000

const sample = (gpuPercent: number | undefined, uuid = 'GPU-1'): Gpu =>
  ({
    uuid,
    usedMib: 500,
    facts: {
      utilization:
        gpuPercent === undefined ? { missing: 'unsupported', reason: '' } : { value: { gpuPercent } },
      temperatureC: { value: 60 },
    },
  }) as unknown as Gpu

it('the last hour has a mean for each minute, the newest last, and nothing for minutes without a look', () => {
  const hours = new GpuMetricsHistory()
  hours.observe([sample(10)], 0)
  hours.observe([sample(21)], 5000)
  hours.observe([sample(undefined)], 2 * MINUTE)
  hours.observe([sample(90)], 3 * MINUTE)
  const hour = hours.of('GPU-1', 3 * MINUTE + 1)
  expect(hour?.gpuPercent).toHaveLength(60)
  expect(hour?.gpuPercent.slice(-4)).toEqual([16, undefined, undefined, 90])
  expect(hour?.temperatureC.slice(-4)).toEqual([60, undefined, 60, 60])
})

it('a minute is forgotten after an hour, and a device with its last one', () => {
  const hours = new GpuMetricsHistory()
  hours.observe([sample(10), sample(50, 'GPU-2')], 0)
  hours.observe([sample(20)], 59 * MINUTE)
  expect(hours.of('GPU-1', 59 * MINUTE)?.gpuPercent[0]).toBe(10)
  hours.observe([sample(20)], 60 * MINUTE)
  expect(hours.of('GPU-1', 60 * MINUTE)?.gpuPercent.slice(0, 2)).toEqual([undefined, undefined])
  expect(hours.of('GPU-2', 60 * MINUTE)).toBeUndefined()
})
