import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { PeerId } from '../../src/base/index.ts'
import { AdminOrderTable, type Expulsion, resolveExpelledPeers } from '../../src/membership/index.ts'
import { NOW, order } from './order-support.ts'
import { peer } from './support.ts'

const [DESK, NAS, ATTIC, THIEF] = [peer('desk'), peer('nas'), peer('attic'), peer('thief')]
const MACHINES = [DESK, NAS, ATTIC, THIEF] as const

const by = (issuer: PeerId, ...subjects: readonly PeerId[]): readonly Expulsion[] =>
  subjects.map((subject) => ({ issuer, subject }))

const outOf = (expulsions: readonly Expulsion[], self?: PeerId): readonly PeerId[] =>
  [...resolveExpelledPeers(expulsions, self).out].sort()

const someone = fc.constantFrom(...MACHINES)
const anyExpulsions = fc.array(fc.record({ issuer: someone, subject: someone }), { maxLength: 10 })

describe('who belongs to the mesh', () => {
  it('a machine that a member has expelled is out, and what it says of others does not count', () => {
    expect(outOf(by(DESK, THIEF))).toEqual([THIEF])
    expect(outOf([...by(DESK, THIEF), ...by(THIEF, NAS, ATTIC)])).toEqual([THIEF])
  })

  it('two machines that expel each other are both out until a third one decides', () => {
    const both = [...by(DESK, THIEF), ...by(THIEF, DESK)]
    expect(resolveExpelledPeers(both)).toEqual({
      out: new Set([DESK, THIEF]),
      undecided: new Set([DESK, THIEF]),
    })
    expect(outOf([...both, ...by(NAS, THIEF)])).toEqual([THIEF])
  })

  it('a thief that expels everybody first is out at each machine on which its owner says so', () => {
    const first = by(THIEF, DESK, NAS, ATTIC)
    expect(outOf(first)).toEqual([ATTIC, DESK, NAS])
    const answered = [...first, ...by(DESK, THIEF)]
    expect(outOf(answered, DESK)).toEqual([THIEF])
    // The others do not believe the thief either, and go on without the two.
    expect(outOf(answered)).toEqual([DESK, THIEF])
    expect(outOf([...answered, ...by(NAS, THIEF)], NAS)).toEqual([THIEF])
  })

  it('a machine that has left is out for itself, too, and takes nobody along', () => {
    for (const self of [DESK, NAS])
      expect(outOf([...by(DESK, DESK), ...by(DESK, NAS, ATTIC)], self)).toEqual([DESK])
  })
})

describe('for any expulsions', () => {
  it('the sequence and repetitions make no difference', async () => {
    await fc.assert(
      fc.property(anyExpulsions, fc.option(someone, { nil: undefined }), (all, self) => {
        expect(outOf([...all.toReversed(), ...all], self)).toEqual(outOf(all, self))
      }),
    )
  })

  it('both rules hold, and nobody is out whom nobody has expelled', async () => {
    await fc.assert(
      fc.property(anyExpulsions, (all) => {
        const { out, undecided } = resolveExpelledPeers(all)
        for (const machine of MACHINES) {
          const issuers = all.filter(({ subject }) => subject === machine).map(({ issuer }) => issuer)
          const isExpelled = issuers.some((issuer) => !out.has(issuer)) || issuers.includes(machine)
          expect(out.has(machine)).toBe(isExpelled || undecided.has(machine))
          if (!undecided.has(machine)) continue
          expect(isExpelled).toBe(false)
          expect(issuers.some((issuer) => undecided.has(issuer))).toBe(true)
        }
      }),
    )
  })

  it('an expulsion holds where it was typed', async () => {
    await fc.assert(
      fc.property(anyExpulsions, someone, someone, (all, self, subject) => {
        fc.pre(self !== subject && !all.some((one) => one.issuer === self && one.subject === self))
        expect(outOf([...all, ...by(self, subject)], self)).toContain(subject)
      }),
    )
  })
})

describe('the book of orders', () => {
  const expulsion = (issuer: PeerId, subject: PeerId) => order({ field: 'expel', issuer, subject })

  it('forgets the other orders of an expelled machine, takes no new ones, and bars it', () => {
    const registry = new AdminOrderTable()
    const quarantine = order({ issuer: THIEF, subject: NAS })
    registry.merge(quarantine)
    expect(registry.merge(expulsion(DESK, THIEF))).toBe('new')
    expect(registry.list()).toHaveLength(1)
    expect(registry.merge(order({ issuer: THIEF, subject: NAS, wallMs: NOW + 9 }))).toBe('outranked')
    expect(registry.adminState(NAS, NOW as never).isQuarantined).toBe(false)
    expect(registry.adminState(THIEF, NOW as never).isRetired).toBe(true)
  })

  it('cannot lift an expulsion', () => {
    expect(() => order({ field: 'expel', on: false })).toThrow('malformed admin order')
  })

  it('two books that compare their rows have the expulsions of all issuers', () => {
    const [left, right] = [new AdminOrderTable(), new AdminOrderTable()]
    left.merge(expulsion(DESK, THIEF))
    right.merge(expulsion(NAS, THIEF))
    right.merge(expulsion(THIEF, DESK))
    const rows = left.rows()
    expect([left.lacksSomeOf(right.rows()), right.lacksSomeOf(rows)]).toEqual([true, true])
    for (const sent of left.lackedBy(right.rows())) expect(right.merge(sent)).toBe('new')
    for (const sent of right.lackedBy(rows)) expect(left.merge(sent)).toBe('new')
    expect(left.digest()).toEqual(right.digest())
    expect([left, right].map((registry) => [...registry.out])).toEqual([[THIEF], [THIEF]])
  })
})
