import { describe, expect, it } from 'vitest'
import type { LeaseId } from '../../src/base/index.ts'
import { A, idOf, Replica } from './support.ts'

/** A session of A. Everything before it is stored; entries from now on are one batch. */
function batch(): { replica: Replica; session: number } {
  const replica = Replica.withRoster()
  const session = idOf(replica.apply(A, { type: 'session.open' }).answer)
  replica.holdsChanges = true
  return { replica, session }
}

const keysOf = (replica: Replica): string[] => replica.store().map((change) => change.key)

describe('the changes of a batch of entries', () => {
  it('contain each record once, as it is at the end of the batch', () => {
    const { replica, session } = batch()
    const leaseId = idOf(replica.grant(A, A, '1')) as LeaseId
    for (let sequence = 1; sequence <= 10; sequence++) {
      replica.apply(A, { type: 'lease.renew', leaseId }, { session, sequence, answeredBelow: 1 })
    }
    expect(keysOf(replica)).toEqual([`lease/${leaseId}`, `session/${session}`, `answers/${session}/0`])
    replica.restart()
    expect(replica.machine.lease(leaseId)?.renewals).toBe(10)
    expect(replica.store()).toEqual([])
  })

  it('do not contain a lease that was granted and released within the batch', () => {
    const { replica } = batch()
    const leaseId = idOf(replica.grant(A, A, '1')) as LeaseId
    replica.apply(A, { type: 'lease.release', leaseId })
    expect(keysOf(replica)).toEqual([])
  })

  it('delete a lease of an earlier batch, even if it was renewed before it was released', () => {
    const { replica } = batch()
    const leaseId = idOf(replica.grant(A, A, '1')) as LeaseId
    replica.store()
    replica.apply(A, { type: 'lease.renew', leaseId })
    replica.apply(A, { type: 'lease.release', leaseId })
    expect(replica.store()).toEqual([{ key: `lease/${leaseId}`, value: undefined }])
    expect(keysOf(replica)).toEqual([])
  })

  it('contain, for one request, only the session and one page of answers, whatever else is in flight', () => {
    const { replica, session } = batch()
    for (let sequence = 1; sequence <= 200; sequence++) {
      replica.apply(
        A,
        { type: 'lease.renew', leaseId: 1 as LeaseId },
        { session, sequence, answeredBelow: 1 },
      )
    }
    replica.store()
    const request = { session, sequence: 201, answeredBelow: 1 }
    replica.apply(A, { type: 'lease.renew', leaseId: 1 as LeaseId }, request)
    const changes = replica.store()
    expect(changes.map((change) => change.key)).toEqual([`session/${session}`, `answers/${session}/12`])
    expect(changes[1]?.value?.length).toBeLessThan(400)
  })
})
