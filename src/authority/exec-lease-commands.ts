/**
 * Leases of legacy clients. They use the same keys as the leases of nodes, so that a task has one owner, whichever way it was requested.
 * Only the holder and the expiry differ. The holder is a name that the client supplies, and a repeated request under that name renews the
 * same lease. The client receives the expiry time, so the leader counts exactly the TTL, from the time of the proposal.
 */
import { type LeaseId, LIMITS, type UnixMs, unixMs } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, acceptedAnswerWithExpiry, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import { endLease, refuseKeyOfRevokedLease } from './lease-commands.ts'
import type { Lease, LegacyClientLease } from './rows.ts'

export function grantLegacyLease(context: ApplyContext, command: CommandOf<'exec.grant'>): AuthorityAnswer {
  const { tables, proposal, index } = context
  const { scopeKey, claimer, ttlMs } = command
  const holder = tables.peerOf(claimer)
  if (holder === undefined) return refusedAnswer('claimer.unknown', { claimer })
  const current = tables.leaseOf(scopeKey)
  if (isHeldByClient(current, claimer)) return prolong(context, { ...current, ttlMs })
  if (current?.revocation !== undefined) return refuseKeyOfRevokedLease(current)
  if (current !== undefined) return taken(current, proposal.atUnixMs)
  if (tables.leases.size >= LIMITS.leasesMax)
    return refusedAnswer('lease.too_many', { count: tables.leases.size, max: LIMITS.leasesMax })
  const untilUnixMs = unixMs(proposal.atUnixMs + ttlMs)
  const lease: Lease = {
    leaseId: index as number as LeaseId,
    scopeKey,
    holder,
    grantor: holder,
    ttlMs,
    grantedUnixMs: proposal.atUnixMs,
    renewals: 0,
    client: { nodeId: claimer, untilUnixMs },
  }
  tables.addLease(lease)
  context.events.push({ type: 'lease-granted', lease })
  return acceptedAnswerWithExpiry(lease.leaseId, untilUnixMs)
}

export function renewLegacyLease(context: ApplyContext, command: CommandOf<'exec.renew'>): AuthorityAnswer {
  const lease = heldBy(context, command)
  return 'ok' in lease ? lease : prolong(context, lease)
}

export function releaseLegacyLease(
  context: ApplyContext,
  command: CommandOf<'exec.release'>,
): AuthorityAnswer {
  const lease = heldBy(context, command)
  if ('ok' in lease) return lease
  endLease(context, lease, 'released')
  return acceptedAnswer(lease.leaseId)
}

/** Returns the lease, or a refusal when the claimer does not hold it. */
function heldBy(
  { tables }: ApplyContext,
  { leaseId, claimer }: CommandOf<'exec.renew' | 'exec.release'>,
): LegacyClientLease | AuthorityAnswer {
  if (tables.peerOf(claimer) === undefined) return refusedAnswer('claimer.unknown', { claimer })
  const lease = tables.leases.get(leaseId)
  if (lease === undefined) return refusedAnswer('lease.unknown', { leaseId })
  return isHeldByClient(lease, claimer)
    ? lease
    : refusedAnswer('lease.not_holder', { leaseId, holder: nameOf(lease) })
}

function prolong({ tables, proposal, events }: ApplyContext, lease: LegacyClientLease): AuthorityAnswer {
  const { client, ttlMs } = lease
  const untilUnixMs = unixMs(proposal.atUnixMs + ttlMs)
  const renewed = { ...lease, renewals: lease.renewals + 1, client: { ...client, untilUnixMs } }
  tables.leases.put(lease.leaseId, renewed)
  events.push({ type: 'lease-renewed', lease: renewed })
  return acceptedAnswerWithExpiry(lease.leaseId, untilUnixMs)
}

/**
 * `isOver`: the expiry time given to the holder has passed, but the authority cannot expire the lease yet, because the leader changed.
 * The client should then retry, instead of being told that the lease is held.
 */
function taken(lease: Lease, now: UnixMs): AuthorityAnswer {
  const { scopeKey, leaseId, client } = lease
  const isOver = client !== undefined && client.untilUnixMs <= now
  return refusedAnswer('lease.held', { scopeKey, holder: nameOf(lease), leaseId, isOver })
}

/** Matches only leases of legacy clients: a client may not change the lease of a mesh machine that has the same name. */
const isHeldByClient = (lease: Lease | undefined, claimer: string): lease is LegacyClientLease =>
  lease?.client?.nodeId === claimer

const nameOf = ({ client, holder }: Lease): string => client?.nodeId ?? holder
