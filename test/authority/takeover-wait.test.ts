import { expect, test } from 'vitest'
import { AuthorityStateMachine, decodeSnapshot } from '../../src/authority/index.ts'
import { logIndex, type PeerId, unixMs } from '../../src/base/index.ts'

test('a second takeover replaces the wait of the first one, whose end would free the key', () => {
  const wait = (holder: string, ttlMs: number) => ({
    holder: holder as PeerId,
    ttlMs,
    grantedUnixMs: unixMs(1),
  })
  const empty = new AuthorityStateMachine({ appliedIndex: logIndex(0), records: new Map() })
  const first = empty.snapshotForTakeover(logIndex(1000), wait('ada', 5000), unixMs(1))
  const taken = new AuthorityStateMachine({ appliedIndex: logIndex(1000), records: decodeSnapshot(first) })
  const second = taken.snapshotForTakeover(logIndex(2000), wait('bob', 2000), unixMs(2))
  const again = new AuthorityStateMachine({ appliedIndex: logIndex(2000), records: decodeSnapshot(second) })
  expect(again.leases()).toMatchObject([{ leaseId: 2000, holder: 'bob', ttlMs: 5000 }])
  expect(again.takeoverWait?.leaseId).toBe(2000)
})
