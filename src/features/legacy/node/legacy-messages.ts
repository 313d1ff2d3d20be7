/**
 * Translates messages between the form of the façade and the form that the authority stores, in which most of a message
 * is opaque bytes.
 */
import { z } from 'zod'
import type { MailMessage } from '../../../authority/index.ts'
import { checkLimit, decode, encode, LIMITS, type UnixMs } from '../../../base/index.ts'
import type { NewMessage, QueueStats, StoredMessage } from '../../../http/index.ts'

const word = z.string().optional()
const contentSchema = z.object({
  sender: z.string(),
  type: z.string(),
  payload: z.string(),
  payloadBlake3Hex: word,
  workerSignature: word,
  jwePayload: word,
  modelId: word,
  traceparent: word,
})

/** @throws CodedError `limit.exceeded` */
export function encodeMailMessage(message: NewMessage) {
  const { receiver, priority, dedupeKey, privacyClass, taskKind, senderNodeId, ...rest } = message
  const words = { receiver, privacyClass, taskKind, senderNodeId }
  for (const [name, text = ''] of Object.entries(words))
    requireMaxByteLength(name, text, LIMITS.mailFieldBytesMax)
  requireMaxByteLength('idempotency key', dedupeKey ?? '', LIMITS.mailKeyBytesMax)
  const content = encode(rest)
  checkLimit('message', content.length, LIMITS.mailMessageBytesMax)
  return { priority, dedupeKey, ...words, content }
}

/** @param claim the current claim on the message, if any. */
export function decodeMailMessage(
  message: MailMessage,
  claim: { readonly nodeId: string; readonly untilUnixMs: UnixMs } | undefined,
): StoredMessage {
  const { id, receiver, priority, createdUnixMs, dedupeKey, privacyClass, taskKind, senderNodeId } = message
  const about = { id, receiver, priority, createdUnixMs, dedupeKey, privacyClass, taskKind, senderNodeId }
  return {
    ...decode(contentSchema, message.content, 'content of a message'),
    ...about,
    claim: claim && { nodeId: claim.nodeId, expiresUnixMs: claim.untilUnixMs },
  }
}

export function queueStats(waiting: Iterable<MailMessage>): QueueStats {
  const byKind: Record<string, number> = Object.create(null)
  const byPriority: Record<string, number> = {}
  let count = 0
  for (const { taskKind, priority } of waiting) {
    count += 1
    byPriority[priority] = (byPriority[priority] ?? 0) + 1
    if (taskKind !== undefined) byKind[taskKind] = (byKind[taskKind] ?? 0) + 1
  }
  return { count, byKind, byPriority }
}

/** @throws CodedError `limit.exceeded` */
export const requireMaxByteLength = (what: string, text: string, max: number): void =>
  checkLimit(`the length of the ${what} in bytes`, Buffer.byteLength(text), max)

/** The parsed payload of a message; `undefined` for a payload of another shape. */
export function parseMessagePayload<Value>(
  schema: z.ZodType<Value>,
  { payload }: Pick<StoredMessage, 'payload'>,
): Value | undefined {
  try {
    return schema.safeParse(JSON.parse(payload)).data
  } catch {
    return undefined
  }
}
