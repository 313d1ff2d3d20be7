/**
 * Finds the effects of an installed snapshot on this node. The differences between the old state and the new one are
 * reported as the events that the missed entries would have caused. Anything that began and ended in between causes no
 * event, so `state-installed` tells waiting code to look it up.
 */
import type { LogIndex } from '../base/index.ts'
import type { AuthorityEvent } from './apply-context.ts'
import { encodeRosterEntry, type RosterEntry } from './commands.ts'
import type { LegacyNode } from './legacy-rows.ts'
import type { Lease } from './rows.ts'
import type { Tables } from './tables.ts'

export function deriveSnapshotEvents(
  before: Tables,
  after: Tables,
  appliedIndex: LogIndex,
): readonly AuthorityEvent[] {
  return [
    ...admissions(before, after),
    ...ends(before, after),
    ...legacyChanges(before, after),
    ...[...after.leases.values()]
      .sort(byId)
      .flatMap((lease) => leaseEvents(before.leases.get(lease.leaseId), lease)),
    { type: 'state-installed', appliedIndex },
  ]
}

function admissions(before: Tables, after: Tables): AuthorityEvent[] {
  return [...after.roster.values()]
    .filter((entry) => !isSame(before.roster.get(entry.peer), entry))
    .sort((left, right) => (left.peer < right.peer ? -1 : 1))
    .map((entry) => ({ type: 'peer-admitted', entry }))
}

function ends(before: Tables, after: Tables): AuthorityEvent[] {
  return [...before.leases.values()]
    .filter(({ leaseId }) => after.leases.get(leaseId) === undefined)
    .sort(byId)
    .map((lease) => ({ type: 'lease-ended', lease, how: 'unseen' }))
}

function leaseEvents(known: Lease | undefined, lease: Lease): AuthorityEvent[] {
  const isRevoked = lease.revocation !== undefined && known?.revocation === undefined
  const began: AuthorityEvent[] = known === undefined ? [{ type: 'lease-granted', lease }] : []
  const renewed: AuthorityEvent[] =
    known !== undefined && known.renewals < lease.renewals ? [{ type: 'lease-renewed', lease }] : []
  return [...began, ...renewed, ...(isRevoked ? [{ type: 'lease-revoked', lease } as const] : [])]
}

/** A node that left and rejoined counts as a new node. */
function legacyChanges(before: Tables, after: Tables): AuthorityEvent[] {
  const isIn = ({ legacy }: Tables, { nodeId, since }: LegacyNode): boolean =>
    legacy.nodes.get(nodeId)?.since === since
  const left = [...before.legacy.nodes.values()].filter((node) => !isIn(after, node))
  const joined = [...after.legacy.nodes.values()].filter((node) => !isIn(before, node))
  return [
    ...left.map((node): AuthorityEvent => ({ type: 'legacy-left', node, how: 'unseen' })),
    ...joined.map((node): AuthorityEvent => ({ type: 'legacy-joined', node })),
  ]
}

const byId = (left: Lease, right: Lease): number => left.leaseId - right.leaseId

function isSame(known: RosterEntry | undefined, entry: RosterEntry): boolean {
  if (known === undefined) return false
  const [left, right] = [encodeRosterEntry(known), encodeRosterEntry(entry)]
  return left.length === right.length && left.every((byte, at) => byte === right[at])
}
