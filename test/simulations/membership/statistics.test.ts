import { describe, expect, it } from 'vitest'
import { addUp, type Outcome, statisticsOf } from '../../../simulations/membership/statistics.ts'
import { type CaseStatistics, verdicts } from '../../../simulations/membership/targets.ts'

const outcome: Outcome = {
  nodes: 10,
  memberHours: 2,
  errors: { falseSuspicions: 4, falseDeaths: 2, falseDeathViews: 6 },
  traffic: {
    messages: 7200,
    payloadBytes: 720_000,
    gossipPayloadBytes: 72_000,
    wireBytes: 1_440_000,
    payloadBytesMax: 80_000,
  },
  degreeMax: 9,
  startDegreeMax: 9,
  firstSuspicionMs: [2, 1, 3],
  firstDeadMs: [5, 4],
  everywhereMs: [6],
  missed: 2,
  convergedMs: [],
  unconverged: 0,
  steps: 100,
  traces: ['a'],
  busiestBytesPerSecond: 120,
}

const statistics = (name: string, change: Partial<CaseStatistics> = {}): CaseStatistics => ({
  name,
  nodes: 10,
  ...statisticsOf(outcome),
  ...change,
})

describe('figures', () => {
  it('are rates per member-hour and per member and second, and percentiles by nearest rank', () => {
    expect(statisticsOf(outcome)).toMatchObject({
      falseDeathsPerMemberHour: 1,
      payloadBytesPerNodeSecond: 100,
      messagesPerNodeSecond: 1,
      firstSuspicionMs: { samples: 3, p50: 2, p99: 3 },
      firstDeadMs: { samples: 2, p50: 4, p99: 5 },
      missed: 2,
    })
    expect(statisticsOf(outcome)).not.toHaveProperty('convergedMs')
  })

  it('of several runs are calculated from their totals', () => {
    const other: Outcome = { ...outcome, memberHours: 6, degreeMax: 8, everywhereMs: [1, 9], traces: ['b'] }
    const both = addUp([outcome, other])
    expect(both).toMatchObject({ memberHours: 8, degreeMax: 9, everywhereMs: [6, 1, 9], traces: ['a', 'b'] })
    expect(both.errors).toEqual({ falseSuspicions: 8, falseDeaths: 4, falseDeathViews: 12 })
  })
})

describe('targets', () => {
  const missed = (all: readonly CaseStatistics[]): string[] =>
    verdicts(all).flatMap(({ what, isMet }) => (isMet ? [] : [what]))

  it('are missed with a false death, too many bytes, slow detection, views that stay different', () => {
    const late = { samples: 1, p50: 6001, p99: 6001 }
    expect(missed([statistics('steady-5', { payloadBytesPerNodeSecond: 1501 })])).toHaveLength(2)
    expect(missed([statistics('crash-silent', { everywhereMs: late, missed: 0 })])).toHaveLength(1)
    expect(missed([statistics('crash-silent')])).toEqual(['crash-silent, 10 members: never detected'])
    expect(
      missed([statistics('partition', { convergedMs: { samples: 1, p50: 1, p99: 30_001 }, unconverged: 1 })]),
    ).toHaveLength(2)
  })

  it('are missed with no measurement at all', () => {
    expect(missed([statistics('partition')])).toHaveLength(1)
  })

  it('are missed with a false death in 500 member-hours of slow observers', () => {
    expect(missed([statistics('slow-observers', { falseDeathsPerMemberHour: 0.002 })])).toEqual([])
    expect(missed([statistics('slow-observers', { falseDeathsPerMemberHour: 0.0021 })])).toHaveLength(1)
  })
})
