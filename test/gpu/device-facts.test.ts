/**
 * All facts about a device, read through FFI: a poll shows what the scenario contains, and gives a reason for each
 * missing fact.
 */
import { describe, expect, it } from 'vitest'
import type { DriverSample, SampledGpu } from '../../src/gpu/index.ts'
import { NvmlDriver } from '../../src/gpu/nvml-driver.ts'
import { compiler, DEVICES, FakeDriver } from './fake-nvml/fake-driver.ts'

type Ready = Extract<DriverSample, { state: 'ready' }>

/** A driver that stays open, with a clock that the test moves, because changing facts are read once a second. */
class Driver {
  now = 0
  private readonly driver: NvmlDriver

  constructor({ library }: FakeDriver) {
    this.driver = new NvmlDriver({ library, kernelFolder: '/nowhere' }, () => this.now)
  }

  sample(afterMs = 1000): Ready {
    this.now += afterMs
    const sample = this.driver.sample()
    expect(sample).toMatchObject({ state: 'ready' })
    return sample as Ready
  }

  devices(): readonly Partial<SampledGpu>[] {
    return this.sample().devices
  }
}

const part = (index: number, uuid: string): string => `mig ${index} ${uuid} 1000 10 MIG 1g.5gb`

describe.skipIf(compiler === undefined)('a device of the driver', () => {
  it('has the clients of an MPS server, which stands for them only if the driver lists none', () => {
    const fake = FakeDriver.build()
    const driver = new Driver(fake)
    const lines = [
      'process 0 7 30',
      'name 7 nvidia-cuda-mps-server',
      'mps 0 8 500',
      'mps 0 9 600',
      'process 0 9 600',
    ]
    const server = { pid: 7, usedBytes: 30, name: 'nvidia-cuda-mps-server' }
    fake.set(lines)
    expect(driver.devices()[0]?.processes).toEqual({
      value: [
        { pid: 8, usedBytes: 500 },
        { pid: 9, usedBytes: 600 },
        { ...server, isProxy: true },
      ],
    })
    fake.set([...lines, 'fail nvmlDeviceGetMPSComputeRunningProcesses 3'])
    expect(driver.devices()[0]?.processes).toEqual({ value: [server, { pid: 9, usedBytes: 600 }] })
  })

  it('has the CUDA version of its driver, and a compute capability of its own', () => {
    const fake = FakeDriver.build()
    const driver = new Driver(fake)
    for (const [version, value] of [
      ['535.183.01', '12.2'],
      ['570.26', '12.8'],
      ['580.65.06', '13.0'],
      ['595.45.04', '13.2'],
    ]) {
      fake.set([`driver ${version}`, 'set 0 capability 6 1', 'set 1 capability 12 0'])
      expect(driver.sample()).toMatchObject({
        driverVersion: { value: version },
        cudaVersion: { value },
        devices: [{ computeCapability: { value: '6.1' } }, { computeCapability: { value: '12.0' } }],
      })
    }
  })

  it('reports its constant and its changing facts', () => {
    const fake = FakeDriver.build()
    fake.set([
      'set 0 capability 8 9',
      'set 0 utilization 35 12',
      'set 0 temperature 83',
      'set 0 thresholds 88 93',
      'set 0 power 300000 450000',
      'set 0 ecc 4 0 17 1',
      'set 0 retired 2 1 1',
      'set 0 rows 3 1 0 1',
      'set 0 speeds 2610 10251',
      'set 0 energy 12345678901',
      'set 0 coders 7 3',
      'set 0 vram 92',
      'set 0 replays 5',
      'set 0 mode 3',
      'set 0 peak 16384 3105 10501 384',
      'set 0 reserved 1048576',
      'process 0 4242 1024',
      'name 4242 /usr/bin/python3 train.py --token=secret',
      'graphics 0 77 2048',
      'name 77 Xorg',
    ])
    const sample = new Driver(fake).sample()
    expect(sample.cudaVersion).toEqual({ value: '12.4' })
    expect(sample.devices[0]).toEqual({
      index: 0,
      uuid: { value: DEVICES[0].uuid },
      name: { value: DEVICES[0].name },
      memory: {
        value: {
          totalBytes: DEVICES[0].totalBytes,
          usedBytes: DEVICES[0].usedBytes,
          reservedBytes: 1_048_576,
        },
      },
      processes: { value: [{ pid: 4242, usedBytes: 1024, name: 'python3' }] },
      graphics: { value: [{ pid: 77, usedBytes: 2048, name: 'Xorg' }] },
      pci: { value: { address: '00000000:01:00.0', id: '10de:2684' } },
      computeCapability: { value: '8.9' },
      utilization: { value: { gpuPercent: 35, memoryPercent: 12 } },
      temperatureC: { value: 83 },
      slowdownC: { value: 88 },
      shutdownC: { value: 93 },
      cores: { value: 16_384 },
      busBits: { value: 384 },
      clockMhzMax: { value: 3105 },
      memoryClockMhzMax: { value: 10_501 },
      powerMw: { value: 300_000 },
      powerLimitMw: { value: 450_000 },
      slowdowns: { value: [] },
      eccVolatile: { value: { corrected: 4, uncorrected: 0 } },
      eccAggregate: { value: { corrected: 17, uncorrected: 1 } },
      retiredPages: { value: { corrected: 2, uncorrected: 1, isPending: true } },
      remappedRows: { value: { corrected: 3, uncorrected: 1, isPending: false, hasFailed: true } },
      clockMhz: { value: 2610 },
      memoryClockMhz: { value: 10_251 },
      energyMj: { value: 12_345_678_901 },
      memoryTemperatureC: { value: 92 },
      encoderPercent: { value: 7 },
      decoderPercent: { value: 3 },
      pcieReplays: { value: 5 },
      computeMode: { value: 'exclusive' },
      tensorActive: { missing: 'unsupported', reason: 'the first look cannot tell' },
      xids: { value: [] },
      mig: { value: { isEnabled: false, instances: [] } },
      nvlinks: { missing: 'unsupported', reason: 'nvmlDeviceGetNvLinkState: Not Supported (3)' },
      paths: { value: [{ to: 1, path: 'switch' }] },
    })
  })

  it('that slows down gives the reasons, of which idling is none', () => {
    const fake = FakeDriver.build()
    fake.set(['set 0 clocks 1', `set 1 clocks ${0x04 | 0x08 | 0x20 | 0x40 | 0x80}`])
    const slowdowns = ['power_cap', 'hardware', 'software_thermal', 'hardware_thermal', 'power_brake']
    expect(new Driver(fake).devices()).toMatchObject([
      { slowdowns: { value: [] } },
      { slowdowns: { value: slowdowns } },
    ])
  })

  it('whose driver reports no thresholds gets them from the distance to its limit', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetTemperatureThreshold 3', 'set 0 temperature 45', 'set 1 limits 30 1 7'])
    expect(new Driver(fake).devices()).toMatchObject([
      { slowdownC: { value: 92 }, shutdownC: { value: 95 } },
      { slowdownC: { value: 71 }, shutdownC: { value: 77 } },
    ])
    fake.set(['fail nvmlDeviceGetTemperatureThreshold 3', 'fail nvmlDeviceGetFieldValues 3'])
    expect(new Driver(fake).devices()).toMatchObject([{ slowdownC: { missing: 'unsupported' } }, {}])
  })

  it('of an old driver reports what that driver knows, and reasons for the rest', () => {
    const fake = FakeDriver.build('OLD', 'WITHOUT_V2', 'WITHOUT_V3')
    fake.set(['set 0 clocks 8', 'set 0 temperature 50', 'process 0 4242 1024'])
    const sample = new Driver(fake).sample()
    const unknown = { missing: 'unsupported', reason: expect.stringContaining('Function Not Found (13)') }
    expect(sample.cudaVersion).toEqual(unknown)
    expect(sample.devices[0]).toMatchObject({
      temperatureC: { value: 50 },
      slowdowns: { value: ['hardware'] },
      processes: { value: [{ pid: 4242 }] },
      eccVolatile: { value: { uncorrected: 0 } },
      pci: unknown,
      computeCapability: unknown,
      retiredPages: unknown,
      remappedRows: unknown,
      clockMhz: unknown,
      energyMj: unknown,
      tensorActive: unknown,
      mig: unknown,
      nvlinks: unknown,
      paths: unknown,
      xids: { missing: 'unsupported', reason: 'the driver tells of no events' },
    })
  })

  it('reports the work of its tensor cores between two looks, if it measures that', () => {
    const fake = FakeDriver.build()
    fake.set(['set 0 tensor 25', 'fail nvmlGpmQueryDeviceSupport 3 1'])
    const driver = new Driver(fake)
    driver.sample()
    for (let polls = 0; polls < 3; polls++)
      expect(driver.devices()).toMatchObject([
        { tensorActive: { value: 0.25 } },
        { tensorActive: { missing: 'unsupported' } },
      ])
    expect(fake.callsOf('nvmlGpmQueryDeviceSupport')).toBe(2)
    // The next poll compares with the last sample, and no other one is kept.
    expect(fake.callsOf('nvmlGpmSampleAlloc') - fake.callsOf('nvmlGpmSampleFree')).toBe(1)
  })

  it('without ECC reports no error counts, but everything else', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetTotalEccErrors 3 0'])
    const [device] = new Driver(fake).devices()
    expect(device).toMatchObject({ eccVolatile: { missing: 'unsupported' }, temperatureC: { value: 40 } })
  })

  it('reports each critical error once, and none from before the driver was opened', () => {
    const fake = FakeDriver.build()
    fake.set(['xid 1 0 31'])
    const driver = new Driver(fake)
    expect(driver.devices()).toMatchObject([{ xids: { value: [] } }, { xids: { value: [] } }])
    fake.set(['xid 1 0 31', 'xid 2 1 48', 'xid 3 1 63'])
    expect(driver.devices()).toMatchObject([{ xids: { value: [] } }, { xids: { value: [48, 63] } }])
    expect(driver.devices()).toMatchObject([{ xids: { value: [] } }, { xids: { value: [] } }])
  })

  it('is read completely once a second, and its processes at each look', () => {
    const fake = FakeDriver.build()
    const driver = new Driver(fake)
    driver.sample()
    driver.now -= 1000
    fake.set(['set 0 temperature 90', 'process 0 4242 1'])
    expect(driver.devices()[0]).toMatchObject({
      temperatureC: { value: 40 },
      processes: { value: [{ pid: 4242 }] },
    })
    expect(driver.devices()[0]).toMatchObject({ temperatureC: { value: 90 } })
  })
})

describe.skipIf(compiler === undefined)('several devices', () => {
  it('with NVLink report the targets of their links, each once, and a switch as such', () => {
    const fake = FakeDriver.build()
    const other = '00000000:02:00.0'
    fake.set([`link 0 0 ${other}`, `link 0 3 ${other}`, 'link 1 0 switch', 'link 1 1 switch'])
    expect(new Driver(fake).devices()).toMatchObject([
      { nvlinks: { value: [other] } },
      { nvlinks: { value: ['switch'] } },
    ])
  })

  it('one of them divided: its parts have processes and memory of their own', () => {
    const fake = FakeDriver.build()
    fake.set([part(1, 'MIG-a'), part(1, 'MIG-b'), 'process 101 4242 7'])
    const instance = { name: { value: 'MIG 1g.5gb' }, memory: { value: { totalBytes: 1000, usedBytes: 10 } } }
    expect(new Driver(fake).devices()).toMatchObject([
      { mig: { value: { isEnabled: false } } },
      {
        mig: {
          value: {
            isEnabled: true,
            instances: [
              { ...instance, uuid: { value: 'MIG-a' }, number: { value: 1 }, processes: { value: [] } },
              { ...instance, uuid: { value: 'MIG-b' }, processes: { value: [{ pid: 4242, usedBytes: 7 }] } },
            ],
          },
        },
      },
    ])
  })

  it('one of them unplugged: lost at once, gone when the driver was opened anew, and back when it is plugged in', () => {
    const fake = FakeDriver.build()
    const driver = new Driver(fake)
    const [first, second] = DEVICES
    driver.sample()
    fake.write([`device ${second.uuid} 100 1 ${second.name}`])
    expect(driver.devices()).toMatchObject([
      { uuid: { value: first.uuid }, processes: { missing: 'lost' }, memory: { missing: 'lost' } },
      { uuid: { value: second.uuid }, processes: { value: [] } },
    ])
    expect(driver.devices()).toMatchObject([{ index: 0, uuid: { value: second.uuid } }])
    fake.set([])
    // An open library does not see it; the next opening does.
    expect(driver.devices()).toHaveLength(1)
    expect(new Driver(fake).devices()).toMatchObject([{ uuid: { value: first.uuid } }, {}])
  })

  it('one of them lost for good: the driver is reopened less and less often', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetHandleByIndex 15 1'])
    const driver = new Driver(fake)
    for (let polls = 0; polls < 600; polls++) driver.sample()
    // After 0, 5, 15, 35, 75 s, and then once a minute.
    expect(fake.callsOf('nvmlInit')).toBeLessThanOrEqual(15)
    expect(fake.callsOf('nvmlInit') - fake.callsOf('nvmlShutdown')).toBeLessThanOrEqual(1)
    expect(fake.callsOf('nvmlEventSetCreate') - fake.callsOf('nvmlEventSetFree')).toBeLessThanOrEqual(1)
  })
})

describe.skipIf(compiler === undefined)('ten thousand looks', () => {
  it('do not leak memory, even when the driver is reopened in between', () => {
    const fake = FakeDriver.build()
    fake.keepsCalls = false
    const [{ uuid, name }] = DEVICES
    const busy = [
      `device ${uuid} 100 1 ${name}`,
      ...['process 0 4242 1', 'graphics 0 77 2', 'name 4242 blender', part(0, 'MIG-a')],
    ]
    const driver = new Driver(fake)
    const sample = (times: number): void => {
      for (let polls = 0; polls < times; polls++) driver.sample(300)
    }
    const residentMiB = (): number => process.memoryUsage().rss / 1024 ** 2
    fake.write(busy)
    sample(2000)
    const before = residentMiB()
    sample(4000)
    fake.write([...busy, 'fail nvmlDeviceGetComputeRunningProcesses 999 0'])
    sample(4000)
    // The buffers of one poll take 100 KiB. Leaking them would take 800 MiB.
    expect(residentMiB() - before).toBeLessThan(64)
  })
})
