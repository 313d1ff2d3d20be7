/** The result of one poll of the driver. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import {
  DYNAMIC_DEVICE_FACTS,
  gpuMemoryFactSchema,
  pickFactSchemas,
  STATIC_DEVICE_FACTS,
} from './device-facts.ts'
import { buildFactSchema, gpuCountSchema, gpuTextSchema, type MissingFact } from './fact.ts'

const processSchema = z.strictObject({
  /** Process id in the machine's root pid namespace, as the driver reports it. */
  pid: gpuCountSchema,
  /** Missing when the driver does not report memory per process. */
  usedBytes: gpuCountSchema.optional(),
  /** Name of the program, without folder and arguments. */
  name: gpuTextSchema.optional(),
  /** It only works for other listed processes, so it is no user of the GPU: an MPS server whose clients are known. */
  isProxy: z.literal(true).optional(),
})

const processes = buildFactSchema(z.array(processSchema).max(LIMITS.gpuProcessesMax).readonly())
/** The kinds of PCI path between two GPUs, closest first: same board, one switch, several switches, same host bridge, same CPU, across CPUs. */
export const PCI_TOPOLOGY_LEVELS = [
  'board',
  'switch',
  'switches',
  'host_bridge',
  'numa_node',
  'system',
] as const

const instanceSchema = z.strictObject({
  uuid: buildFactSchema(gpuTextSchema),
  name: buildFactSchema(gpuTextSchema),
  /** The driver's id of the MIG instance within its device. */
  number: buildFactSchema(gpuCountSchema),
  memory: gpuMemoryFactSchema,
  processes,
})

/** The fields that only an AMD GPU has. */
const amdSchema = z.strictObject({
  isIntegrated: z.boolean(),
  /** The device files that a program must open, with the groups that own them. Missing when this account cannot open them. */
  files: z
    .array(z.strictObject({ path: z.string(), group: gpuCountSchema }))
    .readonly()
    .optional(),
  /** ROCm details, absent if the kernel does not expose the GPU to ROCm. `selector` is the GPU's value for `ROCR_VISIBLE_DEVICES`. */
  rocm: z.strictObject({ architecture: gpuTextSchema, selector: gpuTextSchema }).optional(),
})

const factsSchema = z.strictObject({
  /**
   * The driver's index of the device. It is valid for this poll only, because it depends on the devices that are
   * present.
   */
  index: gpuCountSchema,
  ...pickFactSchemas(STATIC_DEVICE_FACTS),
  ...pickFactSchemas(DYNAMIC_DEVICE_FACTS),
  /** The fraction of time in which tensor cores were active, from 0 to 1. */
  tensorActive: buildFactSchema(z.number()),
  memory: gpuMemoryFactSchema,
  /** Processes with a compute context (CUDA, OptiX) on the device. */
  processes,
  /** Processes that use the device for graphics. */
  graphics: processes,
  /** Critical errors since the previous poll, as NVIDIA's error numbers (Xid). */
  xids: buildFactSchema(z.array(gpuCountSchema).max(LIMITS.gpuXidsMax).readonly()),
  /** Whether the device is partitioned with MIG, and its instances. Each instance is then used as a device, instead of the whole GPU. */
  mig: buildFactSchema(
    z.strictObject({
      isEnabled: z.boolean(),
      instances: z.array(instanceSchema).max(LIMITS.gpuDevicesMax).readonly(),
    }),
  ),
  /**
   * Targets of the device's NVLinks: PCI addresses of other devices, or `switch` for a fabric that connects all devices
   * on it.
   */
  nvlinks: buildFactSchema(z.array(gpuTextSchema).readonly()),
  /** The kind of PCI path from this device to each device with a higher index. */
  paths: buildFactSchema(
    z.array(z.strictObject({ to: gpuCountSchema, path: z.enum(PCI_TOPOLOGY_LEVELS) })).readonly(),
  ),
})

const deviceSchema = factsSchema.extend({ amd: amdSchema.optional() })

export const driverSampleSchema = z.discriminatedUnion('state', [
  /** There is no driver, or its library is missing. */
  z.strictObject({ state: z.literal('absent'), reason: gpuTextSchema }),
  /** A driver exists but cannot be used, for example because it is not loaded. */
  z.strictObject({ state: z.literal('unusable'), reason: gpuTextSchema }),
  /**
   * The files of the driver were updated, but the kernel still runs the old version. A restart of the machine repairs
   * that.
   */
  z.strictObject({ state: z.literal('outdated'), reason: gpuTextSchema }),
  /** A driver exists but does not answer, or crashes the process that asks it. */
  z.strictObject({ state: z.literal('silent'), reason: gpuTextSchema }),
  z.strictObject({
    state: z.literal('ready'),
    driverVersion: buildFactSchema(gpuTextSchema),
    nvmlVersion: buildFactSchema(gpuTextSchema),
    /** The newest CUDA version that the driver supports, such as `12.4`. */
    cudaVersion: buildFactSchema(gpuTextSchema),
    devices: z.array(deviceSchema).max(LIMITS.gpuDevicesMax).readonly(),
  }),
])

export type DriverSample = Readonly<z.output<typeof driverSampleSchema>>
export type SampledGpu = Readonly<z.output<typeof deviceSchema>>
export type MigInstance = Readonly<z.output<typeof instanceSchema>>
export type DeviceProcess = Readonly<z.output<typeof processSchema>>

/** The server of NVIDIA's Multi-Process Service. It stays on the GPU after its last client has ended. */
export const isMpsServer = ({ name }: DeviceProcess): boolean => name?.startsWith('nvidia-cuda-mps') === true

/** A placeholder device whose facts are all missing for the same reason. */
export function buildDeviceWithoutFacts(index: number, all: MissingFact): SampledGpu {
  const facts = Object.keys(factsSchema.shape).map((name) => [name, all])
  return { ...Object.fromEntries(facts), index }
}
