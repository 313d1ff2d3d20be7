/** An importable item from a former hub's JSON stores, as the CLI sends it to the node. */

import { z } from 'zod'
import { LIMITS, type UnixMs } from '../../base/index.ts'
import { count, defineCall, text } from '../../node/control/index.ts'
import { ADMIN } from '../../node/roles/index.ts'

const absent = z
  .string()
  .nullish()
  .transform((value) => value ?? undefined)
const unixMs = count.transform((value) => value as UnixMs)

/** The hub's record of a node. Used to register that node if the mesh does not know it yet. */
const record = z.looseObject({ id: text })

export const hubItemSchema = z.lazy(() =>
  z.discriminatedUnion('kind', [
    /** An unacknowledged message. `id` is the id that it had in the hub. */
    z.object({
      kind: z.literal('message'),
      id: z.number().int().positive(),
      createdUnixMs: unixMs,
      sender: text,
      receiver: text,
      type: text,
      payload: text,
      priority: z.number().int().min(0).max(255),
      dedupeKey: absent,
      privacyClass: absent,
      payloadBlake3Hex: absent,
      workerSignature: absent,
      jwePayload: absent,
      taskKind: absent,
      modelId: absent,
      traceparent: absent,
      senderNodeId: absent,
    }),
    /** Reserves the key for the holder until the lease's original expiry. */
    z.object({
      kind: z.literal('lease'),
      scopeKey: text,
      holder: text,
      expiresUnixMs: unixMs,
      record: record.optional(),
    }),
    /** A single-use token that was already spent. `key` is what the façade looks up to reject a replay. */
    z.object({ kind: z.literal('token'), key: text, forgetUnixMs: unixMs }),
    z.object({ kind: z.literal('quarantine'), nodeId: text, record }),
  ]),
)
export type LegacyHubImportItem = z.output<typeof hubItemSchema>

const hubImportSchema = z.lazy(() =>
  z.object({
    /** The name of the hub. Each item of a hub is imported only once. */
    source: text.min(1).max(LIMITS.idBytesMax),
    /** Dry run: reports the outcomes without importing anything. */
    isTrial: z.boolean(),
    items: z.array(hubItemSchema).readonly(),
  }),
)
export type HubImportRequest = z.infer<typeof hubImportSchema>

/** The outcome per item: `taken` (imported), `known` (already imported), or the error code with which it was rejected. */
const hubOutcomesSchema = z.array(text).readonly()
export type HubImportOutcome = z.infer<typeof hubOutcomesSchema>[number]

export const LEGACY_CALLS = {
  /** Returns one outcome per item. After an error, the earlier items stay imported, and a retry continues with the rest. */
  importHub: defineCall({
    route: 'POST /v1/hub',
    roles: ADMIN,
    input: hubImportSchema,
    output: hubOutcomesSchema,
    audit: () => ({ action: 'hub.import', subject: '' }),
  }),
}
