/** How the devices of a machine are connected: by NVLink and over PCI. */

import { decodePciAddress, PCI_INFO_BYTES } from './device-facts.ts'
import type { PCI_TOPOLOGY_LEVELS, SampledGpu } from './driver-sample.ts'
import type { Fact } from './fact.ts'
import { NVML_ERROR, NVML_SUCCESS } from './nvml-codes.ts'
import type { NvmlLibrary } from './nvml-library.ts'
import {
  type DeviceHandle,
  queryNvml,
  queryNvmlNumber,
  toMissingFact,
  truncateGpuText,
} from './nvml-query.ts'

/** `NVML_NVLINK_MAX_LINKS` of the newest header. Most devices have fewer links. */
const LINKS_MAX = 36
/** `NVML_NVLINK_DEVICE_TYPE_SWITCH` */
const IS_SWITCH = 2

/** `nvmlGpuTopologyLevel_t` */
const PATHS: ReadonlyMap<number, (typeof PCI_TOPOLOGY_LEVELS)[number]> = new Map([
  [0, 'board'],
  [10, 'switch'],
  [20, 'switches'],
  [30, 'host_bridge'],
  [40, 'numa_node'],
  [50, 'system'],
])

/** Returns the targets of all active NVLinks. */
export function queryNvlinkTargets(library: NvmlLibrary, device: DeviceHandle): SampledGpu['nvlinks'] {
  const ends = new Set<string>()
  for (let link = 0; link < LINKS_MAX; link++) {
    const isUp = new Uint32Array(1)
    const code = library.call('nvmlDeviceGetNvLinkState', device, link, isUp)
    // A device without NVLink returns an error for link 0. Past the last link, the driver returns `invalidArgument`.
    if (code !== NVML_SUCCESS && link === 0) return toMissingFact(library, 'nvmlDeviceGetNvLinkState', code)
    if (code === NVML_ERROR.invalidArgument) break
    if (code !== NVML_SUCCESS || isUp[0] !== 1) continue
    const end = endOf(library, device, link)
    if ('value' in end) ends.add(end.value)
  }
  return { value: [...ends] }
}

/** The remote end of an NVLink: a PCI address, or `switch`. A switch's address may be hidden, and is not needed: it connects all its devices. */
function endOf(library: NvmlLibrary, device: DeviceHandle, link: number): Fact<string> {
  const kind = queryNvmlNumber(library, 'nvmlDeviceGetNvLinkRemoteDeviceType', device, link)
  if ('value' in kind && kind.value === IS_SWITCH) return { value: 'switch' }
  const info = new Uint8Array(PCI_INFO_BYTES)
  return queryNvml(library, 'nvmlDeviceGetNvLinkRemotePciInfo', [device, link, info], () =>
    truncateGpuText(decodePciAddress(info)),
  )
}

export function queryPciPaths(
  library: NvmlLibrary,
  device: DeviceHandle,
  others: readonly { readonly index: number; readonly handle: DeviceHandle }[],
): SampledGpu['paths'] {
  const paths: { to: number; path: (typeof PCI_TOPOLOGY_LEVELS)[number] }[] = []
  for (const { index, handle } of others) {
    const level = queryNvmlNumber(library, 'nvmlDeviceGetTopologyCommonAncestor', device, handle)
    if ('missing' in level) return level
    const path = PATHS.get(level.value)
    if (path !== undefined) paths.push({ to: index, path })
  }
  return { value: paths }
}
