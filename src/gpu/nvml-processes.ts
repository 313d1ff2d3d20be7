/** Lists the processes on an NVIDIA GPU. Drivers use three different entry layouts, and `nvml.h` does not document all of them. */
import { assert, LIMITS } from '../base/index.ts'
import { type DeviceProcess, isMpsServer, type SampledGpu } from './driver-sample.ts'
import type { NvmlLibrary } from './nvml-library.ts'
import { type DeviceHandle, queryNvml, queryNvmlText, truncateGpuText } from './nvml-query.ts'

/** The entry size by API version. An entry is `{unsigned pid; unsigned long long usedGpuMemory}`; `_v2` adds `unsigned gpuInstanceId, computeInstanceId`. */
const ENTRY_BYTES: Readonly<Record<string, number>> = { '': 16, _v2: 24, _v3: 24 }
/**
 * Some drivers of the 535 series write a fifth field (protected memory), although entries have four according to the
 * header.
 */
const LONGER_ENTRY_BYTES = 32
/** The fill byte that reveals which parts of the buffer the driver wrote. No real entry looks like it: PIDs are far smaller, and unknown memory is 0xff. */
const UNTOUCHED = 0xa5
/** `NVML_VALUE_NOT_AVAILABLE` */
const NOT_AVAILABLE = 0xffff_ffff_ffff_ffffn

/** Includes the clients of an MPS server. If the driver does not list them, the server stands for them. */
export function queryComputeProcesses(library: NvmlLibrary, device: DeviceHandle): SampledGpu['processes'] {
  const listed = queryDeviceProcesses(library, 'nvmlDeviceGetComputeRunningProcesses', device)
  if ('missing' in listed || !listed.value.some(isMpsServer)) return listed
  const clients = queryDeviceProcesses(library, 'nvmlDeviceGetMPSComputeRunningProcesses', device)
  if ('missing' in clients) return listed
  const own = listed.value.map((one) => (isMpsServer(one) ? { ...one, isProxy: true as const } : one))
  const byPid = new Map([...clients.value, ...own].map((one) => [one.pid, one]))
  return { value: [...byPid.values()].slice(0, LIMITS.gpuProcessesMax) }
}

export function queryDeviceProcesses(
  library: NvmlLibrary,
  name: `nvmlDeviceGet${'Compute' | 'Graphics' | 'MPSCompute'}RunningProcesses`,
  device: DeviceHandle,
): SampledGpu['processes'] {
  // Large enough for every version, and filled with a pattern that shows which bytes were written.
  const buffer = new Uint8Array(LIMITS.gpuProcessesMax * LONGER_ENTRY_BYTES).fill(UNTOUCHED)
  const count = new Uint32Array([LIMITS.gpuProcessesMax])
  return queryNvml(library, name, [device, count, buffer], () => {
    const there = count[0] ?? 0
    assert(there <= LIMITS.gpuProcessesMax, 'the driver tells no more than there is room for')
    const entryBytes = ENTRY_BYTES[library.generationOf(name) ?? ''] ?? 0
    return readProcesses(buffer, there, entryBytes).map((process) => ({
      ...process,
      ...nameOf(library, process.pid),
    }))
  })
}

/**
 * Returns the name of a program. The library may report the whole command line, which can contain private data, so only
 * the name is kept.
 */
function nameOf(library: NvmlLibrary, pid: number): Pick<DeviceProcess, 'name'> {
  const line = queryNvmlText(library, 'nvmlSystemGetProcessName', pid)
  const [name] = 'value' in line ? (line.value.split(' ')[0] ?? '').split('/').slice(-1) : []
  return name === undefined || name === '' ? {} : { name: truncateGpuText(name) }
}

/**
 * Reads `count` entries. The entry size is detected from the buffer, because no document lists the driver versions that write longer
 * entries. With a wrong size, every second pid would be read from a memory field.
 */
function readProcesses(buffer: Uint8Array, count: number, entryBytes: number): readonly DeviceProcess[] {
  const length = lengthOfEntries(buffer, count, entryBytes)
  const view = new DataView(buffer.buffer, buffer.byteOffset, buffer.byteLength)
  return Array.from({ length: count }, (_, index) => {
    const used = view.getBigUint64(index * length + 8, true)
    const pid = view.getUint32(index * length, true)
    return used === NOT_AVAILABLE ? { pid } : { pid, usedBytes: Number(used) }
  })
}

function lengthOfEntries(buffer: Uint8Array, count: number, entryBytes: number): number {
  const end = count * LONGER_ENTRY_BYTES
  const isWritten = (from: number, to: number): boolean =>
    buffer.subarray(from, to).some((byte) => byte !== UNTOUCHED)
  // Data past the expected end means longer entries, unless it extends past even those: then the driver used the buffer as scratch space.
  const isLonger = isWritten(count * entryBytes, end) && !isWritten(end, end + LONGER_ENTRY_BYTES)
  return isLonger ? LONGER_ENTRY_BYTES : entryBytes
}
