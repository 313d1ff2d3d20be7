/**
 * The wait after a takeover (ADR 0050). The old leader may have granted leases that the new log lacks, so for the longest time
 * that such a lease can still run, the new leader grants no key that somebody may hold.
 *
 * The wait is itself a lease, held by the node that took over. So it is part of the replicated state, every version can read
 * it, and it ends like every other lease: by an entry of the leader, which counts the full span again if another node becomes
 * the leader. An admin can end it early with `populi revoke --force`.
 */
import type { LeaseId, LogIndex, PeerId, ScopeKey, UnixMs } from '../base/index.ts'
import type { Lease } from './rows.ts'
import type { AuthorityTables } from './tables.ts'

const KEY = 'takeover' as ScopeKey

export interface TakeoverWait {
  readonly holder: PeerId
  readonly ttlMs: number
  readonly grantedUnixMs: UnixMs
}

/** Whether the lease is the post-takeover wait. Checking the key is not enough, because a legacy client may lease any key. */
export const isTakeoverWait = ({ scopeKey, client }: Lease): boolean =>
  scopeKey === KEY && client === undefined

export function findTakeoverWait(tables: AuthorityTables): Lease | undefined {
  const lease = tables.leaseOf(KEY)
  return lease !== undefined && isTakeoverWait(lease) ? lease : undefined
}

/** Starts the post-takeover wait. Replaces any earlier wait, whose expiry would free the shared key. @param index the new log's first index. */
export function beginTakeoverWait(tables: AuthorityTables, index: LogIndex, wait: TakeoverWait): void {
  const leaseId = index as number as LeaseId
  const former = findTakeoverWait(tables)
  if (former !== undefined) tables.leases.delete(former.leaseId)
  const ttlMs = Math.max(wait.ttlMs, former?.ttlMs ?? 0)
  tables.addLease({ leaseId, scopeKey: KEY, grantor: wait.holder, renewals: 0, ...wait, ttlMs })
}
