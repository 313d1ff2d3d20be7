/**
 * Finds the effects of an installed snapshot on this node. The differences between the old state and the new one are
 * reported as the events that the missed entries would have caused. Anything that began and ended in between causes no
 * event, so `state-installed` tells waiting code to look it up.
 */

import type { LogIndex } from '../base/index.ts'
import { findFirstDifference } from '../base/index.ts'
import type { AuthorityEvent } from './apply-context.ts'
import type { LegacyNode } from './legacy-rows.ts'
import type { Lease } from './rows.ts'
import type { AuthorityTables } from './tables.ts'

export function deriveSnapshotEvents(
  before: AuthorityTables,
  after: AuthorityTables,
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

function admissions(before: AuthorityTables, after: AuthorityTables): AuthorityEvent[] {
  return [...after.roster.values()]
    .filter((entry) => findFirstDifference(before.roster.get(entry.peer), entry) !== undefined)
    .sort((left, right) => (left.peer < right.peer ? -1 : 1))
    .map((entry) => ({ type: 'peer-admitted', entry }))
}

function ends(before: AuthorityTables, after: AuthorityTables): AuthorityEvent[] {
  return [...before.leases.values()]
    .filter(({ leaseId }) => after.leases.get(leaseId) === undefined)
    .sort(byId)
    .map((lease) => ({ type: 'lease-ended', lease, how: 'unseen' }))
}

function leaseEvents(known: Lease | undefined, lease: Lease): AuthorityEvent[] {
  const events: AuthorityEvent[] = []
  if (known === undefined) events.push({ type: 'lease-granted', lease })
  else if (known.renewals < lease.renewals) events.push({ type: 'lease-renewed', lease })
  if (lease.revocation !== undefined && known?.revocation === undefined)
    events.push({ type: 'lease-revoked', lease })
  return events
}

/** Events for legacy nodes that joined or left between the two states. A node that left and rejoined counts as a new node. */
function legacyChanges(before: AuthorityTables, after: AuthorityTables): AuthorityEvent[] {
  const isIn = ({ legacy }: AuthorityTables, { nodeId, since }: LegacyNode): boolean =>
    legacy.nodes.get(nodeId)?.since === since
  const left = [...before.legacy.nodes.values()].filter((node) => !isIn(after, node))
  const joined = [...after.legacy.nodes.values()].filter((node) => !isIn(before, node))
  return [
    ...left.map((node): AuthorityEvent => ({ type: 'legacy-left', node, how: 'unseen' })),
    ...joined.map((node): AuthorityEvent => ({ type: 'legacy-joined', node })),
  ]
}

const byId = (left: Lease, right: Lease): number => left.leaseId - right.leaseId
