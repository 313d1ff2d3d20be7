/** The result of one poll of the driver. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import { DYNAMIC_DEVICE_FACTS, memorySchema, pickFactSchemas, STATIC_DEVICE_FACTS } from './device-facts.ts'
import { count, fact, type MissingFact, text } from './fact.ts'

const processSchema = z.strictObject({
  /** Process id in the machine's root pid namespace, as the driver reports it. */
  pid: count,
  /** Missing when the driver does not report memory per process. */
  usedBytes: count.optional(),
  /** Name of the program, without folder and arguments. */
  name: text.optional(),
})

const processes = fact(z.array(processSchema).max(LIMITS.gpuProcessesMax).readonly())
/** The kinds of PCI path between two GPUs, closest first: same board, one switch, several switches, same host bridge, same CPU, across CPUs. */
export const PCI_PATHS = ['board', 'switch', 'switches', 'host_bridge', 'numa_node', 'system'] as const

const instanceSchema = z.strictObject({
  uuid: fact(text),
  name: fact(text),
  /** The driver's id of the MIG instance within its device. */
  number: fact(count),
  memory: memorySchema,
  processes,
})

/** The fields that only an AMD GPU has. */
const amdSchema = z.strictObject({
  isIntegrated: z.boolean(),
  /** The device files that a program must open, with the groups that own them. Missing when this account cannot open them. */
  files: z
    .array(z.strictObject({ path: z.string(), group: count }))
    .readonly()
    .optional(),
  /** ROCm details, absent if the kernel does not expose the GPU to ROCm. `selector` is the GPU's value for `ROCR_VISIBLE_DEVICES`. */
  rocm: z.strictObject({ architecture: text, selector: text }).optional(),
})

const factsSchema = z.strictObject({
  /**
   * The driver's index of the device. It is valid for this poll only, because it depends on the devices that are
   * present.
   */
  index: count,
  ...pickFactSchemas(STATIC_DEVICE_FACTS),
  ...pickFactSchemas(DYNAMIC_DEVICE_FACTS),
  /** The fraction of time in which tensor cores were active, from 0 to 1. */
  tensorActive: fact(z.number()),
  memory: memorySchema,
  /** Processes with a compute context (CUDA, OptiX) on the device. */
  processes,
  /** Processes that use the device for graphics. */
  graphics: processes,
  /** Critical errors since the previous poll, as NVIDIA's error numbers (Xid). */
  xids: fact(z.array(count).max(LIMITS.gpuXidsMax).readonly()),
  /** Whether the device is partitioned with MIG, and its instances. Each instance is then used as a device, instead of the whole GPU. */
  mig: fact(
    z.strictObject({
      isEnabled: z.boolean(),
      instances: z.array(instanceSchema).max(LIMITS.gpuDevicesMax).readonly(),
    }),
  ),
  /**
   * Targets of the device's NVLinks: PCI addresses of other devices, or `switch` for a fabric that connects all devices
   * on it.
   */
  nvlinks: fact(z.array(text).readonly()),
  /** The kind of PCI path from this device to each device with a higher index. */
  paths: fact(z.array(z.strictObject({ to: count, path: z.enum(PCI_PATHS) })).readonly()),
})

const deviceSchema = factsSchema.extend({ amd: amdSchema.optional() })

export const driverSampleSchema = z.discriminatedUnion('state', [
  /** There is no driver, or its library is missing. */
  z.strictObject({ state: z.literal('absent'), reason: text }),
  /** A driver exists but cannot be used, for example because it is not loaded. */
  z.strictObject({ state: z.literal('unusable'), reason: text }),
  /**
   * The files of the driver were updated, but the kernel still runs the old version. A restart of the machine repairs
   * that.
   */
  z.strictObject({ state: z.literal('outdated'), reason: text }),
  /** A driver exists but does not answer, or crashes the process that asks it. */
  z.strictObject({ state: z.literal('silent'), reason: text }),
  z.strictObject({
    state: z.literal('ready'),
    driverVersion: fact(text),
    nvmlVersion: fact(text),
    /** The newest CUDA version that the driver supports, such as `12.4`. */
    cudaVersion: fact(text),
    devices: z.array(deviceSchema).max(LIMITS.gpuDevicesMax).readonly(),
  }),
])

export type DriverSample = Readonly<z.output<typeof driverSampleSchema>>
export type Device = Readonly<z.output<typeof deviceSchema>>
export type MigInstance = Readonly<z.output<typeof instanceSchema>>
export type DeviceProcess = Readonly<z.output<typeof processSchema>>

/** A placeholder device whose facts are all missing for the same reason. */
export function buildDeviceWithoutFacts(index: number, all: MissingFact): Device {
  const facts = Object.keys(factsSchema.shape).map((name) => [name, all])
  return { ...Object.fromEntries(facts), index }
}
