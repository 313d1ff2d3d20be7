import { expect, test } from 'vitest'
import { statisticsOf, type UsageSample } from '../../../bootstrap/bench/idle.ts'

const MINUTE_MS = 60_000

/** One sample per minute, with constant usage and growth. */
const samples = (cpuMsPerMinute: number, grownMiBPerMinute: number): readonly UsageSample[] =>
  Array.from({ length: 11 }, (_, minute) => ({
    atMs: 5000 + minute * MINUTE_MS,
    cpuMs: 100 + minute * cpuMsPerMinute,
    rssMiB: 100 + minute * grownMiBPerMinute,
    pssMiB: 80,
    wakeUps: 7 + minute * 1200,
    writtenBytes: minute * 60 * 2048,
  }))

test('rates are taken from the first sample to the last, memory is the median, and growth is per hour', () => {
  const statistics = statisticsOf([samples(600, 0), samples(1200, 0.5), samples(600, -1)])
  expect(statistics).toEqual({
    cpuPercent: { median: 1, max: 2 },
    rssMiB: { median: 100, max: 102.5 },
    pssMiB: { median: 80, max: 80 },
    growthMiBPerHour: { median: 0, max: 30 },
    wakeUpsPerSecond: { median: 20, max: 20 },
    writtenKiBPerSecond: { median: 2, max: 2 },
  })
})

test('memory that a node takes in the first third of the time does not count as growth', () => {
  const settling = samples(600, 0).map((sample, minute) => ({
    ...sample,
    rssMiB: Math.min(100 + minute, 103),
  }))
  expect(statisticsOf([settling]).growthMiBPerHour.max).toBe(0)
})

test('one sample is not enough for a measurement', () => {
  expect(() => statisticsOf([samples(600, 0).slice(0, 1)])).toThrow(/two samples/)
})
