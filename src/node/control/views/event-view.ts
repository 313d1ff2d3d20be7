/** A node's events: stored in a ring buffer on disk, and read with `populi events`. */
import { z } from 'zod'
import { EVENT_KINDS, type EventKind } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, number, text, unixMsField } from './fields.ts'

const kind = z.enum(Object.keys(EVENT_KINDS) as EventKind[])

export const eventSchema = z.object({
  /** Increases by one with each event of this node, and continues across restarts. */
  sequence: count,
  /** When it happened, by the clock of this node. */
  atUnixMs: unixMsField,
  kind,
  /** The type of the event, as `kind:verb`, for example `member:dead`: a key of `EVENT_TYPES`, or one that only a newer version has. */
  type: text,
  /** The node that the event is about. */
  node: absent(nodeIdField),
  /** A code of the reason vocabulary, of an error, or a cause that the kind's documentation lists. */
  reason: absent(text),
  /** Ids, counts and names. Never a secret. Texts are cut at `LIMITS.eventTextCharsMax`. */
  detail: z.record(text, z.union([text, number, z.boolean()])).readonly(),
})
export type NodeEvent = z.infer<typeof eventSchema>

export const eventsSchema = list(eventSchema)

export const eventNoticeSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('event'), event: eventSchema }),
  /** This many events were overwritten before the reader came to them. */
  z.object({ type: z.literal('missed'), count }),
])
export type EventNotice = z.infer<typeof eventNoticeSchema>

export const eventQuerySchema = z.object({
  /** Empty: all kinds. */
  kinds: list(kind),
  /** Only events about this node. */
  node: absent(text),
  sinceUnixMs: absent(unixMsField),
  /** Return at most this many of the newest matching events. With 0, no past events are returned. */
  limit: count,
})
export type EventQuery = z.infer<typeof eventQuerySchema>
