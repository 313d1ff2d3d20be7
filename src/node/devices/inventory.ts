/**
 * The assignable GPUs that a driver probe found. A MIG device is listed as its instances, because CUDA sees only those. GPUs are ordered
 * by uuid, which is stable across restarts and slot changes.
 */
import { type GpuKind, LIMITS, MiB } from '../../base/index.ts'
import { type DeviceProcess, isMpsServer, type SampledGpu } from '../../gpu/index.ts'
import type { GpuWithholdReason, ReadyDriverSample } from './device-findings.ts'

export interface Gpu {
  readonly uuid: string
  readonly name: string
  readonly kind: GpuKind
  /** The UUID of the physical GPU. A MIG instance shares the health state of its physical GPU. */
  readonly device: string
  readonly isPart: boolean
  readonly memoryMib: number
  readonly usedMib: number
  /** The part of `usedMib` that the driver keeps for itself; 0 if it does not tell. */
  readonly reservedMib: number
  /** True if the GPU has no dedicated memory. `memoryMib` and `usedMib` then describe system memory. */
  readonly isSystemMemory: boolean
  /** Devices with the same number are joined by NVLink. */
  readonly nvlinkGroup: number | undefined
  /** `computing` lists the compute processes and `drawing` the graphics processes. `undefined` if the driver cannot list them. */
  readonly computing: readonly DeviceProcess[] | undefined
  readonly drawing: readonly DeviceProcess[] | undefined
  /** The pids of programs that only draw, and cause no load (`idle-drawing.ts`). */
  readonly idleDrawing?: readonly number[]
  /** Everything that the driver reports about the physical device. */
  readonly facts: SampledGpu
  /** Why the device's state cannot be read, or why this account cannot access the device. */
  readonly problem: Extract<GpuWithholdReason, 'gpu_lost' | 'gpu_unreadable'> | 'gpu_no_access' | undefined
}

export function listAssignableGpus({ devices }: ReadyDriverSample): readonly Gpu[] {
  const named = devices.filter(({ uuid }) => 'value' in uuid)
  const groups = nvlinkGroups(named)
  return named
    .flatMap((device) => gpusOf(device, groups.get(device)))
    .toSorted((one, other) => (one.uuid < other.uuid ? -1 : 1))
    .slice(0, LIMITS.gpuDevicesMax)
}

/** Lists each process once, even if it has both a compute and a graphics context. */
export const listProcessesOnGpu = ({ computing = [], drawing = [] }: Gpu): readonly DeviceProcess[] => [
  ...computing,
  ...drawing.filter((one) => !computing.some(({ pid }) => pid === one.pid)),
]

/** Whether CUDA refuses every process on the GPU. */
export const isProhibited = ({ facts }: Gpu): boolean =>
  factValueOrUndefined(facts.computeMode) === 'prohibited'

/** Whether CUDA refuses a second process. With NVIDIA's MPS, which recommends that mode, its server is the one process for all. */
export const isExclusive = ({ facts, computing = [] }: Gpu): boolean =>
  (factValueOrUndefined(facts.computeMode) ?? 'default') !== 'default' && !computing.some(isMpsServer)

/** Whether a value of `gpu.lend` names the GPU, or the GPU of which it is a part. */
export const isNamedBy = ({ uuid, device, kind, facts }: Gpu, name: string): boolean =>
  /^\d+$/.test(name)
    ? kind === 'nvidia' && Number(name) === facts.index
    : [uuid, device].some((id) => id.toLowerCase().startsWith(name.toLowerCase()))

function gpusOf(device: SampledGpu, nvlinkGroup: number | undefined): readonly Gpu[] {
  const { mig, amd } = device
  const uuid = factValueOrUndefined(device.uuid) ?? ''
  const whole = { device: uuid, facts: device, kind: amd === undefined ? 'nvidia' : 'amd' } as const
  const isDivided = 'value' in mig && mig.value.isEnabled
  if (!isDivided)
    return [
      {
        ...whole,
        uuid,
        name: factValueOrUndefined(device.name) ?? 'unknown',
        isPart: false,
        nvlinkGroup,
        ...memoryOf(device.memory),
        computing: factValueOrUndefined(device.processes),
        drawing: factValueOrUndefined(device.graphics),
        problem: problemOf(device) ?? (amd && amd.files === undefined ? 'gpu_no_access' : undefined),
      },
    ]
  return mig.value.instances.flatMap((part) => {
    const partUuid = factValueOrUndefined(part.uuid)
    if (partUuid === undefined) return []
    return {
      ...whole,
      uuid: partUuid,
      name: factValueOrUndefined(part.name) ?? 'unknown',
      isPart: true,
      nvlinkGroup: undefined,
      ...memoryOf(part.memory),
      computing: factValueOrUndefined(part.processes),
      drawing: [],
      problem: problemOf(device) ?? problemOf(device, part.processes),
    }
  })
}

/** Unwraps a value reported by the GPU driver. Returns `undefined` if it is missing. */
export const factValueOrUndefined = <Value>(fact: { readonly value: Value } | object): Value | undefined =>
  'value' in fact ? fact.value : undefined

function memoryOf(
  memory: SampledGpu['memory'],
): Pick<Gpu, 'memoryMib' | 'usedMib' | 'reservedMib' | 'isSystemMemory'> {
  const {
    totalBytes = 0,
    usedBytes = 0,
    reservedBytes = 0,
    isSystems = false,
  } = factValueOrUndefined(memory) ?? {}
  return {
    memoryMib: Math.floor(totalBytes / MiB),
    usedMib: Math.ceil(usedBytes / MiB),
    reservedMib: Math.ceil(reservedBytes / MiB),
    isSystemMemory: isSystems,
  }
}

/** A lost card need not fail every query: NVIDIA's mock goes on listing its processes. */
export const isLostDevice = ({ memory, processes }: SampledGpu): boolean =>
  [memory, processes].some((fact) => 'missing' in fact && fact.missing === 'lost')

function problemOf(device: SampledGpu, processes = device.processes): Gpu['problem'] {
  if (isLostDevice(device)) return 'gpu_lost'
  // A driver that does not support listing processes is not a fault of the device.
  if ('value' in processes || processes.missing === 'unsupported') return undefined
  return processes.missing === 'lost' ? 'gpu_lost' : 'gpu_unreadable'
}

/**
 * Devices that reach each other over NVLink, directly or through others, get the same number. A device without a link
 * gets none.
 */
function nvlinkGroups(devices: readonly SampledGpu[]): ReadonlyMap<SampledGpu, number> {
  const groupAt = new Map<string, number>()
  const linked = devices.filter((device) => (factValueOrUndefined(device.nvlinks) ?? []).length > 0)
  for (const [own, device] of linked.entries()) {
    const points = [addressOf(device), ...(factValueOrUndefined(device.nvlinks) ?? [])]
    const joined = new Set(points.map((point) => groupAt.get(point)))
    for (const [point, group] of groupAt) if (joined.has(group)) groupAt.set(point, own)
    for (const point of points) groupAt.set(point, own)
  }
  const members = Map.groupBy(linked, (device) => groupAt.get(addressOf(device)))
  const groups = [...members.values()].filter((group) => group.length > 1)
  return new Map(groups.flatMap((group, number) => group.map((device) => [device, number] as const)))
}

const addressOf = ({ pci, index }: SampledGpu): string =>
  factValueOrUndefined(pci)?.address ?? `device ${index}`

export type DeviceEnv = Readonly<Record<string, string>>

/** The `CUDA_DEVICE_ORDER` with which CUDA numbers devices as NVML does. By default CUDA puts the fastest device first. */
const BY_BUS = 'PCI_BUS_ID'

/**
 * Environment variables that restrict a command to these AMD GPUs. ROCm's runtime filters first, and HIP numbers the rest from 0. Some
 * frameworks reject `ROCR_VISIBLE_DEVICES`, so it is not set for tasks without an AMD GPU.
 */
export function buildAmdDeviceEnv(own: readonly Gpu[]): DeviceEnv {
  const [first, second] = own
  if (first === undefined) return { HIP_VISIBLE_DEVICES: '' }
  const selectors = own.flatMap(({ facts }) => facts.amd?.rocm?.selector ?? [])
  return {
    ROCR_VISIBLE_DEVICES: selectors.join(),
    HIP_VISIBLE_DEVICES: [...selectors.keys()].join(),
    // Set DRI_PRIME only for a single GPU, because Mesa cannot restrict Vulkan to several.
    ...(second === undefined && { DRI_PRIME: `pci-${addressOf(first.facts).replace(/[:.]/g, '_')}!` }),
  }
}

/**
 * Builds the environment variables that restrict a command to its NVIDIA GPUs. UUIDs are the default, because they cannot select the
 * wrong device. Indices are used if a UUID lacks `GPU-` (Jetson), which CUDA would read as an index, or if `CUDA_DEVICE_ORDER` requests
 * them, as needed for vLLM up to 0.20.1.
 * @param asked the command's other environment variables.
 */
export function buildNvidiaDeviceEnv(
  uuids: readonly string[],
  gpus: readonly Gpu[],
  asked: DeviceEnv,
): DeviceEnv {
  // NVIDIA's container tools read `void` as "no device".
  if (uuids.length === 0) return { CUDA_VISIBLE_DEVICES: '', NVIDIA_VISIBLE_DEVICES: 'void' }
  const wantsIndices =
    asked['CUDA_DEVICE_ORDER'] === BY_BUS || uuids.some((uuid) => !/^(GPU|MIG)-/.test(uuid))
  // A MIG instance has no index.
  const indices = uuids.map((uuid) => gpus.find((gpu) => gpu.uuid === uuid && !gpu.isPart)?.facts.index)
  if (!wantsIndices || indices.includes(undefined))
    return { CUDA_VISIBLE_DEVICES: uuids.join(), NVIDIA_VISIBLE_DEVICES: uuids.join() }
  return {
    CUDA_VISIBLE_DEVICES: indices.join(),
    NVIDIA_VISIBLE_DEVICES: indices.join(),
    CUDA_DEVICE_ORDER: BY_BUS,
  }
}
