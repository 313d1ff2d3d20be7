/** The answer of `populi gpus`: the GPUs of each node as its record lists them, and for the answering node also their current load. */
import { z } from 'zod'
import { absent, count, list, nodeIdField, number, text, unixMsField } from './fields.ts'

const nowSchema = z.lazy(() =>
  z.object({
    usedMib: count,
    gpuPercent: absent(count),
    temperatureC: absent(number),
    powerW: absent(count),
    /** Why the device is throttled. */
    slowdowns: list(text),
    programs: list(
      z.object({ pid: count, name: absent(text), usedMib: absent(count), isTask: z.boolean().optional() }),
    ),
    evidence: list(z.object({ reason: text, detail: text, atUnixMs: unixMsField })),
  }),
)
export type GpuLiveMetricsView = z.infer<typeof nowSchema>

export const gpuSchema = z.object({
  uuid: text,
  name: text,
  /** `nvidia` or `amd`. */
  kind: text.optional(),
  /** The architecture of an AMD GPU, such as `gfx1030`. Absent if the kernel does not expose the GPU to ROCm. */
  architecture: text.optional(),
  memoryMib: count,
  /** The most memory that a task can be promised. Absent if the driver does not tell its own reserve. */
  usableMib: count.optional(),
  /** An estimate that compares GPUs: an RTX 4090 has about 320. */
  speed: count.optional(),
  /** True if the GPU draws, and its machine has a larger one. */
  isScreenCard: z.boolean().optional(),
  /** True if its compute mode allows one process, so that tasks cannot share it. */
  isExclusive: z.boolean().optional(),
  /** The memory that a new task may use. */
  freeMib: count,
  state: text,
  /** Why the device takes no work, as a reason code. Absent when it is available. */
  reason: absent(text),
  /** The GPU's current user: a task, or a program's pid and name, such as `4242 blender`. */
  heldBy: absent(text),
  /** The waiting task that gets this free GPU, as soon as the others that it needs are free. People see the state `held`. */
  heldFor: text.optional(),
  /** True if `heldBy` is one of the owner's programs and uses less memory than `gpu.desktopMib`. */
  isHolderSmall: z.boolean().optional(),
  nvlinkGroup: absent(count),
  computeCapability: absent(text),
  /** True if the GPU has no dedicated memory. The memory values then describe system memory. */
  isSystemMemory: z.boolean().default(false),
  /** Live metrics. Present only for the GPUs of the answering node. */
  now: absent(nowSchema),
})
export type GpuView = z.infer<typeof gpuSchema>

export const nodeGpusSchema = z.object({
  nodeId: nodeIdField,
  /** Whether this is the answering node. */
  self: z.boolean(),
  isThere: z.boolean(),
  /** Versions of the NVIDIA driver, and of the newest CUDA that it supports. */
  driver: absent(text),
  cuda: absent(text),
  /** Why the node offers no GPUs although it has, or claims to have, some. */
  trouble: absent(text),
  gpus: list(gpuSchema),
  /** Cards that the node has had, and that its driver no longer reports. */
  missing: list(z.object({ uuid: text, name: text })).optional(),
  /** GPUs that tasks cannot use: from other vendors, integrated ones beside a discrete card, or without a driver that can be queried. */
  others: list(
    z.object({
      /** How the GPU was detected: `drm`, `nvidia-proc` or `metal`. Absent if only the number of devices is known. */
      layer: absent(text),
      name: text,
      memoryMib: absent(count),
    }),
  ),
})
export type NodeGpusView = z.infer<typeof nodeGpusSchema>

export const gpusSchema = list(nodeGpusSchema)

/** `uuid` may be any unambiguous prefix, as in NVIDIA's own tools. */
export const gpuReleaseRequestSchema = z.object({ uuid: text.min(1) })

/** Per-minute averages, oldest first, ending with the current minute. A value is absent if the device slept or the node was off. */
export const gpuLastHourMetricsSchema = z.object({
  gpuPercent: list(absent(number)),
  temperatureC: list(absent(number)),
  usedMib: list(absent(number)),
})
export type GpuLastHourMetrics = z.infer<typeof gpuLastHourMetricsSchema>
