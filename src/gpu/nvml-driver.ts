/**
 * Queries NVML inside the probe process (`probe-main.ts`), where a call may hang. The library is opened at the first poll and stays open,
 * because opening it wakes sleeping devices and takes seconds when no other process keeps them awake. It is reopened when the kernel's
 * device list has changed, or a device was lost or failed, because an open library never discovers new devices. While a device stays
 * lost, reopening backs off, so that it does not slow down every poll of the other devices.
 *
 * At the end of an execution the node polls every few milliseconds to see which processes use the devices. So processes are read at each
 * poll, constant facts once after opening, and changing facts at intervals.
 */

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, tryOrUndefined } from '../base/index.ts'
import {
  DYNAMIC_DEVICE_FACTS,
  type FactResults,
  queryDeviceFacts,
  queryDeviceMemory,
  STATIC_DEVICE_FACTS,
} from './device-facts.ts'
import {
  buildDeviceWithoutFacts,
  type DriverSample,
  type MigInstance,
  type SampledGpu,
} from './driver-sample.ts'
import type { Fact } from './fact.ts'
import { NVML_ERROR, NVML_SUCCESS } from './nvml-codes.ts'
import { XidEventCollector } from './nvml-events.ts'
import { type NvmlFunction, type NvmlLibrary, openNvml } from './nvml-library.ts'
import { queryComputeProcesses, queryDeviceProcesses } from './nvml-processes.ts'
import {
  type DeviceHandle,
  formatNvmlError,
  queryNvmlNumber,
  queryNvmlText,
  toMissingFact,
  truncateGpuText,
} from './nvml-query.ts'
import { queryNvlinkTargets, queryPciPaths } from './nvml-topology.ts'
import { TensorActivitySampler } from './tensor-activity.ts'

export interface NvmlPaths {
  /** The path of the NVML library, or a file name for the dynamic loader to search for. */
  readonly library: string
  /** The folder of NVIDIA's kernel module in /proc. */
  readonly kernelFolder: string
}

/** How long a device's dynamic readings, such as temperature and power, are cached. */
const DYNAMIC_FACTS_KEPT_MS = 1000
/** The bounds of the backoff between attempts to recover a lost device by reopening NVML. */
const REOPEN_MS = 5000
const REOPEN_MS_MAX = 60_000

interface Known {
  readonly staticFacts: FactResults<typeof STATIC_DEVICE_FACTS> & Pick<SampledGpu, 'nvlinks' | 'paths'>
  /** The result of subscribing to critical errors (Xid): an empty list, or the reason why the device cannot report them. */
  readonly xids: SampledGpu['xids']
  dynamicFacts: FactResults<typeof DYNAMIC_DEVICE_FACTS> & Pick<SampledGpu, 'tensorActive'>
  readAt: number
}

interface Opened {
  readonly library: NvmlLibrary
  /** The kernel's device list when the library was opened. */
  readonly listing: string
  readonly events: XidEventCollector
  readonly gpm: TensorActivitySampler
  readonly known: Map<DeviceHandle, Known>
}

type Handle = Fact<{ readonly index: number; readonly handle: DeviceHandle }>

export class NvmlDriver {
  private readonly source: NvmlPaths
  private readonly now: () => number
  /** Loaded only once, because koffi never frees the functions of a library. */
  private library: NvmlLibrary | undefined
  private opened: Opened | undefined
  private reopenFrom = 0
  private reopenMs = 0

  constructor(source: NvmlPaths, now: () => number = () => performance.now()) {
    this.source = source
    this.now = now
  }

  sample(): DriverSample {
    if (this.opened?.listing !== this.listing()) this.close()
    const opened = this.opened ?? this.open()
    if ('state' in opened) return opened
    this.opened = opened
    const found = scanThrough(opened, this.now())
    const sample = this.isOfLinux() ? found : markProcessesUnsupported(opened.library, found)
    if (sample.state !== 'ready') this.close()
    else if (sample.devices.some(isFaulty)) this.openAgain()
    else this.reopenMs = 0
    return sample
  }

  private open(): Opened | DriverSample {
    const library = this.library ?? openNvml(this.source.library)
    if (typeof library === 'string')
      return { state: 'absent', reason: truncateGpuText(`${this.source.library}: ${library}`) }
    this.library = library
    const listing = this.listing()
    const code = library.call('nvmlInit')
    if (code !== NVML_SUCCESS) return unusable(library, 'nvmlInit', code)
    return {
      library,
      listing,
      events: new XidEventCollector(library),
      gpm: new TensorActivitySampler(library),
      known: new Map(),
    }
  }

  private openAgain(): void {
    if (this.now() < this.reopenFrom) return
    this.reopenMs = Math.min(Math.max(REOPEN_MS, 2 * this.reopenMs), REOPEN_MS_MAX)
    this.reopenFrom = this.now() + this.reopenMs
    this.close()
  }

  private close(): void {
    this.opened?.events.close()
    this.opened?.gpm.close()
    this.opened?.library.call('nvmlShutdown')
    this.opened = undefined
  }

  /** Whether NVIDIA's Linux kernel module is loaded. False under WSL2, which uses the Windows driver. */
  private isOfLinux(): boolean {
    return existsSync(join(this.source.kernelFolder, 'version'))
  }

  private listing(): string {
    return tryOrUndefined(() => readdirSync(join(this.source.kernelFolder, 'gpus')).join()) ?? ''
  }
}

function scanThrough(opened: Opened, now: number): DriverSample {
  const { library, events } = opened
  const count = new Uint32Array(1)
  const code = library.call('nvmlDeviceGetCount', count)
  if (code !== NVML_SUCCESS) return unusable(library, 'nvmlDeviceGetCount', code)
  const devices = Math.min(count[0] ?? 0, LIMITS.gpuDevicesMax)
  const handles = Array.from({ length: devices }, (_, index) => handleOf(library, index))
  const happened = events.take()
  return {
    state: 'ready',
    driverVersion: queryNvmlText(library, 'nvmlSystemGetDriverVersion'),
    nvmlVersion: queryNvmlText(library, 'nvmlSystemGetNVMLVersion'),
    cudaVersion: cudaVersionOf(library),
    devices: handles.map((handle, index) => {
      if ('missing' in handle) return buildDeviceWithoutFacts(index, handle)
      const device = inspect(opened, handle.value, handles, now)
      if ('missing' in device.xids) return device
      const own = happened.filter(
        (event) => event.device === handle.value.handle || isSame(event.uuid, device.uuid),
      )
      return { ...device, xids: { value: own.map(({ xid }) => xid) } }
    }),
  }
}

/** Treats the process list as unsupported if all devices return "unknown error", as under WSL2. If only some do, the error is real. */
function markProcessesUnsupported(library: NvmlLibrary, sample: DriverSample): DriverSample {
  if (sample.state !== 'ready') return sample
  const reason = formatNvmlError(library, 'nvmlDeviceGetComputeRunningProcesses', NVML_ERROR.unknown)
  const isUnknown = ({ processes }: SampledGpu): boolean =>
    'missing' in processes && processes.reason === reason
  if (!sample.devices.every(isUnknown)) return sample
  const processes = { missing: 'unsupported', reason } as const
  return { ...sample, devices: sample.devices.map((device) => ({ ...device, processes })) }
}

function handleOf(library: NvmlLibrary, index: number): Handle {
  const handle = new BigUint64Array(1)
  const code = library.call('nvmlDeviceGetHandleByIndex', index, handle)
  if (code !== NVML_SUCCESS) return toMissingFact(library, 'nvmlDeviceGetHandleByIndex', code)
  return { value: { index, handle: handle[0] ?? 0n } }
}

/** The driver reports the version as 1000 × major + 10 × minor. */
function cudaVersionOf(library: NvmlLibrary): Fact<string> {
  const version = queryNvmlNumber(library, 'nvmlSystemGetCudaDriverVersion')
  if ('missing' in version) return version
  return { value: `${Math.floor(version.value / 1000)}.${Math.floor((version.value % 1000) / 10)}` }
}

function inspect(
  opened: Opened,
  { index, handle }: { readonly index: number; readonly handle: DeviceHandle },
  all: readonly Handle[],
  now: number,
): SampledGpu {
  const { library, events } = opened
  let known = opened.known.get(handle)
  if (known === undefined) {
    const others = all.flatMap((other) =>
      'value' in other && other.value.index > index ? [other.value] : [],
    )
    const staticFacts = {
      ...queryDeviceFacts(STATIC_DEVICE_FACTS, library, handle),
      nvlinks: queryNvlinkTargets(library, handle),
      paths: queryPciPaths(library, handle, others),
    }
    known = {
      staticFacts,
      xids: events.listenTo(handle),
      dynamicFacts: readDynamicFacts(opened, handle),
      readAt: now,
    }
    opened.known.set(handle, known)
  }
  if (now - known.readAt >= DYNAMIC_FACTS_KEPT_MS) {
    known.dynamicFacts = readDynamicFacts(opened, handle)
    known.readAt = now
  }
  return {
    index,
    memory: queryDeviceMemory(library, handle),
    processes: queryComputeProcesses(library, handle),
    graphics: queryDeviceProcesses(library, 'nvmlDeviceGetGraphicsRunningProcesses', handle),
    mig: migOf(library, handle),
    xids: known.xids,
    ...known.staticFacts,
    ...known.dynamicFacts,
  }
}

const readDynamicFacts = ({ library, gpm }: Opened, handle: DeviceHandle): Known['dynamicFacts'] => ({
  ...queryDeviceFacts(DYNAMIC_DEVICE_FACTS, library, handle),
  tensorActive: gpm.tensorActive(handle),
})

function migOf(library: NvmlLibrary, device: DeviceHandle): SampledGpu['mig'] {
  const [mode, pendingMode] = [new Uint32Array(1), new Uint32Array(1)]
  const code = library.call('nvmlDeviceGetMigMode', device, mode, pendingMode)
  if (code !== NVML_SUCCESS) return toMissingFact(library, 'nvmlDeviceGetMigMode', code)
  if (mode[0] !== 1) return { value: { isEnabled: false, instances: [] } }
  const places = queryNvmlNumber(library, 'nvmlDeviceGetMaxMigDeviceCount', device)
  if ('missing' in places) return places
  const length = Math.min(places.value, LIMITS.gpuDevicesMax)
  const instances = Array.from({ length }, (_, place): readonly MigInstance[] => {
    const handle = new BigUint64Array(1)
    // Some MIG slots are empty when the device is not fully partitioned.
    if (library.call('nvmlDeviceGetMigDeviceHandleByIndex', device, place, handle) !== NVML_SUCCESS) return []
    const instance = handle[0] ?? 0n
    return [
      {
        uuid: queryNvmlText(library, 'nvmlDeviceGetUUID', instance),
        name: queryNvmlText(library, 'nvmlDeviceGetName', instance),
        number: queryNvmlNumber(library, 'nvmlDeviceGetGpuInstanceId', instance),
        memory: queryDeviceMemory(library, instance),
        processes: queryComputeProcesses(library, instance),
      },
    ]
  })
  return { value: { isEnabled: true, instances: instances.flat() } }
}

const unusable = (library: NvmlLibrary, name: NvmlFunction, code: number): DriverSample => ({
  state: code === NVML_ERROR.versionMismatch ? 'outdated' : 'unusable',
  reason: formatNvmlError(library, name, code),
})

const isSame = (one: Fact<string>, other: Fact<string>): boolean =>
  'value' in one && 'value' in other && one.value === other.value

/** Whether reading the device's UUID or process list failed for a reason other than `unsupported`. */
const isFaulty = ({ uuid, processes }: SampledGpu): boolean =>
  [uuid, processes].some((fact) => 'missing' in fact && fact.missing !== 'unsupported')
