import { type ErrorDetails, type LeaseId, LIMITS } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext, LeaseEndReason } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import type { Lease } from './rows.ts'

export function grantLease(context: ApplyContext, command: CommandOf<'lease.grant'>): AuthorityAnswer {
  const { tables, proposal } = context
  const { scopeKey, holder, ttlMs } = command
  const current = tables.leaseOf(scopeKey)
  if (current?.revocation !== undefined) return refuseKeyOfRevokedLease(current)
  if (current !== undefined) {
    return refusedAnswer('lease.held', { scopeKey, holder: current.holder, leaseId: current.leaseId })
  }
  if (tables.leases.size >= LIMITS.leasesMax) {
    return refusedAnswer('lease.too_many', { count: tables.leases.size, max: LIMITS.leasesMax })
  }
  if (tables.roster.get(holder) === undefined) {
    return refusedAnswer('credential.invalid', { peer: holder, reason: 'the holder is not in the roster' })
  }
  const lease: Lease = {
    leaseId: context.index as number as LeaseId,
    scopeKey,
    holder,
    grantor: proposal.requester,
    ttlMs,
    grantedUnixMs: proposal.atUnixMs,
    renewals: 0,
  }
  tables.addLease(lease)
  context.events.push({ type: 'lease-granted', lease })
  return acceptedAnswer(lease.leaseId, { ttlMs })
}

export function renewLease(context: ApplyContext, command: CommandOf<'lease.renew'>): AuthorityAnswer {
  const lease = context.tables.leases.get(command.leaseId)
  if (lease === undefined) return refusedAnswer('lease.unknown', { leaseId: command.leaseId })
  if (lease.holder !== context.proposal.requester) return notHolder(lease)
  if (lease.revocation !== undefined) return refusedAnswer('lease.revoked', revocationOf(lease))
  // A lease never gets shorter, because the holder may still rely on the TTL that it was given before.
  const ttlMs = Math.max(lease.ttlMs, command.ttlMs ?? 0)
  const renewed: Lease = { ...lease, ttlMs, renewals: lease.renewals + 1 }
  context.tables.leases.put(lease.leaseId, renewed)
  context.events.push({ type: 'lease-renewed', lease: renewed })
  return acceptedAnswer(lease.leaseId, { ttlMs })
}

export function releaseLease(context: ApplyContext, command: CommandOf<'lease.release'>): AuthorityAnswer {
  const lease = context.tables.leases.get(command.leaseId)
  if (lease === undefined) return refusedAnswer('lease.unknown', { leaseId: command.leaseId })
  const { requester } = context.proposal
  const mayTakeBack = lease.grantor === requester && lease.renewals === 0
  if (lease.holder !== requester && !mayTakeBack) return notHolder(lease)
  endLease(context, lease, 'released')
  return acceptedAnswer(lease.leaseId)
}

/** The proposing leader checks the requester's role, because it can read credentials. Revoking an already revoked lease has no effect, unless it is forced. */
export function revokeLease(context: ApplyContext, command: CommandOf<'lease.revoke'>): AuthorityAnswer {
  const lease = context.tables.leases.get(command.leaseId)
  if (lease === undefined) return refusedAnswer('lease.unknown', { leaseId: command.leaseId })
  const { proposal } = context
  const revoked: Lease = {
    ...lease,
    revocation: {
      by: proposal.requester,
      atUnixMs: proposal.atUnixMs,
      ...(command.reason === undefined ? {} : { reason: command.reason }),
    },
  }
  // A legacy client cannot be told to stop, so its lease ends at once. The client finds out at its next renewal.
  if (command.force || lease.client !== undefined) {
    endLease(context, revoked, 'forced')
  } else if (lease.revocation === undefined) {
    context.tables.leases.put(lease.leaseId, revoked)
    context.events.push({ type: 'lease-revoked', lease: revoked })
  }
  return acceptedAnswer(lease.leaseId)
}

/**
 * Ends the named leases, except in two cases that the proposing leader could not know. Either it was replaced in the
 * meantime (the entry's term is not that of the proposal, and the new leader has restarted every span), or a renewal
 * was applied first.
 */
export function expireLeases(context: ApplyContext, command: CommandOf<'lease.expire'>): AuthorityAnswer {
  if (command.term !== context.term) return acceptedAnswer()
  for (const { leaseId, renewals } of command.leases) {
    const lease = context.tables.leases.get(leaseId)
    if (lease !== undefined && lease.renewals === renewals) endLease(context, lease, 'expired')
  }
  return acceptedAnswer()
}

export function endLease(context: ApplyContext, lease: Lease, how: LeaseEndReason): void {
  context.tables.leases.delete(lease.leaseId)
  context.tables.leaseOfKey.delete(lease.scopeKey)
  context.events.push({ type: 'lease-ended', lease, how })
}

/** Refuses a grant because a revoked lease still holds the key. Reads no clock: that lease ends within one TTL of the last renewal or leader change. */
export function refuseKeyOfRevokedLease(lease: Lease): AuthorityAnswer {
  const { scopeKey, holder, leaseId, ttlMs } = lease
  return refusedAnswer('lease.cooling', { scopeKey, holder, leaseId, ttlMs })
}

function revocationOf({ leaseId, revocation }: Lease): ErrorDetails {
  return { leaseId, by: revocation?.by ?? '', reason: revocation?.reason ?? 'no reason given' }
}

function notHolder(lease: Lease): AuthorityAnswer {
  return refusedAnswer('lease.not_holder', { leaseId: lease.leaseId, holder: lease.holder })
}
