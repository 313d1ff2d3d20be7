import { describe, expect, test } from 'vitest'
import { bootMs } from '../../src/base/index.ts'
import { MEMBERSHIP_PRESETS } from '../../src/membership/index.ts'
import { Mesh } from './mesh.ts'

const grown = (size: number, seed = 1): Mesh => {
  const mesh = new Mesh({ size, seed })
  mesh.run(15_000)
  expect(mesh.hashes.size).toBe(1)
  expect(mesh.deaths()).toEqual([])
  return mesh
}

const MINUTE_MS = 60_000

describe('5 members', () => {
  test('kill -9: all members know within a second, because the connections close', () => {
    expect(medianMs((mesh) => mesh.kill(4))).toBeLessThan(1000)
  })

  test('kill -STOP: all members know within 5 s, because the node is silent', () => {
    expect(medianMs((mesh) => mesh.stop(4))).toBeLessThan(5000)
  })

  /** Repeats the fault in 11 meshes, and measures the time from `fault` until all others consider node 4 dead. */
  function medianMs(fault: (mesh: Mesh) => void): number {
    const times = Array.from({ length: 11 }, (_, index) => {
      const mesh = grown(5, index + 1)
      const { now } = mesh
      fault(mesh)
      mesh.run(20_000)
      const deaths = mesh.deaths(now)
      expect(deaths.map(({ of }) => of)).toEqual([4, 4, 4, 4])
      return Math.max(...deaths.map(({ at }) => at - now))
    })
    return times.sort((one, other) => one - other)[5] ?? Number.NaN
  }

  test('one member is 40 ms away: it may be silent for 8 s, and near ones are not', () => {
    const mesh = new Mesh({ size: 5, farMs: 40 })
    mesh.run(30_000)
    mesh.stop(4)
    mesh.run(8000)
    mesh.resume(4)
    mesh.run(10_000)
    expect(mesh.deaths()).toEqual([])
    const { now } = mesh
    mesh.stop(4)
    mesh.run(40_000)
    expect(mesh.deaths(now).map(({ of }) => of)).toEqual([4, 4, 4, 4])
    const later = mesh.now
    mesh.stop(3)
    mesh.run(5000)
    expect(mesh.deaths(later).map(({ by, of }) => [by, of])).toEqual(
      expect.arrayContaining([0, 1, 2].map((by) => [by, 3])),
    )
  })

  test('2 idle members 40 ms apart share one probe in three to four seconds, and notice a stop within the time of a probe each second', () => {
    const { probePeriodMs, suspicionMs } = MEMBERSHIP_PRESETS.wan
    let pings = 0
    for (let seed = 1; seed <= 40; seed += 1) {
      const mesh = new Mesh({ size: 2, seed, farMs: 40 })
      mesh.run(30_000)
      const before = mesh.pings
      mesh.run(60_000 + 100 * seed)
      pings += mesh.pings - before
      const { now } = mesh
      mesh.stop(1)
      mesh.run(120_000)
      // Without a third member the failed probe doubles the timeout, and verdicts are spread by a tenth.
      expect((mesh.deaths(now)[0]?.at ?? Number.NaN) - now).toBeLessThan(
        1000 + 2 * probePeriodMs + 2.2 * suspicionMs,
      )
    }
    expect(pings / 40).toBeLessThan(62 / 3)
  })

  test('a member nearby whose first answers were slow does not stay distant', () => {
    for (let seed = 1; seed <= 40; seed += 1) {
      const mesh = new Mesh({ size: 2, seed, farMs: 40 })
      mesh.run(1000)
      mesh.farMs = 0
      mesh.run(4000)
      expect([0, 1].map((by) => mesh.at(by).core.member(mesh.at(1 - by).peer)?.isFar)).toEqual([false, false])
    }
  })

  test.each(['kill', 'stop'] as const)(
    '3 members at home notice a %s as soon with a member 40 ms away as without it',
    (fault) => {
      const totalMs = (size: number, farMs: number): number => {
        let sum = 0
        for (let seed = 1; seed <= 60; seed += 1) {
          const mesh = new Mesh({ size, seed, farMs })
          mesh.run(15_000)
          const { now } = mesh
          mesh[fault](2)
          mesh.run(8000)
          const deaths = mesh.deaths(now).filter(({ by }) => by < 2)
          expect(deaths.map(({ of }) => of)).toEqual([2, 2])
          sum += Math.max(...deaths.map(({ at }) => at - now))
        }
        return sum
      }
      expect(totalMs(4, 40) / totalMs(3, 0)).toBeLessThan(1.03)
    },
  )

  test('a node that was stopped for 20 s is back without a restart, and accuses no member', () => {
    const mesh = grown(5)
    mesh.stop(4)
    mesh.run(20_000)
    for (const by of [0, 1, 2, 3]) expect(mesh.status(by, 4)).toBe('dead')
    const resumedAt = mesh.now
    mesh.resume(4)
    mesh.run(3000)
    for (const by of [0, 1, 2, 3]) expect(mesh.status(by, 4)).toBe('alive')
    expect(
      mesh.changes.filter(({ at, by }) => by === 4 && at >= resumedAt).map(({ to }) => to),
    ).not.toContain('suspect')
    expect(mesh.hashes.size).toBe(1)
  })

  test('a restart is a new life for all members, and the old one cannot come back', () => {
    const mesh = grown(5)
    mesh.kill(4)
    mesh.run(10_000)
    mesh.restart(4)
    mesh.run(5000)
    for (const by of [0, 1, 2, 3]) expect(mesh.status(by, 4)).toBe('alive')
    expect(mesh.hashes.size).toBe(1)
  })

  test('a node that leaves has left for all members, and is not suspected', () => {
    const mesh = grown(5)
    mesh.leave(4)
    mesh.run(MINUTE_MS)
    for (const by of [0, 1, 2, 3]) expect(mesh.status(by, 4)).toBe('left')
    expect(mesh.changes.filter(({ to }) => to === 'suspect')).toEqual([])
  })

  test.each([
    ['one direction', [[0, 4]] as const],
    [
      'both directions',
      [
        [0, 4],
        [4, 0],
      ] as const,
    ],
  ])('a link cut in %s is named at both ends, and no member is declared dead', (_, cuts) => {
    const mesh = grown(5)
    for (const [from, to] of cuts) mesh.cut(from, to)
    mesh.run(5 * MINUTE_MS)
    expect(mesh.deaths()).toEqual([])
    const fault = (by: number, of: number) => mesh.at(by).core.member(mesh.at(of).peer)?.linkFault
    expect(fault(0, 4)).toBeDefined()
    expect(fault(4, 0)).toBeDefined()
    mesh.heal()
    mesh.run(MINUTE_MS)
    expect([fault(0, 4), fault(4, 0)]).toEqual([undefined, undefined])
  })
})

describe('partitions', () => {
  test.each([
    [5, 2, 60],
    [10, 5, 60],
    [40, 4, 10],
  ])('%i members cut into %i and the rest agree within 30 s after %i minutes', (size, part, minutes) => {
    const mesh = grown(size)
    mesh.partition(part)
    mesh.run(5 * MINUTE_MS)
    expect(mesh.status(0, size - 1)).toBe('dead')
    expect(mesh.status(size - 1, 0)).toBe('dead')
    expect(mesh.status(0, part - 1)).toBe('alive')
    mesh.run((minutes - 5) * MINUTE_MS)
    const healedAt = mesh.now
    mesh.heal()
    mesh.run(30_000)
    expect(mesh.hashes.size).toBe(1)
    expect(mesh.nodes.map((_, of) => mesh.status(0, of))).toEqual(mesh.nodes.map(() => 'alive'))
    // The tables of the other side say that all members of this side are dead.
    expect(mesh.deaths(healedAt)).toEqual([])
  })

  test('10 members: one that was cut off for a minute does not convince any other that the rest is dead', () => {
    const mesh = grown(10)
    mesh.partition(1)
    mesh.run(2 * MINUTE_MS)
    const healedAt = mesh.now
    mesh.heal()
    mesh.run(30_000)
    expect(mesh.deaths(healedAt)).toEqual([])
    expect(mesh.hashes.size).toBe(1)
  })
})

test('10 members sleep for an hour: none is declared dead when they wake up one after the other', () => {
  const mesh = grown(10)
  for (const [index] of mesh.nodes.entries()) mesh.stop(index)
  mesh.run(60 * MINUTE_MS)
  for (const [index] of mesh.nodes.entries()) {
    mesh.resume(index)
    mesh.run(200)
  }
  mesh.run(MINUTE_MS)
  expect(mesh.deaths()).toEqual([])
  expect(mesh.hashes.size).toBe(1)
})

test('10 members, 6 killed at once: the rest know of all within 10 s, and continue', () => {
  const mesh = grown(10)
  const killedAt = mesh.now
  for (const index of [4, 5, 6, 7, 8, 9]) mesh.kill(index)
  mesh.run(10_000)
  expect(mesh.deaths(killedAt)).toHaveLength(24)
  mesh.run(MINUTE_MS)
  expect(mesh.deaths(killedAt)).toHaveLength(24)
})

test('40 members on rings: a silent one is dead everywhere within 10 s, whichever members are its neighbours', () => {
  const mesh = grown(40)
  const stoppedAt = mesh.now
  mesh.stop(39)
  mesh.run(10_000)
  expect(mesh.deaths(stoppedAt)).toHaveLength(39)
  expect(new Set(mesh.deaths(stoppedAt).map(({ of }) => of))).toEqual(new Set([39]))
})

test('10 members, each safeguard switched off by its option: a silent one is dead for all, and no other one', () => {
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
  const mesh = new Mesh({ size: 10, options })
  mesh.run(MINUTE_MS)
  mesh.stop(9)
  mesh.run(MINUTE_MS)
  expect(mesh.deaths().map(({ of }) => of)).toEqual(Array(9).fill(9))
})

test.each(['wan', 'local'] as const)(
  '5 members, preset %s: a silent one is detected, and no other one is accused',
  (preset) => {
    const mesh = new Mesh({ size: 5, options: MEMBERSHIP_PRESETS[preset] })
    mesh.run(MINUTE_MS)
    mesh.stop(4)
    mesh.run(MINUTE_MS)
    expect(mesh.deaths(bootMs(0)).map(({ of }) => of)).toEqual([4, 4, 4, 4])
  },
)
