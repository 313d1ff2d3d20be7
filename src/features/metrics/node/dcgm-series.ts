/**
 * Exports the latest GPU readings with the metric names, labels and units (MiB, millijoules) of NVIDIA's `dcgm-exporter`, so that
 * existing Grafana dashboards work.
 */

import { MiB } from '../../../base/index.ts'
import type { DriverSample, SampledGpu } from '../../../gpu/index.ts'
import type { MetricFamily, MetricLabels, MetricSample } from '../../../node/index.ts'

type ReadyPoll = Extract<DriverSample, { state: 'ready' }>
type Memory = Extract<SampledGpu['memory'], { value: unknown }>['value']
type BytesOf = (memory: Memory) => number | undefined

interface Machine {
  readonly hostname: string
  /** Old versions of the exporter, and most dashboards, call the label `Hostname`. */
  readonly hostLabel: 'Hostname' | 'hostname'
  /** Returns a GPU's last critical error code (Xid) since the node started, or 0 if there was none. */
  readonly lastXidOf: (uuid: string) => number
}

interface Series extends Pick<MetricFamily, 'type' | 'help'> {
  readonly of: (device: SampledGpu) => number | undefined
}

const known = <Value>(fact: { readonly value: Value } | object): Value | undefined =>
  'value' in fact ? fact.value : undefined

const gauge = (help: string, of: Series['of']): Series => ({ type: 'gauge', help, of })
const counter = (help: string, of: Series['of']): Series => ({ type: 'counter', help, of })

/** Metrics of a whole device. Each key gets the prefix `DCGM_FI_`. */
const SERIES: Readonly<Record<string, Series>> = {
  DEV_GPU_TEMP: gauge('Temperature of the GPU in °C.', ({ temperatureC }) => known(temperatureC)),
  DEV_MEMORY_TEMP: gauge('Temperature of the memory in °C.', (device) => known(device.memoryTemperatureC)),
  DEV_POWER_USAGE: gauge('Power draw in W.', ({ powerMw }) => inThousands(known(powerMw))),
  DEV_TOTAL_ENERGY_CONSUMPTION: counter('Energy used since the driver was loaded, in mJ.', ({ energyMj }) =>
    known(energyMj),
  ),
  DEV_SM_CLOCK: gauge('Clock of the multiprocessors in MHz.', ({ clockMhz }) => known(clockMhz)),
  DEV_MEM_CLOCK: gauge('Clock of the memory in MHz.', ({ memoryClockMhz }) => known(memoryClockMhz)),
  DEV_GPU_UTIL: gauge(
    'Time in which the GPU worked, in %.',
    ({ utilization }) => known(utilization)?.gpuPercent,
  ),
  DEV_MEM_COPY_UTIL: gauge(
    'Time in which the memory was read or written, in %.',
    ({ utilization }) => known(utilization)?.memoryPercent,
  ),
  DEV_ENC_UTIL: gauge('Use of the video encoder in %.', ({ encoderPercent }) => known(encoderPercent)),
  DEV_DEC_UTIL: gauge('Use of the video decoder in %.', ({ decoderPercent }) => known(decoderPercent)),
  PROF_PIPE_TENSOR_ACTIVE: gauge('Time in which the tensor cores worked, from 0 to 1.', ({ tensorActive }) =>
    known(tensorActive),
  ),
  DEV_PCIE_REPLAY_COUNTER: counter('Packets that were sent again over PCIe.', ({ pcieReplays }) =>
    known(pcieReplays),
  ),
  DEV_UNCORRECTABLE_REMAPPED_ROWS: counter(
    'Rows of memory that were replaced after uncorrectable errors.',
    ({ remappedRows }) => known(remappedRows)?.uncorrected,
  ),
  DEV_CORRECTABLE_REMAPPED_ROWS: counter(
    'Rows of memory that were replaced after correctable errors.',
    ({ remappedRows }) => known(remappedRows)?.corrected,
  ),
  DEV_ROW_REMAP_FAILURE: gauge('1 if a row of memory could not be replaced.', ({ remappedRows }) => {
    const rows = known(remappedRows)
    return rows === undefined ? undefined : Number(rows.hasFailed)
  }),
}

/** Memory of a whole device, or of each MIG instance. The three series add up to the total. */
const MEMORY: Readonly<Record<string, { readonly help: string; readonly of: BytesOf }>> = {
  FB_USED: {
    help: 'Memory in use, in MiB.',
    of: ({ usedBytes, reservedBytes = 0 }) => usedBytes - reservedBytes,
  },
  FB_FREE: { help: 'Free memory in MiB.', of: ({ totalBytes, usedBytes }) => totalBytes - usedBytes },
  FB_RESERVED: {
    help: 'Memory that the driver reserves for itself, in MiB.',
    of: ({ reservedBytes }) => reservedBytes,
  },
}

export function buildDcgmMetrics(sample: ReadyPoll, machine: Machine): readonly MetricFamily[] {
  const devices = sample.devices
    .filter(({ uuid }) => 'value' in uuid)
    .map((device) => ({ device, labels: labelsOf(device, sample, machine) }))
  const whole = Object.entries(SERIES).map(([name, { type, help, of }]) => ({
    name: `DCGM_FI_${name}`,
    type,
    help,
    samples: devices.map(({ device, labels }) => ({ labels, value: of(device) })),
  }))
  const memory = Object.entries(MEMORY).map(([name, { help, of }]) => ({
    ...({ name: `DCGM_FI_DEV_${name}`, type: 'gauge', help } as const),
    samples: devices.flatMap(({ device, labels }) => memorySamples(device, labels, of)),
  }))
  const xids = devices.map(({ device, labels }) => ({
    labels,
    value: 'value' in device.xids ? machine.lastXidOf(known(device.uuid) ?? '') : undefined,
  }))
  const help = 'Number of the last critical error (Xid); 0: none.'
  return [...whole, ...memory, { name: 'DCGM_FI_DEV_XID_ERRORS', type: 'gauge', help, samples: xids }]
}

function labelsOf(
  device: SampledGpu,
  { driverVersion }: ReadyPoll,
  { hostname, hostLabel }: Machine,
): MetricLabels {
  return {
    gpu: String(device.index),
    UUID: known(device.uuid),
    pci_bus_id: known(device.pci)?.address,
    device: `nvidia${device.index}`,
    modelName: known(device.name),
    [hostLabel]: hostname,
    DCGM_FI_DRIVER_VERSION: known(driverVersion),
  }
}

function memorySamples(
  { mig, memory }: SampledGpu,
  labels: MetricLabels,
  bytesOf: BytesOf,
): readonly MetricSample[] {
  const parts = known(mig)
  if (parts === undefined || !parts.isEnabled) return [{ labels, value: mib(memory, bytesOf) }]
  return parts.instances.map((part) => {
    // The name of a MIG instance ends in its profile, such as `MIG 1g.5gb`.
    const profile = known(part.name)?.split('MIG ').at(-1)
    const id = known(part.number)
    const own = { GPU_I_PROFILE: profile, GPU_I_ID: id === undefined ? known(part.uuid) : String(id) }
    return { labels: { ...labels, ...own }, value: mib(part.memory, bytesOf) }
  })
}

/** A GPU memory value in MiB. Returns `undefined` for a GPU that shares system memory, which node_exporter already reports. */
function mib(memory: SampledGpu['memory'], bytesOf: BytesOf): number | undefined {
  const value = known(memory)
  const bytes = value === undefined || value.isSystems === true ? undefined : bytesOf(value)
  return bytes === undefined ? undefined : Math.round(bytes / MiB)
}

const inThousands = (value: number | undefined): number | undefined =>
  value === undefined ? undefined : value / 1000
