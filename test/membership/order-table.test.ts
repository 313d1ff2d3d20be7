import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { LIMITS, unixMs } from '../../src/base/index.ts'
import {
  AdminOrderTable,
  type DecodedAdminOrder,
  decodeAdminOrder,
  findNewWorkBlocker,
  findRunningWorkBlocker,
  isPastDrainDeadline,
} from '../../src/membership/index.ts'
import { A, anyOrder, B, NOW, order } from './order-support.ts'
import { peer } from './support.ts'

const now = unixMs(NOW)

function registryOf(orders: readonly DecodedAdminOrder[]): AdminOrderTable {
  const registry = new AdminOrderTable()
  for (const one of orders) registry.merge(one)
  return registry
}

/** The properties by which two tables are compared, besides their digest. */
const contents = (registry: AdminOrderTable): readonly string[] =>
  registry
    .list()
    .map(({ signed }) => Buffer.from(signed.statement).toString('hex'))
    .sort()

describe('the order in force', () => {
  it('is the later one, separately for each field', () => {
    const registry = registryOf([order(), order({ field: 'retire' })])
    expect(registry.merge(order({ wallMs: NOW + 1, on: false }))).toBe('new')
    expect(registry.adminState(B, now)).toMatchObject({ isQuarantined: false, isRetired: true })
    expect(registry.adminState(A, now)).toMatchObject({ isQuarantined: false, isRetired: false })
  })

  it('is not changed by an earlier order, which differs from a repetition of the present one', () => {
    const lifted = order({ wallMs: NOW + 1, on: false })
    const registry = registryOf([order(), lifted])
    expect(registry.merge(order())).toBe('older')
    expect(registry.merge(lifted)).toBe('known')
    expect(registry.adminState(B, now).isQuarantined).toBe(false)
  })

  it.each([
    ['on before off', { on: true }, { on: false }],
    ['without end before one that ends', {}, { untilUnixMs: NOW + 5 }],
    ['the longer one', { untilUnixMs: NOW + 9 }, { untilUnixMs: NOW + 5 }],
    ['with a deadline before one without', { drainDeadlineUnixMs: NOW + 5 }, {}],
    ['the earlier deadline', { drainDeadlineUnixMs: NOW + 5 }, { drainDeadlineUnixMs: NOW + 9 }],
  ])('is the stricter of two orders at the same time: %s', (_, strict, mild) => {
    const stricter = order({ field: 'maintenance', issuer: A, ...strict })
    const milder = order({ field: 'maintenance', issuer: B, ...mild })
    for (const [first, second] of [
      [stricter, milder],
      [milder, stricter],
    ] as const) {
      const registry = registryOf([first])
      expect(registry.merge(second)).toBe(second === stricter ? 'new' : 'outranked')
      expect(registry.list()).toEqual([stricter])
    }
  })

  it('is the same at every node for two equally strict orders at the same time', () => {
    const [one, other] = [order({ issuer: A, reason: 'smoke' }), order({ issuer: B, reason: 'noise' })]
    expect(contents(registryOf([one, other]))).toEqual(contents(registryOf([other, one])))
  })

  it('can be lifted by an admin that has seen it, even if the admin’s clock is an hour behind', () => {
    const registry = registryOf([order({ wallMs: NOW + 3_600_000 })])
    const time = registry.nextTime(NOW)
    expect(registry.merge(order({ ...time, on: false }))).toBe('new')
    expect(registry.adminState(B, now).isQuarantined).toBe(false)
  })

  it('stays current in a full book, which accepts news about known nodes but nothing about others', () => {
    const registry = new AdminOrderTable()
    const letters = 'abcdefghijkmnopqrstuvwxyz'
    const subjects = Array.from({ length: LIMITS.ordersMax }, (_, at) =>
      peer([625, 25, 1].map((size) => letters[Math.floor(at / size) % 25]).join('')),
    )
    for (const subject of subjects) expect(registry.merge(order({ subject }))).toBe('new')
    expect(registry.merge(order({ subject: peer('zz9') }))).toBe('full')
    expect(registry.merge(order({ subject: subjects[0] ?? A, wallMs: NOW + 1 }))).toBe('new')
  })
})

describe('merging, for any orders', () => {
  it('is commutative and associative: any sequence gives the same book', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyOrder, { maxLength: 12 }),
        fc.iterator(fc.nat(), { minLength: Infinity }),
        (orders, keys) => {
          const shuffled = orders
            .map((one) => ({ one, key: keys.next().value ?? 0 }))
            .toSorted((left, right) => left.key - right.key)
            .map(({ one }) => one)
          const [left, right] = [registryOf(orders), registryOf(shuffled)]
          expect(contents(left)).toEqual(contents(right))
          expect(left.digest()).toEqual(right.digest())
        },
      ),
    )
  })

  it('is idempotent: merging an order a second time changes nothing', async () => {
    await fc.assert(
      fc.property(fc.array(anyOrder, { maxLength: 12 }), (orders) => {
        const registry = registryOf(orders)
        const before = contents(registry)
        for (const one of orders) expect(registry.merge(one)).not.toBe('new')
        expect(contents(registry)).toEqual(before)
      }),
    )
  })

  it('two books that exchange the orders that their rows lack are equal after one round', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyOrder, { maxLength: 10 }),
        fc.array(anyOrder, { maxLength: 10 }),
        (one, other) => {
          const [left, right] = [registryOf(one), registryOf(other)]
          const [leftRows, rightRows] = [left.rows(), right.rows()]
          const toRight = left.lackedBy(rightRows)
          const toLeft = right.lackedBy(leftRows)
          expect(left.lacksSomeOf(rightRows)).toBe(toLeft.length > 0)
          for (const sent of toRight) expect(right.merge(sent)).not.toBe('older')
          for (const sent of toLeft) expect(left.merge(sent)).not.toBe('older')
          expect(contents(left)).toEqual(contents(right))
          expect(left.digest()).toEqual(right.digest())
          expect(left.lackedBy(right.rows())).toEqual([])
        },
      ),
    )
  })

  it('books with different contents have different digests', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyOrder, { maxLength: 6 }),
        fc.array(anyOrder, { maxLength: 6 }),
        (one, other) => {
          const [left, right] = [registryOf(one), registryOf(other)]
          const isSame = contents(left).join() === contents(right).join()
          expect(Buffer.compare(left.digest(), right.digest()) === 0).toBe(isSame)
        },
      ),
    )
  })
})

describe('the combined effect of the orders about a node', () => {
  it('quarantine and retirement bar new work and renewals, and the gravest reason is named', () => {
    const registry = registryOf([order({ field: 'retire' }), order({ field: 'maintenance' })])
    expect(findNewWorkBlocker(registry.adminState(B, now))).toBe('retired')
    expect(findRunningWorkBlocker(registry.adminState(B, now), now)).toBe('retired')
    registry.merge(order())
    expect(findNewWorkBlocker(registry.adminState(B, now))).toBe('quarantined')
  })

  it('maintenance bars new work until its end, by the clock of the asking node', () => {
    const registry = registryOf([order({ field: 'maintenance', untilUnixMs: NOW + 100 })])
    expect(findNewWorkBlocker(registry.adminState(B, unixMs(NOW + 99)))).toBe('maintenance')
    expect(findNewWorkBlocker(registry.adminState(B, unixMs(NOW + 100)))).toBeUndefined()
  })

  it('running work may continue until the deadline of the drain, and without a deadline until it is done', () => {
    const drained = registryOf([order({ field: 'maintenance', drainDeadlineUnixMs: NOW + 100 })])
    const ends = [99, 100].map((ms) =>
      findRunningWorkBlocker(drained.adminState(B, unixMs(NOW + ms)), unixMs(NOW + ms)),
    )
    expect(ends).toEqual([undefined, 'maintenance'])
    const patient = registryOf([order({ field: 'maintenance' })]).adminState(B, now)
    expect(isPastDrainDeadline(patient, unixMs(NOW + 1e12))).toBe(false)
  })

  it('a maintenance that has ended has no deadline any more', () => {
    const registry = registryOf([
      order({ field: 'maintenance', untilUnixMs: NOW + 50, drainDeadlineUnixMs: NOW + 100 }),
    ])
    const later = unixMs(NOW + 100)
    expect(isPastDrainDeadline(registry.adminState(B, later), later)).toBe(false)
  })
})

describe('the bytes of an order', () => {
  it('the signed bytes are the ones that are read and passed on', () => {
    const given = order({ field: 'maintenance', reason: 'new fan', untilUnixMs: NOW + 5 })
    expect(decodeAdminOrder(given.signed)).toEqual(given)
    expect(given.says).toMatchObject({ field: 'maintenance', reason: 'new fan', untilUnixMs: NOW + 5 })
  })

  it('a reason of the maximum length in the longest characters fits; one more character is refused', () => {
    const longest = '\u20ac'.repeat(LIMITS.orderReasonCharsMax)
    expect(order({ reason: longest }).says.reason).toBe(longest)
    expect(() => order({ reason: `${longest}x` })).toThrow('malformed admin order')
  })

  it.each([
    ['a version to come', { version: 2 }],
    ['a field that is not known', { field: 'paint' }],
    ['a counter beyond its limit', { counter: LIMITS.orderCounterMax + 1 }],
    ['an end after the year 2100', { untilUnixMs: LIMITS.orderTimeUnixMsMax + 1 }],
    ['an empty reason', { reason: '' }],
  ])('%s is refused', (_, fields) => {
    expect(() => order({ field: 'maintenance', ...(fields as object) })).toThrow('malformed admin order')
  })
})
