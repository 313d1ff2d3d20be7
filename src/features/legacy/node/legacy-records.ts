/**
 * The list of nodes for legacy clients: the machines of the mesh, then the nodes that joined over HTTP, each with the
 * admin orders about it. A machine's own statements about orders are left out, because they say what it believes and
 * not what holds.
 */
import type { LegacyNode } from '../../../authority/index.ts'
import type { BootMs, PeerId, UnixMs } from '../../../base/index.ts'
import type { LegacyNodeRecord } from '../../../http/index.ts'
import type { MemberView, OrderField, OrderStatement } from '../../../membership/index.ts'

type Says = (subject: PeerId, field: OrderField) => OrderStatement | undefined

interface Moment {
  readonly now: BootMs
  readonly wall: UnixMs
}

/**
 * Returns `undefined` for a machine that this node has never heard from. The machine's own statements about admin orders
 * are replaced, because they say what it believes and not what holds.
 */
export function machineRecord(
  { peer, nodeId, record, lastSeen, status }: MemberView,
  says: Says,
  { now, wall }: Moment,
): LegacyNodeRecord | undefined {
  if (record === undefined || lastSeen === undefined || status === 'left') return undefined
  const { quarantined: _, maintenance: __, maintenance_until_unix_ms: ___, ...own } = record
  const seen = Math.round(wall - Math.max(0, now - lastSeen))
  return { ...own, id: nodeId, last_seen_unix_ms: seen, ...ordered(peer, says, wall) }
}

/** @param subject the peer id that orders use for the node. */
export function legacyRecord(
  { nodeId, seenUnixMs, record }: LegacyNode,
  subject: PeerId,
  says: Says,
  wall: UnixMs,
): LegacyNodeRecord {
  const { maintenance, maintenance_until_unix_ms: until, ...own } = record
  // Only a maintenance can be over. Without one, the node's own number is returned as it was sent.
  const isOver = maintenance === true && typeof until === 'number' && until <= wall
  const kept = isOver ? {} : { maintenance, maintenance_until_unix_ms: until }
  return {
    ...own,
    ...kept,
    id: nodeId,
    last_seen_unix_ms: seenUnixMs,
    ...ordered(subject, says, wall),
  }
}

/** An order that was lifted is reported as lifted. A maintenance that ended by itself is not reported. */
function ordered(subject: PeerId, says: Says, now: UnixMs): Readonly<Record<string, unknown>> {
  const [quarantine, retire, maintenance] = [
    says(subject, 'quarantine'),
    says(subject, 'retire'),
    says(subject, 'maintenance'),
  ]
  const isStopped = quarantine?.on === true || retire?.on === true
  return {
    ...(quarantine === undefined && retire === undefined ? {} : { quarantined: isStopped }),
    ...(maintenance?.field === 'maintenance' ? maintenanceFields(maintenance, now) : {}),
  }
}

function maintenanceFields(
  { on, untilUnixMs }: Extract<OrderStatement, { field: 'maintenance' }>,
  now: UnixMs,
): Readonly<Record<string, unknown>> {
  const isOver = on && untilUnixMs !== undefined && untilUnixMs <= now
  return {
    maintenance: isOver ? undefined : on,
    maintenance_until_unix_ms: on && !isOver ? untilUnixMs : undefined,
  }
}
