/**
 * Leases of legacy clients. They use the same keys as the leases of nodes, so that a task has one owner, whichever way it was requested.
 * Only the holder and the expiry differ. The holder is a name that the client supplies, and a repeated request under that name renews the
 * same lease. The client receives the expiry time, so the leader counts exactly the TTL, from the time of the proposal.
 */
import { type LeaseId, LIMITS, type UnixMs, unixMs } from '../base/index.ts'
import { type Answer, accepted, acceptedUntil, refused } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import { endLease, refuseCoolingKey } from './lease-commands.ts'
import type { ClientLease, Lease } from './rows.ts'

export function grantLegacyLease(context: ApplyContext, command: CommandOf<'exec.grant'>): Answer {
  const { tables, proposal, index } = context
  const { scopeKey, claimer, ttlMs } = command
  const holder = tables.peerOf(claimer)
  if (holder === undefined) return refused('claimer.unknown', { claimer })
  const current = tables.leaseOf(scopeKey)
  if (isHeldByClient(current, claimer)) return prolong(context, { ...current, ttlMs })
  if (current?.revocation !== undefined) return refuseCoolingKey(current)
  if (current !== undefined) return taken(current, proposal.atUnixMs)
  if (tables.leases.size >= LIMITS.leasesMax)
    return refused('lease.too_many', { count: tables.leases.size, max: LIMITS.leasesMax })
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
  return acceptedUntil(lease.leaseId, untilUnixMs)
}

export function renewLegacyLease(context: ApplyContext, command: CommandOf<'exec.renew'>): Answer {
  const lease = heldBy(context, command)
  return 'ok' in lease ? lease : prolong(context, lease)
}

export function releaseLegacyLease(context: ApplyContext, command: CommandOf<'exec.release'>): Answer {
  const lease = heldBy(context, command)
  if ('ok' in lease) return lease
  endLease(context, lease, 'released')
  return accepted(lease.leaseId)
}

/** Returns the lease, or a refusal when the claimer does not hold it. */
function heldBy(
  { tables }: ApplyContext,
  { leaseId, claimer }: CommandOf<'exec.renew' | 'exec.release'>,
): ClientLease | Answer {
  if (tables.peerOf(claimer) === undefined) return refused('claimer.unknown', { claimer })
  const lease = tables.leases.get(leaseId)
  if (lease === undefined) return refused('lease.unknown', { leaseId })
  return isHeldByClient(lease, claimer)
    ? lease
    : refused('lease.not_holder', { leaseId, holder: nameOf(lease) })
}

function prolong({ tables, proposal, events }: ApplyContext, lease: ClientLease): Answer {
  const { client, ttlMs } = lease
  const untilUnixMs = unixMs(proposal.atUnixMs + ttlMs)
  const renewed = { ...lease, renewals: lease.renewals + 1, client: { ...client, untilUnixMs } }
  tables.leases.put(lease.leaseId, renewed)
  events.push({ type: 'lease-renewed', lease: renewed })
  return acceptedUntil(lease.leaseId, untilUnixMs)
}

/**
 * `isOver`: the expiry time given to the holder has passed, but the authority cannot expire the lease yet, because the leader changed.
 * The client should then retry, instead of being told that the lease is held.
 */
function taken(lease: Lease, now: UnixMs): Answer {
  const { scopeKey, leaseId, client } = lease
  const isOver = client !== undefined && client.untilUnixMs <= now
  return refused('lease.held', { scopeKey, holder: nameOf(lease), leaseId, isOver })
}

/** Matches only leases of legacy clients: a client may not change the lease of a mesh machine that has the same name. */
const isHeldByClient = (lease: Lease | undefined, claimer: string): lease is ClientLease =>
  lease?.client?.nodeId === claimer

const nameOf = ({ client, holder }: Lease): string => client?.nodeId ?? holder
