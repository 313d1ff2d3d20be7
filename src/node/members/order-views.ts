/** Converts admin orders to node record fields and user-facing views. */

import { parseLegacyJoinIndex } from '../../authority/index.ts'
import type { NodeId, PeerId, UnixMs } from '../../base/index.ts'
import {
  type AdminState,
  clientNameOf,
  type DecodedAdminOrder,
  isFrozen,
  isStoppingField,
  type NodeRecord,
} from '../../membership/index.ts'
import type { NodeOrdersView } from '../control/views/node-view.ts'
import type { OrderRequest, OrderView } from '../control/views/order-view.ts'
import type { AdminOrderDraft } from './new-order.ts'

/** Builds the node record fields that report the admin state. A retired node appears as quarantined, since legacy clients have no retired state. */
export function buildAdminStateFields({
  isQuarantined,
  isRetired,
  maintenance,
}: AdminState): Pick<NodeRecord, 'quarantined' | 'maintenance' | 'maintenance_until_unix_ms'> {
  return {
    quarantined: isQuarantined || isRetired,
    maintenance: maintenance !== undefined,
    maintenance_until_unix_ms: maintenance?.untilUnixMs ?? null,
  }
}

/** @param record the node's own record; `undefined` if none was ever received. */
export function buildNodeOrdersView(adminState: AdminState, record: NodeRecord | undefined): NodeOrdersView {
  const { isQuarantined: quarantined, isRetired: retired, maintenance } = adminState
  const own = buildAdminStateFields(adminState)
  return {
    quarantined,
    retired,
    ...(isFrozen(adminState, record?.fleet_role) && { frozen: true }),
    maintenance: maintenance !== undefined,
    maintenanceUntilUnixMs: maintenance?.untilUnixMs,
    drainDeadlineUnixMs: maintenance?.drainDeadlineUnixMs,
    isFollowed:
      (record?.quarantined === true) === own.quarantined &&
      (record?.maintenance === true) === own.maintenance,
  }
}

export function buildOrderView(
  { says }: Pick<DecodedAdminOrder, 'says'>,
  nameOf: (peer: PeerId) => NodeId | undefined,
): OrderView {
  const { subject, issuer, field, on, reason, wallMs } = says
  const isTimed = says.field === 'maintenance'
  return {
    node: nameOf(subject) ?? ((clientNameOf(says) ?? subject) as string as NodeId),
    field,
    on,
    reason,
    untilUnixMs: isTimed ? says.untilUnixMs : undefined,
    drainDeadlineUnixMs: isTimed ? says.drainDeadlineUnixMs : undefined,
    issuer: nameOf(issuer) ?? (issuer as string as NodeId),
    givenUnixMs: wallMs as UnixMs,
  }
}

/** Converts durations to absolute times by the issuer's clock, so that all nodes use the same deadline. */
export function buildOrderFromRequest(
  subject: PeerId,
  request: OrderRequest,
  nowUnixMs: number,
): AdminOrderDraft {
  const { field, on, reason, until, drainMs } = request
  if (isStoppingField(field) && parseLegacyJoinIndex(subject) !== undefined)
    return { subject, field, on, reason, clientName: request.node }
  if (field !== 'maintenance') return { subject, field, on, reason }
  const untilUnixMs =
    until === undefined ? undefined : 'inMs' in until ? nowUnixMs + until.inMs : until.atUnixMs
  const drainDeadlineUnixMs = drainMs === undefined ? undefined : nowUnixMs + drainMs
  return { subject, field, on, reason, untilUnixMs, drainDeadlineUnixMs }
}
