/** Samples of a driver, as a test needs them. */
import { buildDeviceWithoutFacts } from '../../../src/gpu/driver-sample.ts'
import type { DeviceProcess, DriverSample, SampledGpu } from '../../../src/gpu/index.ts'

const MiB = 1024 ** 2

/** `GPU-0` and so on, with 24 GiB, and no process on them. */
export function played(index: number, more: Partial<SampledGpu> = {}): SampledGpu {
  return {
    ...buildDeviceWithoutFacts(index, { missing: 'unsupported', reason: 'not played' }),
    uuid: { value: `GPU-${index}` },
    name: { value: 'NVIDIA GeForce RTX 4090' },
    memory: memory(24_576, 100),
    processes: { value: [] },
    graphics: { value: [] },
    computeCapability: { value: '8.9' },
    ...more,
  }
}

export const memory = (totalMib: number, usedMib: number): SampledGpu['memory'] => ({
  value: { totalBytes: totalMib * MiB, usedBytes: usedMib * MiB },
})

export const process = (pid: number, usedMib: number, name?: string): DeviceProcess => ({
  pid,
  usedBytes: usedMib * MiB,
  ...(name === undefined ? {} : { name }),
})

export const ready = (devices: readonly SampledGpu[]): DriverSample => ({
  state: 'ready',
  driverVersion: { value: '550.54.14' },
  nvmlVersion: { value: '12.550' },
  cudaVersion: { value: '12.4' },
  devices,
})
