/**
 * The commands that the façade requests on behalf of legacy clients. A client is identified by the node id that it gives, not by a key:
 * as with the legacy server, a client with the token may use any node id. Leases of nodes and of legacy clients share one key space.
 */
import { z } from 'zod'
import { isPlainData, LIMITS } from '../base/index.ts'
import { anyText, bytes, count, leaseId, positive, scopeKey, text, ttlMs, unixMs } from './fields.ts'

const nodeId = anyText(LIMITS.legacyNodeIdBytesMax)
const claimer = text(LIMITS.legacyNodeIdBytesMax)
const word = anyText(LIMITS.mailFieldBytesMax)

/**
 * This module treats the record as plain data, except for the fields that `legacy-node-commands.ts` and `claim-policy.ts`
 * name.
 */
const record = z.custom<Readonly<Record<string, unknown>>>(
  (value) =>
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    isPlainData(value, LIMITS.nodeRecordDepthMax),
  'expected plain data',
)

/** Replaces the whole record. Answer: the index of the entry; a replica that has applied it has the record. */
const join = z.object({ type: z.literal('legacy.join'), nodeId, record })
/** Changes the fields that heartbeats may change, and joins an unknown node. Answer: as for `legacy.join`. */
const beat = z.object({ type: z.literal('legacy.beat'), nodeId, record })
const leave = z.object({ type: z.literal('legacy.leave'), nodeId })
/** Lowers the trust tier of a node that sent an invalid signature. */
const degrade = z.object({ type: z.literal('legacy.degrade'), nodeId })

/** Answer: the id of the message, or of an unacknowledged one with the same `dedupeKey`; 0 if the message was already imported. */
const deliver = z.object({
  type: z.literal('mail.deliver'),
  receiver: word,
  priority: z.number().int().min(0).max(255),
  dedupeKey: text(LIMITS.mailKeyBytesMax).optional(),
  privacyClass: word.optional(),
  taskKind: word.optional(),
  senderNodeId: nodeId.optional(),
  /** The rest of the message, in the form that its readers expect. */
  content: bytes(LIMITS.mailMessageBytesMax),
  /** Set for a message imported from a former hub, where it had this id. Ids arrive in ascending order, so each is imported once. */
  origin: z.object({ source: text(LIMITS.idBytesMax), id: positive, createdUnixMs: unixMs }).optional(),
  /** How many messages are kept, acknowledged ones included. The oldest are removed first. */
  rowsMax: positive.max(LIMITS.mailboxRowsMax),
})
/** Answer: the id of the claimed message and the claim's expiry time; 0 when there is no message for this claimer. */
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
  /** For a secret, its digest. */
  key: text(LIMITS.idBytesMax),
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
