/** An importable item from a former hub's JSON stores, as the CLI sends it to the node. */

import { z } from 'zod'
import { LIMITS, type UnixMs } from '../../base/index.ts'
import { call, count, text } from '../../node/control/index.ts'
import { ADMIN } from '../../node/roles/index.ts'

const absent = z
  .string()
  .nullish()
  .transform((value) => value ?? undefined)
const unixMs = count.transform((value) => value as UnixMs)

/** The hub's record of a node. A node that the mesh does not know yet joins with it. */
const record = z.looseObject({ id: text })

export const hubItemSchema = z.discriminatedUnion('kind', [
  /** A message that was not acknowledged. `id` is the hub's. */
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
  /** A used token, by the key under which the façade looks it up. */
  z.object({ kind: z.literal('token'), key: text, forgetUnixMs: unixMs }),
  z.object({ kind: z.literal('quarantine'), nodeId: text, record }),
])
export type HubItem = z.output<typeof hubItemSchema>

const hubImportSchema = z.object({
  /** The name of the hub. Each item of a hub is imported only once. */
  source: text.min(1).max(LIMITS.idBytesMax),
  /** Only reports what would happen. */
  isTrial: z.boolean(),
  items: z.array(hubItemSchema).readonly(),
})
export type HubImportRequest = z.infer<typeof hubImportSchema>

/** `taken`, `known` (it was here already), or the code of the error for which the item was refused. */
const hubOutcomesSchema = z.array(text).readonly()
export type HubOutcome = z.infer<typeof hubOutcomesSchema>[number]

export const LEGACY_CALLS = {
  /** Returns one outcome per item. After an error, the earlier items stay imported, and a retry continues with the rest. */
  importHub: call({
    route: 'POST /v1/hub',
    roles: ADMIN,
    input: hubImportSchema,
    output: hubOutcomesSchema,
    audit: () => ({ action: 'hub.import', subject: '' }),
  }),
}
