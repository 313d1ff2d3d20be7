/**
 * Builds the hardware part of the node record: the legacy API's fields, and one entry per GPU. It distinguishes the detected devices,
 * those available to a new task, and the owner's settings. A setting can hide a GPU but never add one. Flags that no probe can check
 * (Vulkan, WebGPU, NPU) are published as configured.
 */
import { hostname } from 'node:os'
import { LIMITS, MiB, type UnixMs } from '../../base/index.ts'
import type { DriverSample, SystemGpu } from '../../gpu/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import { availableMemoryBytes, usableCores, usableMemoryBytes } from '../../os/index.ts'
import type { NodeConfig } from '../config/index.ts'
import { GPU_STEP_MIB, type OfferedGpu } from './offered-gpus.ts'
import { toNodeRecordGpu } from './recorded-gpu.ts'

type Capabilities = NodeRecord['capabilities']

/** The rounding step for advertised free system memory. Smaller changes do not affect placement, and every record change is sent to the whole mesh. */
const MEMORY_STEP_MIB = 1024

/** Use a finer step on small machines and containers, whose free memory would otherwise always round down to 0. */
const memoryStepMib = (): number =>
  usableMemoryBytes() / MiB > 4 * MEMORY_STEP_MIB ? MEMORY_STEP_MIB : GPU_STEP_MIB

export interface MachineGpuFacts {
  readonly gpus: readonly OfferedGpu[]
  /** The latest probe results: `sample` from the NVIDIA driver, and `amdSample` from the AMD driver. */
  readonly sample: DriverSample | undefined
  readonly amdSample?: DriverSample | undefined
  /** Devices that tasks cannot use. */
  readonly others: readonly SystemGpu[]
}

export class MachineRecordBuilder {
  private readonly config: NodeConfig
  private readonly claims: Capabilities
  private readonly advertised = new Map<string, number>()

  constructor(config: NodeConfig) {
    this.config = config
    this.claims = claimsOf(config)
  }

  fields(
    { gpus: found, sample, others }: MachineGpuFacts,
    now: UnixMs,
  ): Omit<Partial<NodeRecord>, 'capabilities'> & { readonly capabilities: Capabilities } {
    const { config } = this
    const offered = config.advertiseGpu === false ? [] : found
    // List AMD GPUs separately, because legacy clients assume that every usable GPU supports CUDA.
    const gpus = offered.filter(({ kind }) => kind !== 'amd')
    const amd = offered.filter(({ kind }) => kind === 'amd')
    const memory_free_bytes = this.coarse('memory', availableMemoryBytes() / MiB, memoryStepMib()) * MiB
    const path_names = Object.keys(config.paths)
    const machine = {
      host_triple: hostTriple(),
      memory_free_bytes,
      ...(path_names.length > 0 && { path_names }),
    }
    const capabilities = { ...this.claims, ...capabilitiesOf(gpus, others) }
    const isAskedFor = config.advertiseGpu === true || sample?.state === 'outdated'
    if (offered.length === 0 && others.length === 0 && !isAskedFor) return { ...machine, capabilities }
    return {
      ...machine,
      capabilities,
      ...countsOf(gpus, amd.length + others.length),
      ...(amd.length > 0 && { amd_gpus: amd.map(toNodeRecordGpu), amd_gpu_free_mib: amd.map(this.freeMib) }),
      ...driverFields(sample, now),
      ...(gpus.length === 0 ? {} : { gpus: gpus.map(toNodeRecordGpu), gpu_free_mib: gpus.map(this.freeMib) }),
    }
  }

  private readonly freeMib = ({ uuid, freeMib, isSystemMemory }: OfferedGpu): number =>
    this.coarse(uuid, freeMib, isSystemMemory ? MEMORY_STEP_MIB : GPU_STEP_MIB)

  /** Rounds down to a multiple of `step`, with hysteresis, so that a value near a boundary does not keep changing the record. */
  private coarse(name: string, mib: number, step: number): number {
    const before = this.advertised.get(name)
    const isNear = before !== undefined && mib >= before - step / 4 && mib < before + 1.25 * step
    const now = isNear ? before : Math.floor(mib / step) * step
    this.advertised.set(name, now)
    return now
  }
}

function claimsOf(config: NodeConfig): Capabilities {
  return {
    cpu_cores: usableCores(),
    arch: ARCH[process.arch] ?? process.arch,
    hostname: hostname().slice(0, LIMITS.labelCharsMax),
    ...(config.labels.length === 0 ? {} : { labels: config.labels }),
    ...(config.deviceClass === undefined ? {} : { device_class: config.deviceClass }),
    ...(config.advertiseVulkan ? { gpu_vulkan: true } : {}),
    ...(config.advertiseWebgpu ? { gpu_webgpu: true } : {}),
    ...(config.advertiseNpu ? { npu: true } : {}),
  }
}

function capabilitiesOf(gpus: readonly OfferedGpu[], others: readonly SystemGpu[]): Capabilities {
  const metal = others.some(({ layer }) => layer === 'metal') ? { gpu_metal: true } : {}
  const usable = gpus.filter(isAllocatable)
  if (usable.length === 0) return metal
  return { ...metal, gpu_cuda: true, min_vram_mb: Math.max(...usable.map(({ memoryMib }) => memoryMib)) }
}

/** `isHealthy`: the device has no fault. `isAllocatable`: it can be assigned to a new task. */
const isHealthy = ({ state }: OfferedGpu): boolean => state !== 'quarantined' && state !== 'withheld'
const isAllocatable = ({ state }: OfferedGpu): boolean => state === 'free' || state === 'probation'

function countsOf(gpus: readonly OfferedGpu[], others: number): Partial<NodeRecord> {
  return {
    gpu_total_count: gpus.length + others,
    gpu_healthy_count: gpus.filter(isHealthy).length,
    gpu_allocatable_count: gpus.filter(isAllocatable).length,
    gpu_inventory_source: 'probed',
    gpu_truth_layer: gpus.length === 0 ? 'layer_a_verified' : 'layer_b_allocatable',
  }
}

function driverFields(sample: DriverSample | undefined, now: UnixMs): Partial<NodeRecord> {
  if (sample?.state !== 'ready')
    return {
      gpu_readiness_ok: false,
      gpu_readiness_reason: sample === undefined ? 'not asked yet' : describeDriverProblem(sample),
      gpu_readiness_checked_unix_ms: now,
      ...(sample === undefined || sample.state === 'absent'
        ? {}
        : { probe_failures: [`nvml: ${sample.state}`] }),
    }
  const { driverVersion, cudaVersion } = sample
  return {
    ...('value' in driverVersion ? { nvidia_driver_version: driverVersion.value } : {}),
    ...('value' in cudaVersion ? { cuda_driver_version: cudaVersion.value } : {}),
    gpu_readiness_ok: true,
    gpu_readiness_checked_unix_ms: now,
  }
}

/** Human-readable: the driver's error message, or advice on what to do. */
export const describeDriverProblem = (sample: Exclude<DriverSample, { state: 'ready' }>): string =>
  sample.state === 'outdated' ? 'restart this machine: its GPU driver was updated' : sample.reason

const ARCH: Readonly<Record<string, string>> = { x64: 'x86_64', arm64: 'aarch64' }

/** This machine's target triple if the legacy server recognises it, otherwise `unknown-unknown-unknown`. */
function hostTriple(): string {
  const known = ['x86_64-unknown-linux-gnu', 'aarch64-unknown-linux-gnu', 'aarch64-apple-darwin']
  const system = { linux: 'unknown-linux-gnu', darwin: 'apple-darwin' }[process.platform as string] ?? ''
  const triple = `${ARCH[process.arch] ?? ''}-${system}`
  return known.includes(triple) ? triple : 'unknown-unknown-unknown'
}
