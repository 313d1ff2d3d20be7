/** The rows for legacy clients, and their encoding for stores and snapshots: arrays that begin with their version. */
import { z } from 'zod'
import {
  bytesSchema,
  decode,
  encode,
  isPlainData,
  LIMITS,
  type LogIndex,
  type UnixMs,
} from '../base/index.ts'
import { count, positiveIntSchema, unixMs } from './fields.ts'
import type { RowFormat } from './rows.ts'

const VERSION = z.literal(1, { error: 'another version of populi wrote it' })

/** A node that joined over HTTP. */
export interface LegacyNode {
  readonly nodeId: string
  /** Log index at which the node joined. It orders the node list, and the node's peer id is derived from it. */
  readonly since: LogIndex
  /** The time of the node's last join or heartbeat, by the leader's clock. */
  readonly seenUnixMs: UnixMs
  /**
   * The node's own record, without the fields that others set: when it was last seen, and whether it is quarantined.
   */
  readonly record: Readonly<Record<string, unknown>>
}

const packedNode = z
  .tuple([
    VERSION,
    z.string(),
    positiveIntSchema.transform((value) => value as LogIndex),
    unixMs,
    z.custom<LegacyNode['record']>(
      (value) => typeof value === 'object' && value !== null && isPlainData(value, LIMITS.nodeRecordDepthMax),
    ),
  ])
  .transform(([, nodeId, since, seenUnixMs, record]): LegacyNode => ({ nodeId, since, seenUnixMs, record }))

export const legacyNodeFormat: RowFormat<LegacyNode> = {
  encode: ({ nodeId, since, seenUnixMs, record }) => encode([1, nodeId, since, seenUnixMs, record]),
  decode: (value) => decode(packedNode, value, 'record of a legacy node'),
}

/** A message that is not acknowledged. */
export interface MailMessage {
  readonly id: number
  readonly receiver: string
  readonly priority: number
  readonly createdUnixMs: UnixMs
  readonly dedupeKey: string | undefined
  readonly privacyClass: string | undefined
  readonly taskKind: string | undefined
  readonly senderNodeId: string | undefined
  readonly content: Uint8Array
}

/** The tombstone of an acknowledged message, so that a repeated acknowledgement is accepted too. */
export interface AcknowledgedMessage {
  readonly id: number
  readonly receiver: string
  readonly content?: undefined
}

const optionalText = z
  .string()
  .nullable()
  .transform((value) => value ?? undefined)

const packedMessage = z.union([
  z
    .tuple([
      VERSION,
      positiveIntSchema,
      z.string(),
      count,
      unixMs,
      optionalText,
      optionalText,
      optionalText,
      optionalText,
      bytesSchema,
    ])
    .transform(([, id, receiver, priority, createdUnixMs, ...rest]): MailMessage => {
      const [dedupeKey, privacyClass, taskKind, senderNodeId, content] = rest
      return {
        id,
        receiver,
        priority,
        createdUnixMs,
        dedupeKey,
        privacyClass,
        taskKind,
        senderNodeId,
        content,
      }
    }),
  z.tuple([VERSION, positiveIntSchema, z.string()]).transform(([, id, receiver]) => ({ id, receiver })),
])

export const messageFormat: RowFormat<MailMessage | AcknowledgedMessage> = {
  encode: (row) => encode(row.content === undefined ? [1, row.id, row.receiver] : packMessage(row)),
  decode: (value) => decode(packedMessage, value, 'record of a message'),
}

const packMessage = (row: MailMessage): readonly unknown[] => [
  1,
  row.id,
  row.receiver,
  row.priority,
  row.createdUnixMs,
  row.dedupeKey ?? null,
  row.privacyClass ?? null,
  row.taskKind ?? null,
  row.senderNodeId ?? null,
  row.content,
]

/** A node's claim on a message. Stored in its own row, so that renewing the claim does not rewrite the message. */
export interface MessageClaim {
  readonly nodeId: string
  /** When the claim expires, on the mailbox's own clock (see `mailbox.ts`). */
  readonly untilMs: number
}

const packedClaim = z
  .tuple([VERSION, z.string(), count])
  .transform(([, nodeId, untilMs]): MessageClaim => ({ nodeId, untilMs }))

export const claimFormat: RowFormat<MessageClaim> = {
  encode: ({ nodeId, untilMs }) => encode([1, nodeId, untilMs]),
  decode: (value) => decode(packedClaim, value, 'record of a claim'),
}

/** The highest message id imported from a former hub's mailbox, keyed by hub name. */
const packedImportedId = z.tuple([VERSION, positiveIntSchema]).transform(([, id]) => id)

export const lastImportedIdFormat: RowFormat<number> = {
  encode: (id) => encode([1, id]),
  decode: (value) => decode(packedImportedId, value, 'record of a former hub'),
}

/** The counters of the mailbox, in a single row. */
export interface MailboxCounters {
  /** The id of the next message. */
  readonly nextId: number
  /** The latest time of the mailbox's own clock. `wallUnixMs` is the leader's wall clock at the same moment. */
  readonly timeMs: number
  readonly wallUnixMs: UnixMs
}

const packedCounters = z
  .tuple([VERSION, positiveIntSchema, count, unixMs])
  .transform(([, nextId, timeMs, wallUnixMs]): MailboxCounters => ({ nextId, timeMs, wallUnixMs }))

export const mailboxCountersFormat: RowFormat<MailboxCounters> = {
  encode: ({ nextId, timeMs, wallUnixMs }) => encode([1, nextId, timeMs, wallUnixMs]),
  decode: (value) => decode(packedCounters, value, 'marks of the mailbox'),
}

/** The time until which a consumed single-use key must be remembered. */
const packedUse = z.tuple([VERSION, unixMs]).transform(([, untilUnixMs]) => untilUnixMs)

export const singleUseKeyRowFormat: RowFormat<UnixMs> = {
  encode: (untilUnixMs) => encode([1, untilUnixMs]),
  decode: (value) => decode(packedUse, value, 'record of what was used'),
}
