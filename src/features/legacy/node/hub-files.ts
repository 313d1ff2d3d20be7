/**
 * Reads the JSON files of a legacy hub, and lists what can be imported, what cannot, and why. The hub ignored write errors, so files may
 * be corrupt; those are reported, not repaired.
 */

import { join } from 'node:path'
import { z } from 'zod'
import { CodedError, invalidInput, type UnixMs, unixMs } from '../../../base/index.ts'
import { buildUsedTokenEntry } from '../../../http/index.ts'
import { readTextFile } from '../../../node/text-files/index.ts'
import { hubItemSchema, type LegacyHubImportItem } from '../spec.ts'

/** The size limit of a hub file. The legacy hub itself treated larger files as empty. */
const FILE_BYTES_MAX = 67_108_864

const FILES = {
  messages: 'a2a-store.json',
  leases: 'exec-lease-store.json',
  replay: 'mesh-replay-state.json',
  registry: 'local-registry.json',
  dispatch: 'dispatch-store.json',
} as const

interface LeftOut {
  readonly what: string
  readonly count: number
  readonly why: string
}

export interface HubContents {
  readonly items: readonly LegacyHubImportItem[]
  readonly leftOut: readonly LeftOut[]
}

const word = z.string().nullish()
const storedMessage = z.object({
  id: z.number().int().positive(),
  sender_agent_id: z.string(),
  receiver_agent_id: z.string(),
  message_type: z.string(),
  payload: z.string(),
  created_unix_ms: z.number().int().nonnegative(),
  acknowledged: z.boolean(),
  priority: z.number().int().min(0).max(255).default(128),
  idempotency_dedupe_key: word,
  privacy_class: word,
  payload_blake3_hex: word,
  worker_ed25519_sig_b64: word,
  jwe_payload: word,
  task_kind: word,
  model_id: word,
  sender_node_id: word,
  traceparent: word,
})
const storedLease = z.object({
  scope_key: z.string(),
  holder_node_id: z.string(),
  expires_unix_ms: z.number().int().nonnegative(),
})
const replayState = z.object({ jwt_jti: z.array(z.tuple([z.string(), z.number().int().nonnegative()])) })
const registry = z.object({
  nodes: z.array(z.looseObject({ id: z.string(), quarantined: z.boolean().nullish() })),
})

/** @throws CodedError `input.invalid` if the folder has none of a hub's files, or one of them cannot be read. */
export async function readLegacyHubFiles(folder: string, now: UnixMs): Promise<HubContents> {
  const messages = await read(folder, FILES.messages, z.array(storedMessage))
  const leases = await read(folder, FILES.leases, z.array(storedLease))
  const replay = await read(folder, FILES.replay, replayState)
  const known = await read(folder, FILES.registry, registry)
  const results = await read(folder, FILES.dispatch, z.record(z.string(), z.unknown()))
  if ([messages, leases, replay, known, results].every((file) => file === undefined))
    throw invalidInput(
      'folder',
      folder,
      `the folder in which the hub kept ${FILES.messages} and its other files`,
    )
  const open = (messages ?? []).filter(({ acknowledged }) => !acknowledged)
  const live = (leases ?? []).filter(({ expires_unix_ms: end }) => end > now)
  const stopped = (known?.nodes ?? []).filter(({ quarantined }) => quarantined === true)
  const tokens = (replay?.jwt_jti ?? []).map(([jti, expiresAt]) => ({
    kind: 'token' as const,
    ...buildUsedTokenEntry(jti, expiresAt),
  }))
  const valid = tokens.filter(({ forgetUnixMs }) => forgetUnixMs > now)
  return {
    items: [
      ...stopped.map((record) => ({ kind: 'quarantine' as const, nodeId: record.id, record })),
      ...live.map((lease) => ({
        kind: 'lease' as const,
        scopeKey: lease.scope_key,
        holder: lease.holder_node_id,
        expiresUnixMs: unixMs(lease.expires_unix_ms),
        record: known?.nodes.find(({ id }) => id === lease.holder_node_id),
      })),
      ...valid,
      ...open.sort((left, right) => left.id - right.id).map(messageItem),
    ],
    leftOut: [
      left(
        'messages',
        (messages?.length ?? 0) - open.length,
        'they were acknowledged, so nobody would receive them',
      ),
      left('leases', (leases?.length ?? 0) - live.length, 'they have ended'),
      left('used tokens', tokens.length - valid.length, 'they have expired'),
      left(
        'nodes',
        (known?.nodes.length ?? 0) - stopped.length,
        'they join by themselves with their next heartbeat',
      ),
      left(
        'results of dispatches',
        Object.keys(results ?? {}).length,
        'this mesh does not offer them to clients; `populi run` keeps its own results',
      ),
    ].filter(({ count }) => count > 0),
  }
}

const left = (what: string, count: number, why: string): LeftOut => ({ what, count, why })

const messageItem = (row: z.output<typeof storedMessage>): LegacyHubImportItem =>
  hubItemSchema.parse({
    kind: 'message',
    id: row.id,
    createdUnixMs: row.created_unix_ms,
    sender: row.sender_agent_id,
    receiver: row.receiver_agent_id,
    type: row.message_type,
    payload: row.payload,
    priority: row.priority,
    dedupeKey: row.idempotency_dedupe_key,
    privacyClass: row.privacy_class,
    payloadBlake3Hex: row.payload_blake3_hex,
    workerSignature: row.worker_ed25519_sig_b64,
    jwePayload: row.jwe_payload,
    taskKind: row.task_kind,
    modelId: row.model_id,
    traceparent: row.traceparent,
    senderNodeId: row.sender_node_id,
  })

/** Reads and validates one hub file. Returns `undefined` if it does not exist. @throws CodedError `input.invalid`, `input.not_text` */
async function read<Schema extends z.ZodType>(
  folder: string,
  name: string,
  schema: Schema,
): Promise<z.output<Schema> | undefined> {
  const path = join(folder, name)
  const refused = (reason: string): CodedError =>
    invalidInput(
      path,
      reason,
      'a file as the hub wrote it; move the file away to import the others without it',
    )
  try {
    const result = schema.safeParse(JSON.parse(readTextFile(path, FILE_BYTES_MAX)))
    if (result.success) return result.data
    const issue = result.error.issues[0]
    throw refused(`unexpected content at ${issue?.path.join('.')}: ${issue?.message}`)
  } catch (thrown) {
    if (thrown instanceof CodedError)
      throw thrown.code === 'limit.exceeded' ? refused('larger than the hub itself could read') : thrown
    if (thrown instanceof SyntaxError) throw refused('not JSON')
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw refused(String((thrown as NodeJS.ErrnoException).code))
  }
}
