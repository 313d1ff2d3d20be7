/**
 * The commands that the façade requests on behalf of legacy clients. A client is identified by the node id that it gives, not by a key:
 * as with the legacy server, a client with the token may use any node id. Leases of nodes and of legacy clients share one key space.
 */
import { z } from 'zod'
import { isPlainData, LIMITS } from '../base/index.ts'
import {
  boundedBytesSchema,
  boundedTextSchema,
  count,
  leaseId,
  positiveIntSchema,
  scopeKey,
  textOrEmptySchema,
  ttlMs,
  unixMs,
} from './fields.ts'

const nodeId = textOrEmptySchema(LIMITS.legacyNodeIdBytesMax)
const claimer = boundedTextSchema(LIMITS.legacyNodeIdBytesMax)
const word = textOrEmptySchema(LIMITS.mailFieldBytesMax)

/** A legacy node's self-reported record. It is opaque here, except for the fields read in `legacy-node-commands.ts` and `claim-policy.ts`. */
const record = z.custom<Readonly<Record<string, unknown>>>(
  (value) =>
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    isPlainData(value, LIMITS.nodeRecordDepthMax),
  'expected plain data',
)

/** Registers a legacy node or replaces its record. Returns the log index; any replica that has applied that index has the record. */
const join = z.object({ type: z.literal('legacy.join'), nodeId, record })
/** A legacy node's heartbeat: updates some record fields, or registers the node if unknown. Returns the log index. */
const beat = z.object({ type: z.literal('legacy.beat'), nodeId, record })
const leave = z.object({ type: z.literal('legacy.leave'), nodeId })
/** Lowers the trust tier of a node that sent an invalid signature. */
const degrade = z.object({ type: z.literal('legacy.degrade'), nodeId })

/** Adds a message to the mailbox. Returns its id, the id of an unacknowledged one with the same `dedupeKey`, or 0 if already imported. */
const deliver = z.object({
  type: z.literal('mail.deliver'),
  receiver: word,
  priority: z.number().int().min(0).max(255),
  dedupeKey: boundedTextSchema(LIMITS.mailKeyBytesMax).optional(),
  privacyClass: word.optional(),
  taskKind: word.optional(),
  senderNodeId: nodeId.optional(),
  /** The remaining fields of the message, already encoded for its recipients. */
  content: boundedBytesSchema(LIMITS.mailMessageBytesMax),
  /** The source and original id of a message imported from a former hub. Ids arrive in ascending order, so repeats are recognized. */
  origin: z
    .object({ source: boundedTextSchema(LIMITS.idBytesMax), id: positiveIntSchema, createdUnixMs: unixMs })
    .optional(),
  /** How many messages are kept, acknowledged ones included. The oldest are removed first. */
  rowsMax: positiveIntSchema.max(LIMITS.mailboxRowsMax),
})
/** Claims the receiver's next message. Returns the message id and the claim's expiry time, or 0 if there is none for this claimer. */
const claim = z.object({ type: z.literal('mail.claim'), receiver: word, claimer, ttlMs })
const renewClaim = z.object({
  type: z.literal('mail.renew'),
  receiver: word,
  messageId: count,
  claimer,
  ttlMs,
})
const acknowledge = z.object({ type: z.literal('mail.acknowledge'), receiver: word, messageId: count })

/** Like `lease.grant`, but the holder is a name, and a repeated request renews the same lease. Answer: the lease id and expiry time. */
const grant = z.object({ type: z.literal('exec.grant'), scopeKey, claimer, ttlMs })
const renew = z.object({ type: z.literal('exec.renew'), leaseId, claimer })
const release = z.object({ type: z.literal('exec.release'), leaseId, claimer })

/** Consumes a key that may be used only once in the whole mesh. Answer: 1 the first time, then 0. */
const useOnce = z.object({
  type: z.literal('once.use'),
  /** The single-use key. If the key is a secret, pass its digest instead. */
  key: boundedTextSchema(LIMITS.idBytesMax),
  /** The key is remembered as used until this time. */
  untilUnixMs: unixMs,
})

export const LEGACY_COMMANDS = [
  join,
  beat,
  leave,
  degrade,
  deliver,
  claim,
  renewClaim,
  acknowledge,
  grant,
  renew,
  release,
  useOnce,
] as const
