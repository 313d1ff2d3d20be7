/** `NodeRecord` of the legacy HTTP interface and its parts. The fields have the order in which the old server writes them. */
import {
  booleanShape,
  defaulted,
  enumShape,
  float,
  list,
  nullable,
  object,
  omittedIfEmpty,
  optional,
  required,
  text,
  unsigned,
} from './shape.ts'

const count = unsigned(32)
const size = unsigned(64)
const off = defaulted(booleanShape, false)

const capabilities = object('TaskCapabilityHints', {
  gpu_cuda: off,
  gpu_metal: off,
  gpu_vulkan: off,
  gpu_webgpu: off,
  npu: off,
  visus_eligible: off,
  multi_modal: off,
  device_class: optional(text),
  min_vram_mb: optional(count),
  cpu_cores: optional(count),
  arch: optional(text),
  hostname: optional(text),
  labels: omittedIfEmpty(list(text)),
  min_cpu_cores: optional(count),
  prefer_gpu_compute: off,
  routing_tier: optional(text),
  is_low_confidence_bypass_blocked: off,
  force_socrates_research: off,
})

/** The task kinds, spelled as the legacy server writes them. The legacy CLI spells `train_q_lo_r_a` differently. */
const taskKind = enumShape(
  'text_infer',
  'image_gen',
  'speech_transcribe',
  'train_q_lo_r_a',
  'embed',
  'vox_script',
)

const advertisedModel = object('ModelAdvertisement', {
  model_id: required(text),
  task_kinds: required(list(taskKind)),
  vram_required_mb: required(count),
  is_loaded: required(booleanShape),
  quantization: nullable(text),
})

const redundancy = object('RedundancyPolicy', {
  mode: required(enumShape('none', 'race', 'majority', 'adaptive')),
  min_replicas: required(count),
  max_replicas: required(count),
  skip_above: optional(enumShape('unknown', 'attested', 'reputable', 'vetted', 'internal')),
  determinism_proof_blake3_hex: optional(text),
})

const donationPolicy = object('WorkerDonationPolicy', {
  slots: required(
    list(
      object('DonationSlot', {
        task_kind: required(taskKind),
        max_concurrent: required(unsigned(8)),
        weight_pct: required(unsigned(8)),
      }),
    ),
  ),
  nsfw_allowed: required(booleanShape),
  max_job_duration_secs: required(size),
  public_mesh_opt_in: required(booleanShape),
  min_priority: required(unsigned(8)),
  allowed_scopes: nullable(list(text)),
  allowed_users: nullable(list(text)),
  denied_users: nullable(list(text)),
  allowed_mesh_networks: nullable(list(text)),
  accept_sensitive_workloads: off,
  redundancy: optional(redundancy),
  accepts_inference_workloads: off,
  accepts_training_workloads: off,
  cuda_tier: defaulted(count, 0),
  metal_tier: defaulted(count, 0),
  vram_min_gb: defaulted(count, 0),
  accepts_sensitive_training_data: off,
})

export const nodeRecordShape = object('NodeRecord', {
  id: required(text),
  capabilities: required(capabilities),
  listen_addr: optional(text),
  version: required(text),
  last_seen_unix_ms: required(
    size,
    'Set by the clock of the mesh. The value that the node sends is ignored.',
  ),
  scope_id: optional(text),
  visibility: optional(text, '`private` (the default), `public` or `hybrid`.'),
  pool_id: optional(text),
  trust_tier: optional(text),
  workload_classes: optional(list(text)),
  privacy_class: optional(text),
  loaded_llm_models: optional(list(text)),
  maintenance: optional(booleanShape, 'Set by an admin order.'),
  maintenance_until_unix_ms: optional(size),
  provider: optional(text),
  gpu_total_count: optional(count),
  gpu_healthy_count: optional(count),
  gpu_allocatable_count: optional(count),
  gpu_inventory_source: optional(text),
  gpu_truth_layer: optional(text),
  nvidia_driver_version: optional(text),
  cuda_driver_version: optional(text),
  gpu_readiness_ok: optional(booleanShape),
  gpu_readiness_reason: optional(text),
  gpu_readiness_checked_unix_ms: optional(size),
  quarantined: optional(booleanShape, 'Set by an admin order. The value that the node sends is ignored.'),
  host_triple: optional(text),
  cpu_usage_pct: optional(float),
  memory_free_bytes: nullable(size),
  owner_vox_user_id: optional(text),
  advertised_models: optional(list(advertisedModel)),
  donation_policy: optional(donationPolicy),
  ed25519_pub_key_b64: optional(text),
  probe_failures: optional(list(text)),
})

export const nodeListAnswerShape = object('PopuliRegistryFile', {
  schema_version: required(count),
  nodes: required(list(nodeRecordShape)),
  queue_depth: required(
    size,
    'Number of messages to all receivers that are neither acknowledged nor claimed.',
  ),
})
