/**
 * The record that a node publishes about itself: `NodeRecord` of the HTTP contract (docs/reference/openapi.json) with
 * its field names, plus additive fields of this mesh. A record contains only claims of its owner: `quarantined` and
 * `maintenance` are the owner's view, and `last_seen_unix_ms` is a time of the owner's clock.
 *
 * Unknown fields are kept unchanged, because legacy clients may add their own and the signature covers all
 * of them. They must be plain data (representable in JSON), because the façade passes records on as JSON. The contract
 * allows any text in enum-like fields (`visibility`, `trust_tier`, ...), and so does this schema.
 */
import { z } from 'zod'
import { isPlainData, LIMITS } from '../base/index.ts'

const list = <Item extends z.ZodType>(item: Item, lengthMax: number) =>
  z.array(item).max(lengthMax).readonly().nullish()
const text = z.string().nullish()
const texts = z.array(z.string()).readonly().nullish()
const flag = z.boolean().nullish()
const count = z.number().int().nonnegative().nullish()
const amount = { cores: z.number().nonnegative(), memory_mib: z.number().nonnegative() }
const addresses = list(z.string().max(LIMITS.addressBytesMax), LIMITS.addressesMax)

/** `TaskCapabilityHints`: the labels and hints that a node advertises. They cannot declare a GPU that the probe did not detect. */
const capabilitiesSchema = z.looseObject({
  gpu_cuda: flag,
  gpu_metal: flag,
  gpu_vulkan: flag,
  gpu_webgpu: flag,
  npu: flag,
  visus_eligible: flag,
  multi_modal: flag,
  device_class: text,
  min_vram_mb: count,
  cpu_cores: count,
  arch: text,
  hostname: text,
  labels: texts,
  min_cpu_cores: count,
  prefer_gpu_compute: flag,
  routing_tier: text,
  is_low_confidence_bypass_blocked: flag,
  force_socrates_research: flag,
})

/** For fields that the legacy API defines as unsigned 8-bit integers. Legacy clients reject larger values. */
const byte = z.number().int().min(0).max(255)

/**
 * `ModelAdvertisement`. Fields that the contract requires are required here too, because a legacy reader refuses the
 * whole list of nodes when one is missing.
 */
const advertisedModelSchema = z.looseObject({
  model_id: z.string(),
  task_kinds: z.array(z.string()).readonly(),
  vram_required_mb: z.number().int().nonnegative(),
  is_loaded: z.boolean(),
  quantization: text,
})

const redundancySchema = z.looseObject({
  mode: z.string(),
  min_replicas: z.number().int().nonnegative(),
  max_replicas: z.number().int().nonnegative(),
  skip_above: text,
  determinism_proof_blake3_hex: text,
})

/** `WorkerDonationPolicy` with its `DonationSlot`s and `RedundancyPolicy`. */
const donationPolicySchema = z.looseObject({
  slots: z.array(z.looseObject({ task_kind: z.string(), max_concurrent: byte, weight_pct: byte })).readonly(),
  nsfw_allowed: z.boolean(),
  max_job_duration_secs: z.number().int().nonnegative(),
  public_mesh_opt_in: z.boolean(),
  min_priority: byte,
  allowed_scopes: texts,
  allowed_users: texts,
  denied_users: texts,
  allowed_mesh_networks: texts,
  accept_sensitive_workloads: flag,
  redundancy: redundancySchema.nullish(),
  accepts_inference_workloads: flag,
  accepts_training_workloads: flag,
  cuda_tier: count,
  metal_tier: count,
  vram_min_gb: z.number().nonnegative().nullish(),
  accepts_sensitive_training_data: flag,
})

/** One GPU as its node advertises it. */
const gpuSchema = z.looseObject({
  uuid: z.string(),
  name: z.string(),
  memory_mib: z.number().int().nonnegative(),
  /**
   * - `free`: can take a task.
   * - `leased`: one task uses it alone; `shared`: several tasks share it.
   * - `foreign`: a program outside the mesh uses it, and the machine's owner takes precedence.
   * - `quarantined`: there is evidence of a fault. `probation`: there was such evidence until recently; the device
   *   takes tasks again, but after the free ones.
   * - `withheld`: it is not proven released after a task.
   */
  state: z
    .enum(['free', 'leased', 'shared', 'foreign', 'quarantined', 'probation', 'withheld'])
    .catch('withheld'),
  /** The reason code that explains `state`. Absent if the GPU is `free`. */
  reason: text,
  /** The GPU's current user, for display: a task id, or a PID and program name such as `4242 blender`. */
  held_by: text,
  /** True if `held_by` is a program outside the mesh that uses no more GPU memory than is allowed for a desktop. */
  small_holder: flag,
  /** The most memory that a task can be promised. Absent if the driver does not tell its own reserve. */
  usable_mib: count,
  /** The GPU draws, and its machine has a larger one. */
  screen_card: flag,
  /** Its compute mode allows one process, so tasks cannot share it. */
  exclusive: flag,
  /** The estimate of `placement/gpu-speed.ts`. */
  speed: count,
  /** Devices with the same number are connected by NVLink. */
  nvlink_group: count,
  /** CUDA compute capability, such as `9.0`. */
  compute: text,
  /** The device has no memory of its own: `memory_mib` is that of the machine. */
  system_memory: flag,
})

export const nodeRecordSchema = z
  .looseObject({
    /** The node id from the node's credential. A record whose id differs from its sender's is rejected. */
    id: z.string(),
    capabilities: capabilitiesSchema,
    listen_addr: text,
    version: z.string(),
    last_seen_unix_ms: z.number().int().nonnegative(),
    scope_id: text,
    visibility: text,
    pool_id: text,
    trust_tier: text,
    workload_classes: texts,
    privacy_class: text,
    loaded_llm_models: texts,
    maintenance: flag,
    maintenance_until_unix_ms: count,
    provider: text,
    gpu_total_count: count,
    gpu_healthy_count: count,
    gpu_allocatable_count: count,
    gpu_inventory_source: text,
    gpu_truth_layer: text,
    nvidia_driver_version: text,
    cuda_driver_version: text,
    gpu_readiness_ok: flag,
    gpu_readiness_reason: text,
    gpu_readiness_checked_unix_ms: count,
    quarantined: flag,
    host_triple: text,
    cpu_usage_pct: z.number().nullish(),
    memory_free_bytes: count,
    owner_vox_user_id: text,
    advertised_models: z.array(advertisedModelSchema).readonly().nullish(),
    donation_policy: donationPolicySchema.nullish(),
    ed25519_pub_key_b64: text,
    probe_failures: texts,

    // The fields below are extensions that the legacy API does not have.
    /** The node's libp2p identity; must match the sender's. */
    peer_id: text,
    /** Multiaddrs at which the node can be dialled, best first. */
    addresses,
    /** The node's addresses on overlay networks that it is not configured to use. */
    unused_addresses: addresses,
    /** Base URLs of the node's façade. */
    facade_urls: addresses,
    /** Whether the node accepts work from other nodes. Missing means no. */
    remote_execute: flag,
    /** Present if the node's OS cannot run commands, which forces `remote_execute` to false. `lends`: `populi lend on` is otherwise in effect. */
    no_commands: z.looseObject({ lends: flag }).nullish(),
    /** How readily the owner lends the machine: `first`, `normal` or `last`. Missing means `normal`. */
    lending: text,
    /** The setting `node.role`: `production`, `workstation` or `legacy`. */
    fleet_role: text,
    /** The number of tasks that were running on the node when the record was built. */
    running_tasks: count,
    /** `auto`, `always` or `never`: whether the node is willing to vote in the authority. Missing means `auto`. */
    voter_policy: text,
    /** `authority.voter` was set explicitly, so the machine's battery is ignored when voters are chosen. */
    voter_policy_set: flag,
    /** `older` or `lost`: the node's disk has lost Raft votes or entries, and the node must not vote until the group has readmitted it. */
    rejoining: text,
    /** Present if a duplicate of this node was recently started from a copied data directory. Holds the duplicate's address, if it has one. */
    copy_at: texts,
    /** True if the node's `remote` kill switch is off. Schedules written on that node may then run only there. */
    remote_off: flag,
    /** The setting `lease.bind` is off, so the node runs tasks of other nodes only under a lease. */
    needs_leases: flag,
    /** Why leases cannot rely on the node's boot clock: `wsl`, `unreliable` (configured), or `behind` or `ahead` (measured). */
    unreliable_clock: text,
    /** The machine sleeps and travels, so its absence is normal. */
    laptop: flag,
    /** Present if the node has reaction rules. `hear` maps each subscribed event type to the minimum task run time, in ms, worth relaying. */
    rules: z.looseObject({ hear: z.record(z.string(), z.number()), muted: flag }).nullish(),
    /** The node votes, but never executes tasks. */
    witness: flag,
    /** The functions that this node can run, as registered by its embedding program. Missing means none. */
    functions: list(z.string().max(LIMITS.functionNameCharsMax), LIMITS.functionsMax),
    /** The names in the node's `[paths]`. The paths themselves are not published. */
    path_names: list(z.string().max(LIMITS.pathNameCharsMax), LIMITS.pathsMax),
    /** GPUs that get no work, each with a reason code. A missing card has its `name`, because `gpus` no longer lists it. */
    gpus_withheld: list(
      z.looseObject({ uuid: z.string(), reason: z.string(), name: text, since_unix_ms: z.number().int() }),
      LIMITS.gpuDevicesMax,
    ),
    /** The detected GPUs, sorted by UUID, with their availability. Labels never add a GPU. Free memory changes more often, so it is in `gpu_free_mib`. */
    gpus: list(gpuSchema, LIMITS.gpuDevicesMax),
    /** The memory in MiB that a new task may use on each of `gpus`. It is rounded, so that it seldom changes. */
    gpu_free_mib: list(z.number().int().nonnegative(), LIMITS.gpuDevicesMax),
    /** Like `gpus` and `gpu_free_mib`, for AMD, with an architecture such as `gfx1030` in `compute`. Separate, because legacy clients treat all `gpus` as NVIDIA. */
    amd_gpus: list(gpuSchema, LIMITS.gpuDevicesMax),
    amd_gpu_free_mib: list(z.number().int().nonnegative(), LIMITS.gpuDevicesMax),
    /** Free space on the node for files uploaded with tasks. It is measured and rounded, so that it seldom changes. */
    files_room_bytes: count,
    /** The servers that the node keeps and that are down. `fault` continues "the server NAME", and `ends` counts its ended starts. */
    down_servers: list(
      z.looseObject({
        task_id: z.string().regex(/^\d{1,16}$/),
        ends: z.int(),
        fault: z.string().max(LIMITS.idBytesMax),
      }),
      LIMITS.downServersMax,
    ),
    /** The account under which commands run. */
    account: z.string().max(LIMITS.idBytesMax).nullish(),
    /** The disk of the node's data directory is full. */
    disk_full: flag,
    /** Set beside `silent_tasks` while other tasks wait for GPUs. */
    has_gpu_waiters: flag,
    /** The tasks that neither print nor use their GPUs. */
    silent_tasks: list(z.int().nonnegative(), LIMITS.gpuDevicesMax),
    /** Why the node cannot enforce resource limits; empty when it can. */
    limit_obstacles: texts,
    /** The node's container engine: `podman` or `docker`. */
    container_engine: text,
    /** The last call to the container engine failed. */
    container_engine_down: flag,
    /** Present if the node cannot sandbox guest tasks: the reason, and the peer id suffixes of the submitters it trusts. Missing means it accepts all. */
    no_guests: z
      .looseObject({
        reason: z.string(),
        trusted: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.rosterMax).readonly(),
      })
      .nullish(),
    /** Present if the node cannot mount a folder at another path: the cause and the cure. */
    no_mount: z.string().max(LIMITS.mountBlockerCharsMax).nullish(),
    /** The cores and memory that the node offers to tasks. */
    capacity: z.looseObject(amount).nullish(),
    /**
     * The reserved part of `capacity`, per submitter. `by` is a suffix of the submitter's peer id, and `tasks` counts its tasks that
     * reserve cores. An entry without `by` covers all other submitters, plus capacity held for waiting tasks.
     */
    reserved: list(
      z.looseObject({ ...amount, by: text, tasks: z.int().nonnegative() }),
      LIMITS.recordedSubmittersMax + 1,
    ),
    /** The cores and memory in use outside any reservation, not counting one core per task. Rounded, so that the record seldom changes. */
    other_use: z.looseObject(amount).nullish(),
    /** The GPUs that are held back for waiting tasks, by their position in `gpus` and then `amd_gpus`. */
    gpus_held: list(z.int().nonnegative(), LIMITS.gpuDevicesMax),
    /** For each of `gpus_held`, the id of its task, or 0. */
    gpus_held_for: list(z.int().nonnegative(), LIMITS.gpuDevicesMax),
    on_battery: flag,
    /** Changes whenever the node's shared models change. Missing means that it shares none. */
    models_version: count,
    /** The node's wake-on-LAN network cards, each with its IPv4 address such as `192.168.1.20/24`. Missing means that waking is not allowed. */
    wake_cards: list(
      z.looseObject({
        mac: z.string().max(LIMITS.addressBytesMax),
        cidr: z.string().max(LIMITS.addressBytesMax),
      }),
      LIMITS.wakeCardsMax,
    ),
    /** Rises with each change within one incarnation. Set when the record is published. */
    record_version: count,
  })
  .refine(
    (record) => isPlainData(record, LIMITS.nodeRecordDepthMax),
    'holds something that is not plain data',
  )

export type NodeRecord = Readonly<z.output<typeof nodeRecordSchema>>

/** Whether the machine is expected to sleep: it is a laptop or workstation, or has opted out of voting. */
export const isExpectedToSleep = (record: NodeRecord | undefined): boolean =>
  record?.laptop === true || record?.fleet_role === 'workstation' || record?.voter_policy === 'never'

export const hasUnreliableClock = (record: NodeRecord | undefined): boolean =>
  typeof record?.unreliable_clock === 'string'
