/**
 * membership: the members of the mesh, their status, and their records. A pure core: gossip, messages of connected
 * peers, connections, roster changes and time go in; messages, wanted connections and changes of the member table come
 * out. Read `member.ts` first, then `suspicions.ts`.
 */

export {
  type AdminBlockReason,
  type AdminState,
  findNewWorkBlocker,
  findRunningWorkBlocker,
  isFrozen,
  isPastDrainDeadline,
} from './admin-state.ts'
export { ClockFaultDetector, type ClockSample } from './clock-check.ts'
export type {
  LinkFault,
  MemberChanged,
  MemberRoster,
  MemberStatus,
  MembershipEffect,
  MembershipInput,
  MemberView,
} from './events.ts'
export { type Expulsion, resolveExpelledPeers } from './expulsions.ts'
export { decodeGossip, encodeGossip, type GossipMessage } from './gossip.ts'
export { generationOf } from './incarnation.ts'
export { Membership } from './membership.ts'
export {
  hasUnreliableClock,
  isExpectedToSleep,
  type NodeRecord,
  nodeRecordSchema,
} from './node-record.ts'
export { MEMBERSHIP_PRESETS, type MembershipOptions, resolveMembershipPreset } from './options.ts'
export {
  clientNameOf,
  compareOrders,
  type DecodedAdminOrder,
  decodeAdminOrder,
  encodeOrderStatement,
  isOrderField,
  isStoppingField,
  ORDER_ID_BYTES,
  type OrderField,
  type OrderStatement,
  orderId,
  type SignedOrder,
  STOPPING_FIELDS,
  signedOrderSchema,
} from './order.ts'
export type { AdminOrdersMessage } from './order-gossip.ts'
export { type AdminOrderSummary, AdminOrderTable } from './order-table.ts'
export { decodeStreamMessage, encodeStreamMessage, type StreamMessage } from './stream-messages.ts'
