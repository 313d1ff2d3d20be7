/**
 * The messages on the gossip topic of the scope. They do not name their sender: gossipsub signs each message, and the
 * transport passes on the proven peer id with the bytes. New kinds of message are added to the union; a node that does
 * not know a kind reports `wire.unknown_type` and continues.
 */

import { z } from 'zod'
import { decode, encode, LIMITS } from '../base/index.ts'
import { type AdminOrdersMessage, adminOrdersMessageSchema } from './order-gossip.ts'
import { signedRecordSchema } from './signed-record.ts'
import {
  checkEncodedSize,
  decodeMessageType,
  incarnationSchema,
  peerSchema,
  signatureSchema,
} from './wire-fields.ts'

/** A delta of a node record. Only receivers that have the previous version can apply it. */
const recordChangeSchema = z.object({
  /** The version to which the change applies. The result is the next version. */
  from: z.number().int().min(1),
  /** Fields with their new values. */
  set: z.record(z.string(), z.unknown()),
  /** Names of removed fields. */
  unset: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.recordFieldsMax).readonly(),
  /** The signature of the whole resulting record. */
  signature: signatureSchema,
})

const heartbeatSchema = z.object({
  type: z.literal('heartbeat'),
  incarnation: incarnationSchema,
  /** Starts at 1 in each generation, and increases with each heartbeat. */
  sequence: z.number().int().min(1),
  /**
   * Version of the sender's newest record; 0 while it has none. A node that lacks this version asks for it (`want`).
   */
  recordVersion: z.number().int().nonnegative(),
  /** The full record. Sent when it is entirely new, or when other nodes may not have it. */
  record: signedRecordSchema.optional(),
  /** A delta, sent instead of the full record when it is smaller. */
  change: recordChangeSchema.optional(),
})

const accusedSchema = z.object({ peer: peerSchema, incarnation: incarnationSchema })

const evidenceSchema = z.enum(['silence', 'closed'])
export type FailureEvidence = z.output<typeof evidenceSchema>

/** Reports members that do not answer the sender's probes. Nodes that observe the same send their own report; each sender counts once. */
const suspectSchema = z.object({
  type: z.literal('suspect'),
  members: z
    .array(
      accusedSchema.extend({
        /**
         * `closed`: the member or its machine closed the connection, and it cannot be reached again. This is much
         * stronger evidence than silence.
         */
        evidence: evidenceSchema,
      }),
    )
    .max(LIMITS.accusationsMax)
    .readonly(),
})

/** Declares members dead. The sender has probed them itself until their suspicion timeout expired. */
const deadSchema = z.object({
  type: z.literal('dead'),
  members: z.array(accusedSchema).max(LIMITS.accusationsMax).readonly(),
})

/** Announces the sender's graceful shutdown. Later messages with the same incarnation number are ignored. */
const leaveSchema = z.object({ type: z.literal('leave'), incarnation: incarnationSchema })

const SCHEMAS = {
  heartbeat: heartbeatSchema,
  suspect: suspectSchema,
  dead: deadSchema,
  leave: leaveSchema,
  orders: adminOrdersMessageSchema,
}

export type Heartbeat = Readonly<z.output<typeof heartbeatSchema>>
export type LeaveMessage = Readonly<z.output<typeof leaveSchema>>
export type NodeRecordDelta = Readonly<z.output<typeof recordChangeSchema>>
type Suspect = Readonly<z.output<typeof suspectSchema>>
type Dead = Readonly<z.output<typeof deadSchema>>
/** The messages that change the member table. */
export type GossipMessage = Heartbeat | Suspect | Dead | LeaveMessage
/** Any message on the gossip topic, including admin orders, which a separate state machine handles. */
type AnyGossip = GossipMessage | AdminOrdersMessage

/** @throws CodedError `limit.exceeded` above `LIMITS.gossipMessageBytesMax`. */
export function encodeGossip(message: AnyGossip): Uint8Array {
  return checkSize(encode(message))
}

/** @throws CodedError `limit.exceeded`, `wire.malformed`, `wire.unknown_type`. */
export function decodeGossip(bytes: Uint8Array): AnyGossip {
  checkSize(bytes)
  const type = decodeMessageType(SCHEMAS, bytes, 'gossip message')
  return decode(SCHEMAS[type], bytes, `gossip message "${type}"`)
}

const checkSize = (bytes: Uint8Array): Uint8Array =>
  checkEncodedSize(bytes, LIMITS.gossipMessageBytesMax, 'a gossip message')
