import { describe, expect, it } from 'vitest'
import { corpus, readRecordedRun } from '../../simulations/corpus.ts'
import { MUTATIONS } from '../../simulations/mutations/catalogue.ts'
import { parseOptions } from '../../simulations/runner/options.ts'

describe('npm run sim', () => {
  it('runs seeds of a scenario from a number on', () => {
    expect(parseOptions(['--scenario', 'disks', '--seeds', '20', '--from', '7', '--json'])).toEqual({
      mode: 'seeds',
      scenario: 'disks',
      from: 7,
      count: 20,
      isTwice: false,
      isJson: true,
    })
  })

  it('runs one seed, a recorded run, or the mutations', () => {
    expect(parseOptions(['--seed', '9'])).toEqual({
      mode: 'one',
      scenario: 'authority',
      seed: 9,
      isJson: false,
    })
    expect(parseOptions(['--replay', 'x.json'])).toEqual({ mode: 'replay', file: 'x.json', isJson: false })
    expect(parseOptions(['--mutations', '--json'])).toEqual({
      mode: 'mutations',
      mutations: MUTATIONS,
      isQuick: false,
      saves: false,
      isJson: true,
    })
    const [first] = MUTATIONS
    expect(parseOptions(['--mutations', '--only', first?.name ?? ''])).toMatchObject({ mutations: [first] })
    expect(() => parseOptions(['--mutations', '--only', 'no-such-bug'])).toThrow(/no-such-bug/)
  })

  it('runs the seeds of a release, or a part of them', () => {
    const batches = expect.arrayContaining([
      { scenario: 'tasks', count: 2000 },
      { scenario: 'keepers', count: 2000 },
      { scenario: 'disks', count: 300 },
    ])
    expect(parseOptions(['--release', '--from', '7'])).toMatchObject({ mode: 'release', from: 7, batches })
    expect(parseOptions('--release --from 7 --scenario tasks,laptop --seeds 5'.split(' '))).toMatchObject({
      batches: [{ count: 5 }, { count: 2 }],
    })
  })

  it('runs cases of the failure detector', () => {
    const asked = '--scenario membership --nodes 10,100 --case steady-5,churn --hours 0.5 --seeds 2'
    expect(parseOptions(asked.split(' '))).toEqual({
      mode: 'membership',
      isJson: false,
      plan: {
        nodes: [10, 100],
        cases: ['steady-5', 'churn'],
        hours: 0.5,
        seeds: [1, 2],
        isTwice: false,
        reportFile: undefined,
      },
    })
    const named = '--scenario membership --profile ours --report x.txt'
    expect(parseOptions(named.split(' '))).toMatchObject({ plan: { reportFile: 'x.txt' } })
  })

  it.each([
    [['--scenario', 'membership', '--nodes', '1'], /--nodes/],
    [['--scenario', 'membership', '--nodes', '1001'], /--nodes/],
    [['--scenario', 'membership', '--case', 'steady-5,nope'], /invalid --case "steady-5,nope"/],
    [['--scenario', 'membership', '--hours', '0'], /--hours/],
    [['--scenario', 'membership', '--profile', 'other'], /invalid --profile "other": expected .*ours/],
    [['--scenario', 'nope'], /invalid --scenario "nope"/],
    [['--seeds', 'many'], /invalid --seeds "many"/],
    [['--seeds', '0'], /invalid --seeds "0"/],
    [['--seed', '-1'], /arguments/],
    [['--from', '4294967296'], /--from/],
    [['--release'], /--from/],
    [['--bogus'], /invalid arguments "--bogus"/],
  ])('says what is wrong with %j', (argv, message) => {
    expect(() => parseOptions(argv)).toThrow(message)
  })

  it('reports that a file is not a recorded run', () => {
    expect(() => readRecordedRun('package.json')).toThrow(/invalid recorded run "package.json"/)
    expect(() => readRecordedRun('nowhere.json')).toThrow(/invalid recorded run "nowhere.json"/)
  })

  it('has a reason for every recorded run', () => {
    for (const { why } of corpus()) expect(why.length).toBeGreaterThan(20)
  })
})
