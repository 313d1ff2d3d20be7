import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HeldLease, type Lease, LeaseExpiry, planLeaseDeadlines } from '../../src/authority/index.ts'
import { bootMs, type LeaseId, LIMITS } from '../../src/base/index.ts'
import { A, key } from './support.ts'

const budget = { graceMs: 500, proofMs: 250 }

function lease(id: number, ttlMs: number, renewals = 0): Lease {
  return {
    leaseId: id as LeaseId,
    scopeKey: key(String(id)),
    holder: A,
    grantor: A,
    ttlMs,
    grantedUnixMs: 0 as Lease['grantedUnixMs'],
    renewals,
  }
}

describe('the timing argument', () => {
  it('the holder is quiet before the leader expires, for any delay, TTL and clock rates within the drift bound', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1000, max: 3_600_000 }),
        fc.double({ min: 0, max: 1e9, noNaN: true }),
        fc.double({ min: 0, max: 100_000, noNaN: true }),
        fc.double({ min: -1, max: 1, noNaN: true }),
        fc.double({ min: -1, max: 1, noNaN: true }),
        (ttlMs, sentReal, delay, holderDrift, leaderDrift) => {
          // The rate of each clock differs from real time by less than the bound.
          const rho = 0.01
          const holderRate = 1 + holderDrift * rho * 0.999
          const leaderRate = 1 + leaderDrift * rho * 0.999
          const { terminatedBy } = planLeaseDeadlines(bootMs(sentReal * holderRate), ttlMs, rho, budget)
          const expiry = new LeaseExpiry(rho)
          const applied = bootMs((sentReal + delay) * leaderRate)
          expiry.begin([], applied)
          expiry.start(lease(1, ttlMs), applied)
          const quietReal = terminatedBy / holderRate
          // At the moment at which the holder has terminated, the leader must not be ready to expire the lease.
          expect(expiry.due(bootMs(quietReal * leaderRate))).toEqual([])
        },
      ),
    )
  })

  it('the leader proposes expiry at apply + T·(1+ρ), never earlier', () => {
    const expiry = new LeaseExpiry(0.01)
    expiry.begin([lease(1, 10_000)], bootMs(0))
    expect(expiry.due(bootMs(10_099.9))).toEqual([])
    expect(expiry.due(bootMs(10_100))).toEqual([{ leaseId: 1, renewals: 0 }])
  })

  it('a renewal restarts the span, and an ended lease is not expired', () => {
    const expiry = new LeaseExpiry(0)
    expiry.begin([lease(1, 1000), lease(2, 1000)], bootMs(0))
    expiry.start(lease(1, 1000, 1), bootMs(500))
    expiry.forget(2 as LeaseId)
    expect(expiry.due(bootMs(1499))).toEqual([])
    expect(expiry.due(bootMs(1500))).toEqual([{ leaseId: 1, renewals: 1 }])
  })

  it('a new leader restarts every span, and a replaced one expires nothing', () => {
    const expiry = new LeaseExpiry(0)
    expiry.begin([lease(1, 1000)], bootMs(0))
    expiry.end()
    expect(expiry.due(bootMs(5000))).toEqual([])
    expiry.begin([lease(1, 1000)], bootMs(5000))
    expect(expiry.due(bootMs(5999))).toEqual([])
    expect(expiry.due(bootMs(6000))).toHaveLength(1)
  })
})

describe('a held lease', () => {
  const held = () =>
    new HeldLease({ leaseId: 1 as LeaseId, ttlMs: 9000, from: bootMs(0), driftRatio: 0.01, budget })

  it('plans its end backwards from the time at which the holder must be quiet', () => {
    expect(held().plan).toEqual({ renewAt: 3000, termAt: 8160, killAt: 8660, terminatedBy: 8910 })
  })

  it('is renewed after a third, again while no answer comes, and its new span counts from the sending of the renewal', () => {
    const lease = held()
    expect(lease.tick(bootMs(2999))).toBe('none')
    expect(lease.tick(bootMs(3000))).toBe('renew')
    expect(lease.tick(bootMs(3001))).toBe('none')
    expect(lease.tick(bootMs(3750))).toBe('renew')
    lease.renewed(bootMs(3000), 9000)
    expect(lease.plan.terminatedBy).toBe(3000 + 8910)
    expect(lease.tick(bootMs(5999))).toBe('none')
  })

  it('has the TTL of its last renewal, and is renewed after each third of that', () => {
    const lease = held()
    lease.renewed(bootMs(3000), 60_000)
    expect(lease.plan).toMatchObject({ renewAt: 23_000, terminatedBy: 3000 + 59_400 })
    expect(lease.tick(bootMs(23_000))).toBe('renew')
    expect(lease.tick(bootMs(23_000 + 4999))).toBe('none')
    expect(lease.tick(bootMs(23_000 + 5000))).toBe('renew')
  })

  it('stops now after a revocation, with the usual grace, and is quiet earlier than its span would end', () => {
    const lease = held()
    lease.revoked(bootMs(4000))
    expect(lease.tick(bootMs(4000))).toBe('revoked')
    expect(lease.plan).toMatchObject({ termAt: 4000, killAt: 4500, terminatedBy: 4750 })
  })

  it('that is revoked near its end is still quiet by the end of its span', () => {
    const lease = held()
    lease.revoked(bootMs(8300))
    expect(lease.plan).toMatchObject({ termAt: 8160, killAt: 8660, terminatedBy: 8910 })
  })

  it('that has ended is not revived by a later answer', () => {
    for (const end of ['refused', 'revoked', 'late'] as const) {
      const lease = held()
      if (end === 'refused') lease.refused()
      if (end === 'revoked') lease.revoked(bootMs(4000))
      if (end === 'late') lease.tick(bootMs(8200))
      const before = lease.plan
      lease.renewed(bootMs(8000), 9000)
      expect(lease.plan).toEqual(before)
      expect(lease.tick(bootMs(8300))).toBe(end === 'revoked' ? 'revoked' : 'lost')
    }
  })

  it('whose renewal is answered after a suspension continues if the renewal was sent late enough; otherwise it is lost', () => {
    const lease = held()
    lease.renewed(bootMs(3000), 9000)
    expect(lease.tick(bootMs(11_000))).toBe('renew')
    const other = held()
    other.renewed(bootMs(3000), 9000)
    expect(other.tick(bootMs(60_000))).toBe('lost')
  })

  it('is lost when it is refused, and when the time to stop has come', () => {
    const refused = held()
    refused.refused()
    expect(refused.tick(bootMs(1))).toBe('lost')
    expect(held().tick(bootMs(8160))).toBe('lost')
  })

  it('is not shortened by an answer that arrives out of order', () => {
    const lease = held()
    lease.renewed(bootMs(5000), 9000)
    lease.renewed(bootMs(4000), 9000)
    expect(lease.plan.terminatedBy).toBe(5000 + 8910)
  })

  it('with a TTL too short for the whole budget keeps the time after KILL and shortens the grace', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1000, max: 5000 }),
        fc.integer({ min: 0, max: 20_000 }),
        (ttlMs, graceMs) => {
          const plan = planLeaseDeadlines(bootMs(0), ttlMs, 0.01, { graceMs, proofMs: 250 })
          expect(plan.termAt).toBeLessThanOrEqual(plan.killAt)
          expect(plan.killAt + 250).toBeCloseTo(plan.terminatedBy)
          expect(plan.termAt).toBeGreaterThanOrEqual(plan.renewAt)
        },
      ),
    )
  })

  it('gives a renewal a sixth of the TTL for its answer before the work is ended, whatever the grace', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: LIMITS.leaseTtlMsMin, max: LIMITS.leaseTtlMsMax }),
        fc.integer({ min: 0, max: LIMITS.leaseTtlMsMax }),
        fc.double({ min: 0, max: LIMITS.driftRatioMax, noNaN: true }),
        (ttlMs, graceMs, driftRatio) => {
          const given = { leaseId: 1 as LeaseId, ttlMs, from: bootMs(0), driftRatio }
          const lease = new HeldLease({ ...given, budget: { graceMs, proofMs: 250 } })
          expect(lease.tick(bootMs(lease.plan.renewAt))).toBe('renew')
          expect(lease.plan.termAt - lease.plan.renewAt).toBeGreaterThanOrEqual(ttlMs / 6 - 1)
        },
      ),
    )
  })
})
