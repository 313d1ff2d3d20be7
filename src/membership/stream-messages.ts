/**
 * The messages that two members exchange directly, on one long-lived stream per peer (protocol `membership`): probes
 * and anti-entropy. The transport provides the proven peer id of the other side, so no message names its sender.
 *
 *     ping ───────────► ack                                 a direct probe
 *     ping_req ──► ping (onBehalfOf) ──► ack ──► relayed     an indirect probe; or `nack`: no answer so far
 *     sync ──► sync (buckets) ──► rows ──► rows              push/pull: hashes first, then the rows that differ,
 *                                     want ──► records       then the records that are newer at the other side
 *
 * A node that does not know a kind of message reports `wire.unknown_type` and continues.
 */

import { z } from 'zod'
import { decode, encode, LIMITS } from '../base/index.ts'
import { signedRecordSchema } from './signed-record.ts'
import { decodeMessageType, incarnationSchema, peerSchema } from './wire-fields.ts'

/** The number of buckets into which the member table is split for hash comparison (`table-hash.ts`). It must be the same on all nodes. */
export const SYNC_BUCKET_COUNT = 64

/** Matches a reply to its request. Chosen by the requester, and meaningless to other nodes. */
const numberSchema = z.number().int().nonnegative()

const pingSchema = z.object({
  type: z.literal('ping'),
  number: numberSchema,
  /** The incarnation of the sender. */
  incarnation: incarnationSchema,
  /**
   * The sender considers the receiver suspect or dead at this incarnation (Lifeguard's buddy system), so the receiver
   * has to refute it.
   */
  accused: incarnationSchema.optional(),
  /** Set for an indirect probe: the node that requested it, and the sequence number of that node's own direct ping. */
  onBehalfOf: z.object({ peer: peerSchema, number: numberSchema }).optional(),
})

const ackSchema = z.object({
  type: z.literal('ack'),
  number: numberSchema,
  /** The sender's incarnation number, already raised if the ping accused the sender. */
  incarnation: incarnationSchema,
  /** Set in reply to an indirect probe: whether the requester's direct ping arrived too. This shows which direction of the link is broken. */
  heardDirectly: z.boolean().optional(),
})

const pingReqSchema = z.object({
  type: z.literal('ping_req'),
  number: numberSchema,
  target: peerSchema,
  accused: incarnationSchema.optional(),
  /** The receiver sends a `nack` when the target has not answered within this time. */
  patienceMs: z.number().positive().max(LIMITS.probeMsMax),
})

/** The answer to a `ping_req` when the target answered the relaying node. */
const relayedSchema = z.object({
  type: z.literal('relayed'),
  number: numberSchema,
  incarnation: incarnationSchema,
  heardDirectly: z.boolean(),
})

/**
 * The answer to a `ping_req` when the target has not answered so far. It also shows that the relaying node and the path
 * to it work.
 */
const nackSchema = z.object({ type: z.literal('nack'), number: numberSchema })

const syncSchema = z.object({
  type: z.literal('sync'),
  /** The hash of the sender's membership table. Equal tables have equal hashes, whatever the order of updates. */
  hash: z.string().max(LIMITS.idBytesMax),
  /** The hash of each bucket of the table. Sent in reply to a `sync` whose hash differs. */
  buckets: z.array(z.number().int().nonnegative()).length(SYNC_BUCKET_COUNT).readonly().optional(),
})

const rowSchema = z.object({
  peer: peerSchema,
  incarnation: incarnationSchema,
  status: z.enum(['alive', 'suspect', 'dead', 'left']),
  /** 0: the sender has no record of the member. */
  recordVersion: z.number().int().nonnegative(),
})

const rowsSchema = z.object({
  type: z.literal('rows'),
  rows: z.array(rowSchema).max(LIMITS.syncRowsMax).readonly(),
  /** The buckets that `rows` covers in full: a member of these buckets that has no row is `unseen` at the sender. */
  buckets: z
    .array(
      z
        .number()
        .int()
        .min(0)
        .max(SYNC_BUCKET_COUNT - 1),
    )
    .max(SYNC_BUCKET_COUNT)
    .readonly(),
  /** Whether the receiver should reply with its own differing rows from these buckets. */
  isAsking: z.boolean(),
})

const wantSchema = z.object({
  type: z.literal('want'),
  peers: z.array(peerSchema).max(LIMITS.syncRowsMax).readonly(),
})

const recordsSchema = z.object({
  type: z.literal('records'),
  records: z.array(signedRecordSchema).max(LIMITS.syncRowsMax).readonly(),
})

const SCHEMAS = {
  ping: pingSchema,
  ack: ackSchema,
  ping_req: pingReqSchema,
  relayed: relayedSchema,
  nack: nackSchema,
  sync: syncSchema,
  rows: rowsSchema,
  want: wantSchema,
  records: recordsSchema,
}

export type Ping = Readonly<z.output<typeof pingSchema>>
export type Ack = Readonly<z.output<typeof ackSchema>>
export type PingReq = Readonly<z.output<typeof pingReqSchema>>
export type IndirectAck = Readonly<z.output<typeof relayedSchema>>
export type TableHashMessage = Readonly<z.output<typeof syncSchema>>
export type MemberRowsMessage = Readonly<z.output<typeof rowsSchema>>
export type MemberSyncRow = Readonly<z.output<typeof rowSchema>>
export type StreamMessage = Readonly<z.output<(typeof SCHEMAS)[keyof typeof SCHEMAS]>>

export const encodeStreamMessage = (message: StreamMessage): Uint8Array => encode(message)

/** @throws CodedError `wire.malformed`, `wire.unknown_type`. */
export function decodeStreamMessage(bytes: Uint8Array): StreamMessage {
  const type = decodeMessageType(SCHEMAS, bytes, 'membership message')
  return decode(SCHEMAS[type], bytes, `membership message "${type}"`)
}
