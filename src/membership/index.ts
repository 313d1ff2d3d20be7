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
  isDrainOver,
  isFrozen,
} from './admin-state.ts'
export { ClockCheck, type ClockSample } from './clock-check.ts'
export type {
  LinkFault,
  MemberChanged,
  MemberRoster,
  MemberStatus,
  MembershipEffect,
  MembershipInput,
  MemberView,
} from './events.ts'
export { type Expulsion, judgeExpulsions } from './expulsions.ts'
export { decodeGossip, encodeGossip, type GossipMessage } from './gossip.ts'
export { generationOf } from './incarnation.ts'
export { Membership } from './membership.ts'
export { hasUnreliableClock, knowsFeature, type NodeRecord, nodeRecordSchema } from './node-record.ts'
export { MEMBERSHIP_PRESETS, type MembershipOptions, membershipTimings } from './options.ts'
export {
  decodeAdminOrder,
  encodeOrderStatement,
  isOrderField,
  ORDER_ID_BYTES,
  type Order,
  type OrderField,
  type OrderStatement,
  orderId,
  type SignedOrder,
  signedOrderSchema,
} from './order.ts'
export type { OrdersGossip } from './order-gossip.ts'
export { type OrderRow, OrderTable } from './order-table.ts'
export { decodeStreamMessage, encodeStreamMessage, type StreamMessage } from './stream-messages.ts'
