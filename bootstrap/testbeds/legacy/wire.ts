/**
 * The answers of the old server, key by key. Required keys are present. Unset keys are left out, and are `null` only
 * where the old server sent `null`. All keys are in the order in which it declared them, because scripts rely on that
 * order.
 */
import { z } from 'zod'

/** An object with exactly these keys, in this order. */
function ordered<Shape extends z.ZodRawShape>(shape: Shape) {
  const names = Object.keys(shape)
  const isInOrder = (value: unknown): boolean => {
    if (typeof value !== 'object' || value === null) return false
    const places = Object.keys(value).map((key) => names.indexOf(key))
    return places.every((place, index) => index === 0 || place > (places[index - 1] ?? -1))
  }
  return z.custom<object>(isInOrder, `keys in the order ${names.join()}`).pipe(z.strictObject(shape))
}

const text = z.string()
const count = z.int().nonnegative()
const flag = z.boolean()

const capabilities = ordered({
  gpu_cuda: flag,
  gpu_metal: flag,
  gpu_vulkan: flag,
  gpu_webgpu: flag,
  npu: flag,
  visus_eligible: flag,
  multi_modal: flag,
  device_class: text.optional(),
  min_vram_mb: count.optional(),
  cpu_cores: count.optional(),
  arch: text.optional(),
  hostname: text.optional(),
  labels: text.array().min(1).optional(),
  min_cpu_cores: count.optional(),
  prefer_gpu_compute: flag,
  routing_tier: text.optional(),
  is_low_confidence_bypass_blocked: flag,
  force_socrates_research: flag,
})

export const nodeRecord = ordered({
  id: text,
  capabilities,
  listen_addr: text.optional(),
  version: text,
  last_seen_unix_ms: count,
  scope_id: text.optional(),
  visibility: text.optional(),
  pool_id: text.optional(),
  trust_tier: text.optional(),
  workload_classes: text.array().optional(),
  privacy_class: text.optional(),
  loaded_llm_models: text.array().optional(),
  maintenance: flag.optional(),
  maintenance_until_unix_ms: count.optional(),
  provider: text.optional(),
  gpu_total_count: count.optional(),
  gpu_healthy_count: count.optional(),
  gpu_allocatable_count: count.optional(),
  gpu_inventory_source: text.optional(),
  gpu_truth_layer: text.optional(),
  nvidia_driver_version: text.optional(),
  cuda_driver_version: text.optional(),
  gpu_readiness_ok: flag.optional(),
  gpu_readiness_reason: text.optional(),
  gpu_readiness_checked_unix_ms: count.optional(),
  quarantined: flag.optional(),
  host_triple: text.optional(),
  cpu_usage_pct: z.number().optional(),
  memory_free_bytes: count.nullable(),
  owner_vox_user_id: text.optional(),
  advertised_models: z.looseObject({}).array().optional(),
  donation_policy: z.looseObject({}).optional(),
  ed25519_pub_key_b64: text.optional(),
  probe_failures: text.array().optional(),
})
export type NodeRecord = z.output<typeof nodeRecord>

export const registry = ordered({
  schema_version: z.literal(1),
  nodes: nodeRecord.array(),
  queue_depth: count,
})
export type Registry = z.output<typeof registry>

export const delivered = ordered({ accepted: z.literal(true), message_id: count.min(1) })

const storedMessage = ordered({
  id: count.min(1),
  sender_agent_id: text,
  receiver_agent_id: text,
  message_type: text,
  payload: text,
  created_unix_ms: count,
  acknowledged: z.literal(false),
  lease_holder_node_id: text.optional(),
  lease_expires_unix_ms: count.optional(),
  privacy_class: text.optional(),
  idempotency_dedupe_key: text.optional(),
  payload_blake3_hex: text.optional(),
  worker_ed25519_sig_b64: text.optional(),
  jwe_payload: text.optional(),
  priority: count.max(255),
  task_kind: text.optional(),
  model_id: text.optional(),
  sender_node_id: text.optional(),
  traceparent: text.optional(),
})
export type StoredMessage = z.output<typeof storedMessage>

export const inbox = ordered({ messages: storedMessage.array() })

export const execLease = ordered({
  lease_id: text.regex(/^[1-9][0-9]*$/),
  scope_key: text,
  holder_node_id: text,
  expires_unix_ms: count,
})
export type ExecLease = z.output<typeof execLease>

export const execLeases = ordered({ leases: execLease.array() })

export const queueStats = ordered({
  pending_count: count,
  pending_by_kind: z.record(text, count),
  pending_by_priority: z.record(text, count),
})

export const exchanged = ordered({ mesh_token: text, scope_id: text.nullable() })
