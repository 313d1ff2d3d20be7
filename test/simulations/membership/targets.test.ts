/** A short form of `npm run sim -- --scenario membership`, with fixed seeds and the targets of `targets.ts`. */
import { describe, expect, it } from 'vitest'
import { runMembershipJob } from '../../../simulations/membership/job.ts'
import { statisticsOf } from '../../../simulations/membership/statistics.ts'
import { type CaseStatistics, verdicts } from '../../../simulations/membership/targets.ts'
import { MEMBERSHIP_PRESETS, type MembershipOptions } from '../../../src/membership/index.ts'

interface Slice {
  readonly name: string
  readonly nodes: number
  readonly hours: number
  readonly options?: MembershipOptions
  readonly seed?: number
}

function run(slice: Slice): CaseStatistics {
  const { outcome } = runMembershipJob({ seed: 1, isTwice: false, ...slice })
  return { name: slice.name, nodes: slice.nodes, ...statisticsOf(outcome) }
}

const missed = (...all: CaseStatistics[]): readonly unknown[] => verdicts(all).filter(({ isMet }) => !isMet)

it('25 members that wait for the CPU send little more than idle ones', () => {
  expect(missed(run({ name: 'overload', nodes: 25, hours: 0.1 }))).toEqual([])
})

describe('10 members', () => {
  it('a machine that loses its power is known to be dead everywhere within 6 s in the median', () => {
    const statistics = run({ name: 'crash-silent', nodes: 10, hours: 0.3 })
    expect(statistics.everywhereMs?.samples).toBeGreaterThan(30)
    expect(missed(statistics)).toEqual([])
    expect(statistics.falseDeaths).toBe(0)
  })

  it('a killed process is known to be dead everywhere within a second, always', () => {
    const statistics = run({ name: 'crash-closed', nodes: 10, hours: 0.3 })
    expect(statistics.everywhereMs?.samples).toBeGreaterThan(30)
    expect(statistics.everywhereMs?.p99).toBeLessThan(1000)
    expect(statistics.missed).toBe(0)
  })

  it.each(['steady-5', 'tcp-5'])('%s: no member is falsely declared dead in 30 member-hours', (name) => {
    expect(missed(run({ name, nodes: 10, hours: 3 }))).toEqual([])
  })

  it.each(['steady-30', 'asymmetric', 'churn', 'flapping', 'wake-up'])(
    '%s: nobody who is there is taken for dead, in some hours',
    (name) => {
      const statistics = run({ name, nodes: 10, hours: 0.8 })
      expect(statistics.falseDeaths).toBe(0)
      expect(statistics.unconverged ?? 0).toBe(0)
    },
  )

  it('one slow observer: no member is falsely declared dead, but some are without the safeguards', () => {
    const slice = { name: 'slow-observers', nodes: 10, hours: 3 }
    expect(missed(run(slice))).toEqual([])
    const options = {
      ...MEMBERSHIP_PRESETS.lan,
      suspicionMaxTimes: 1,
      confirmationsMax: 0,
      localHealthMax: 0,
      freshMs: 0,
      busyMs: 0,
      lateMs: Number.POSITIVE_INFINITY,
      absentAfterMs: Number.POSITIVE_INFINITY,
    }
    expect(run({ ...slice, options }).falseDeaths).toBeGreaterThan(5)
  })

  it('an hour’s partition: all views are equal within 30 s after the heal', () => {
    expect(missed(run({ name: 'partition', nodes: 10, hours: 1 }))).toEqual([])
  })
})

describe('100 members', () => {
  it('a machine that loses its power is known to be dead everywhere within 10 s in the median', () => {
    const statistics = run({ name: 'crash-silent', nodes: 100, hours: 0.1 })
    expect(statistics.everywhereMs?.samples).toBeGreaterThan(8)
    expect(missed(statistics)).toEqual([])
  })

  it('5 % of loss: no member is falsely declared dead, and the payload stays bounded', () => {
    expect(missed(run({ name: 'steady-5', nodes: 100, hours: 0.1 }))).toEqual([])
  })

  it('no loss: 16 connections each, or a few more', () => {
    expect(run({ name: 'steady-0', nodes: 100, hours: 0.05 }).degreeMax).toBeLessThanOrEqual(20)
  })

  it('a partition: all views are equal within 30 s after the heal', () => {
    expect(missed(run({ name: 'partition', nodes: 100, hours: 0.1 }))).toEqual([])
  })
})

describe('a run', () => {
  const job = { name: 'churn', nodes: 10, hours: 0.2, isTwice: true }

  it('is the same with the same seed, and different with another', () => {
    const [one, other] = [1, 2].map((seed) => runMembershipJob({ ...job, seed }))
    expect(one?.isRepeatable).toBe(true)
    expect(one?.outcome.traces).not.toEqual(other?.outcome.traces)
  })
})
