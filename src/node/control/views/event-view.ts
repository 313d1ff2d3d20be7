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
  /** The event type as `kind:verb`, such as `member:dead`. Normally a key of `EVENT_TYPES`, but a newer version may add others. */
  type: text,
  /** The node that the event is about. */
  node: absent(nodeIdField),
  /** Why the event happened: a reason code, an error code, or one of the causes documented for this kind of event. */
  reason: absent(text),
  /** Ids, counts and names. Never a secret. Texts are cut at `LIMITS.eventTextCharsMax`. */
  detail: z.record(text, z.union([text, number, z.boolean()])).readonly(),
})
export type NodeEvent = z.infer<typeof eventSchema>

export const eventsSchema = list(eventSchema)

export const eventStreamItemSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('event'), event: eventSchema }),
  /** Reports that `count` events were overwritten in the ring buffer before they could be read. */
  z.object({ type: z.literal('missed'), count }),
])
export type EventStreamItem = z.infer<typeof eventStreamItemSchema>

export const eventQuerySchema = z.lazy(() =>
  z.object({
    /** The event kinds to include. An empty list means all kinds. */
    kinds: list(kind),
    /** Only events about this node. */
    node: absent(text),
    sinceUnixMs: absent(unixMsField),
    /** Return at most this many of the newest matching events. With 0, no past events are returned. */
    limit: count,
  }),
)
export type EventQuery = z.infer<typeof eventQuerySchema>
