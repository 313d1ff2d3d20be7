import { describe, expect, it } from 'vitest'
import { buildDcgmMetrics } from '../../../src/features/metrics/node/dcgm-series.ts'
import { formatPrometheusText } from '../../../src/features/metrics/node/text-format.ts'
import type { DriverSample } from '../../../src/gpu/index.ts'
import { memory, played, ready } from '../../node/devices/fake-sample.ts'
import { parseStrictly } from './strict-parser.ts'

type Ready = Extract<DriverSample, { state: 'ready' }>

const MiB = 1024 ** 2
const machine = { hostname: 'desk.home', hostLabel: 'Hostname', lastXidOf: () => 79 } as const

const scrape = (sample: DriverSample, more: object = {}) =>
  parseStrictly(formatPrometheusText(buildDcgmMetrics(sample as Ready, { ...machine, ...more })))

const busy = played(0, {
  pci: { value: { address: '00000000:01:00.0', id: '10de:2684' } },
  memory: { value: { totalBytes: 24_576 * MiB, usedBytes: 21_000 * MiB, reservedBytes: 400 * MiB } },
  utilization: { value: { gpuPercent: 98, memoryPercent: 61 } },
  temperatureC: { value: 71 },
  powerMw: { value: 431_250 },
  energyMj: { value: 12_345_678_901 },
  clockMhz: { value: 2610 },
  tensorActive: { value: 0.25 },
  xids: { value: [] },
})

describe('the series of NVIDIA’s exporter', () => {
  it('have its names, units and types', () => {
    const { value, families } = scrape(ready([busy]))
    const stats = {
      DCGM_FI_DEV_GPU_TEMP: 71,
      DCGM_FI_DEV_POWER_USAGE: 431.25,
      DCGM_FI_DEV_SM_CLOCK: 2610,
      DCGM_FI_DEV_GPU_UTIL: 98,
      DCGM_FI_DEV_MEM_COPY_UTIL: 61,
      DCGM_FI_DEV_FB_USED: 20_600,
      DCGM_FI_DEV_FB_FREE: 3576,
      DCGM_FI_DEV_FB_RESERVED: 400,
      DCGM_FI_PROF_PIPE_TENSOR_ACTIVE: 0.25,
      DCGM_FI_DEV_TOTAL_ENERGY_CONSUMPTION: 12_345_678_901,
      DCGM_FI_DEV_XID_ERRORS: 79,
    }
    expect(Object.fromEntries(Object.keys(stats).map((name) => [name, value(name)]))).toEqual(stats)
    expect(families.get('DCGM_FI_DEV_TOTAL_ENERGY_CONSUMPTION')?.type).toBe('counter')
    expect(families.get('DCGM_FI_DEV_XID_ERRORS')?.type).toBe('gauge')
  })

  it('have its labels', () => {
    const labels = {
      gpu: '0',
      UUID: 'GPU-0',
      pci_bus_id: '00000000:01:00.0',
      device: 'nvidia0',
      modelName: 'NVIDIA GeForce RTX 4090',
      Hostname: 'desk.home',
      DCGM_FI_DRIVER_VERSION: '550.54.14',
    }
    for (const series of scrape(ready([busy])).series) expect(series.labels).toEqual(labels)
    const { Hostname: hostname, ...others } = labels
    for (const series of scrape(ready([busy]), { hostLabel: 'hostname' }).series)
      expect(series.labels).toEqual({ ...others, hostname })
  })

  it('leave out what a device cannot tell, and a device without a name', () => {
    const lost = played(1, { uuid: { missing: 'lost', reason: 'gone' } })
    const { series } = scrape(ready([played(0), lost]))
    expect(series.map(({ name }) => name)).toEqual(['DCGM_FI_DEV_FB_USED', 'DCGM_FI_DEV_FB_FREE'])
  })

  it('have the memory of each part of a divided device, and everything else once', () => {
    const part = (number: number) => ({
      uuid: { value: `MIG-${number}` },
      name: { value: 'NVIDIA A100-SXM4-40GB MIG 1g.5gb' },
      number: { value: number },
      memory: memory(4864, 1000 * number),
      processes: { value: [] },
    })
    const mig = { value: { isEnabled: true, instances: [part(1), part(2)] } }
    const { series, value } = scrape(ready([{ ...busy, mig }]))
    expect(value('DCGM_FI_DEV_GPU_UTIL')).toBe(98)
    expect(value('DCGM_FI_DEV_FB_USED', { GPU_I_ID: '2' })).toBe(2000)
    const parts = series.filter(({ name }) => name === 'DCGM_FI_DEV_FB_USED')
    expect(parts.map(({ labels }) => [labels['GPU_I_PROFILE'], labels['GPU_I_ID']])).toEqual([
      ['1g.5gb', '1'],
      ['1g.5gb', '2'],
    ])
  })
})
