/** What a node tells the others about its machine. */
import { describe, expect, it } from 'vitest'
import { configFor } from '../../../simulations/scenarios/parts.ts'
import { encode, LIMITS, unixMs, validateDecoded } from '../../../src/base/index.ts'
import type { DriverSample, SystemGpu } from '../../../src/gpu/index.ts'
import { type NodeRecord, nodeRecordSchema } from '../../../src/membership/node-record.ts'
import type { NodeConfig } from '../../../src/node/config/index.ts'
import { MachineRecordBuilder } from '../../../src/node/devices/machine-record.ts'
import type { OfferedGpu } from '../../../src/node/devices/offered-gpus.ts'
import { played, ready } from './fake-sample.ts'

const NOW = unixMs(1000)

const gpu = (index: number, more: Partial<OfferedGpu> = {}): OfferedGpu => ({
  uuid: `GPU-${index}`,
  name: 'NVIDIA GeForce RTX 4090',
  memoryMib: 24_576,
  freeMib: 24_000,
  usedMib: 576,
  state: 'free',
  reason: undefined,
  heldBy: undefined,
  nvlinkGroup: undefined,
  isSystemMemory: false,
  facts: played(index),
  users: [],
  evidence: [],
  ...more,
})

function told(
  gpus: readonly OfferedGpu[],
  config: Partial<NodeConfig> = {},
  more: { sample?: DriverSample; others?: readonly SystemGpu[] } = {},
): Partial<NodeRecord> {
  const facts = { gpus, sample: ready([]), others: [], ...more }
  return new MachineRecordBuilder({ ...configFor('lan'), ...config }).fields(facts, NOW)
}

const ABSENT: DriverSample = { state: 'absent', reason: 'no driver is loaded' }

describe('the record of a machine', () => {
  it('with GPUs counts those that there are, that are sound, and that a new task can have', () => {
    const taken = { state: 'leased', reason: 'gpu_leased', heldBy: '81', freeMib: 0 } as const
    const sick = { state: 'quarantined', reason: 'gpu_critical_error' } as const
    expect(told([gpu(0), gpu(1, taken), gpu(2, sick)])).toMatchObject({
      gpu_total_count: 3,
      gpu_healthy_count: 2,
      gpu_allocatable_count: 1,
      gpu_inventory_source: 'probed',
      gpu_truth_layer: 'layer_b_allocatable',
      gpu_readiness_ok: true,
      gpu_readiness_checked_unix_ms: 1000,
      nvidia_driver_version: '550.54.14',
      cuda_driver_version: '12.4',
      capabilities: { gpu_cuda: true, min_vram_mb: 24_576 },
      gpus: [
        { uuid: 'GPU-0', state: 'free', memory_mib: 24_576, compute: '8.9' },
        { uuid: 'GPU-1', state: 'leased', held_by: '81' },
        { uuid: 'GPU-2', state: 'quarantined', reason: 'gpu_critical_error' },
      ],
      gpu_free_mib: [23_808, 0, 23_808],
    })
  })

  it('without GPUs has none, whatever its owner says', () => {
    const claims = { advertiseGpu: true, advertiseVulkan: true, deviceClass: 'workstation' }
    const record = told([], claims, { sample: ABSENT })
    expect(record).toMatchObject({
      gpu_total_count: 0,
      gpu_allocatable_count: 0,
      gpu_readiness_ok: false,
      gpu_readiness_reason: 'no driver is loaded',
      capabilities: { device_class: 'workstation', gpu_vulkan: true },
    })
    expect(record).not.toHaveProperty('gpus')
    expect(record.capabilities).not.toHaveProperty('gpu_cuda')
  })

  it('says nothing of GPUs where there is none and nobody claims one', () => {
    const names = Object.keys(told([], {}, { sample: ABSENT }))
    expect(names.toSorted()).toEqual(['capabilities', 'host_triple', 'memory_free_bytes'])
  })

  it('whose owner keeps the GPUs for himself tells nobody of them', () => {
    const record = told([gpu(0)], { advertiseGpu: false })
    expect(record).not.toHaveProperty('gpus')
    expect(record.capabilities).not.toHaveProperty('gpu_cuda')
  })

  it('with a GPU of another maker counts it, and no task can have it', () => {
    const amd: SystemGpu = {
      layer: 'drm',
      id: '0000:03:00.0',
      name: 'AMD',
      memoryMib: 16_384,
    }
    const record = told([], {}, { sample: ABSENT, others: [amd] })
    expect(record).toMatchObject({
      gpu_total_count: 1,
      gpu_allocatable_count: 0,
      gpu_truth_layer: 'layer_a_verified',
    })
  })

  it('whose driver hangs names the probe that failed', () => {
    const sample: DriverSample = { state: 'silent', reason: 'no answer within 10000 ms' }
    const silent = { state: 'withheld', reason: 'gpu_driver_silent' } as const
    expect(told([gpu(0, silent)], {}, { sample })).toMatchObject({
      gpu_readiness_ok: false,
      gpu_readiness_reason: 'no answer within 10000 ms',
      probe_failures: ['nvml: silent'],
      gpu_healthy_count: 0,
    })
  })

  it('does not follow every MiB: memory that wavers is told once', () => {
    const record = new MachineRecordBuilder(configFor('lan'))
    const free = (freeMib: number): number | undefined => {
      const facts = { gpus: [gpu(0, { freeMib })], sample: ready([]), others: [] }
      const fields: Partial<NodeRecord> = record.fields(facts, NOW)
      return fields.gpu_free_mib?.[0]
    }
    expect([5130, 5110, 5200, 5400, 5119].map(free)).toEqual([5120, 5120, 5120, 5120, 5120])
    expect([5500, 5320, 4000].map(free)).toEqual([5376, 5376, 3840])
  })

  it.each([
    [8, LIMITS.functionsMax],
    [LIMITS.gpuDevicesMax, 0],
  ])(
    'with %i GPUs, %i functions and all texts as long as they may be fits its limit',
    (devices, functions) => {
      const long = 'x'.repeat(200)
      const gpus = Array.from({ length: devices }, (_, index) =>
        gpu(index, {
          uuid: `GPU-11111111-2222-3333-4444-${String(index).padStart(12, '0')}`,
          name: long,
          state: 'foreign',
          reason: 'gpu_foreign_use',
          heldBy: long,
          speed: 320,
          nvlinkGroup: 1,
        }),
      )
      const record = validateDecoded(
        nodeRecordSchema,
        {
          id: 'workstation',
          version: '0.1.0',
          last_seen_unix_ms: Date.now(),
          scope_id: 'x'.repeat(16),
          peer_id: 'x'.repeat(52),
          remote_execute: true,
          running_tasks: 3,
          voter_policy: 'auto',
          addresses: Array.from({ length: 8 }, () => '/ip4/192.168.100.100/tcp/9846'),
          facade_urls: ['http://192.168.100.100:9847'],
          functions: Array.from({ length: functions }, () => 'x'.repeat(LIMITS.functionNameCharsMax)),
          ...told(gpus, { deviceClass: 'x'.repeat(LIMITS.labelCharsMax) }),
        },
        'record',
      )
      expect(encode(record).length).toBeLessThan(LIMITS.nodeRecordBytesMax)
    },
  )
})
