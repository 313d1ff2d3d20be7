/**
 * The library through FFI, in this process: the answers of each driver version, and the missing answers of a broken
 * device.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, totalmem } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import type { DriverSample } from '../../src/gpu/index.ts'
import { NvmlDriver } from '../../src/gpu/nvml-driver.ts'
import { compiler, DEVICES, FakeDriver } from './fake-nvml/fake-driver.ts'

type Ready = Extract<DriverSample, { state: 'ready' }>

/** One poll with a newly opened library. */
function inspect(fake: FakeDriver): DriverSample {
  return new NvmlDriver({ library: fake.library, kernelFolder: '/nowhere' }).sample()
}

function ready(sample: DriverSample): Ready {
  expect(sample).toMatchObject({ state: 'ready' })
  return sample as Ready
}

const TWO = ['process 0 4242 1073741824', 'process 0 4243 2147483648', 'process 1 4244 18446744073709551615']
const SEEN = [
  {
    value: [
      { pid: 4242, usedBytes: 2 ** 30 },
      { pid: 4243, usedBytes: 2 ** 31 },
    ],
  },
  // The driver does not report the memory of the third process.
  { value: [{ pid: 4244 }] },
]

describe.skipIf(compiler === undefined)('a driver library of the machine', () => {
  it('tells versions, devices, memory and compute processes', () => {
    const fake = FakeDriver.build()
    fake.set(TWO)
    expect(inspect(fake)).toMatchObject({
      state: 'ready',
      driverVersion: { value: '550.54.14' },
      nvmlVersion: { value: '12.550.54.14' },
      devices: DEVICES.map(({ uuid, name, totalBytes, usedBytes }, index) => ({
        index,
        uuid: { value: uuid },
        name: { value: name },
        memory: { value: { totalBytes, usedBytes } },
        processes: SEEN[index],
      })),
    })
  })

  it.each([
    ['without _v3', ['WITHOUT_V3']],
    ['without _v2 and _v3', ['WITHOUT_V2', 'WITHOUT_V3']],
    ['whose _v3 writes entries of 32 bytes', ['V3_ENTRY_BYTES=32']],
  ] as const)('%s lists the same processes', (_what, defects) => {
    const fake = FakeDriver.build(...defects)
    fake.set(TWO)
    expect(ready(inspect(fake)).devices.map(({ processes }) => processes)).toEqual(SEEN)
  })

  it('without two functions: these facts are missing with their reason, and the others are there', () => {
    const [device] = ready(
      inspect(FakeDriver.build('WITHOUT_PROCESSES', 'WITHOUT_V2', 'WITHOUT_V3', 'WITHOUT_MEMORY')),
    ).devices
    const reason = expect.stringContaining('Function Not Found (13)')
    expect(device).toMatchObject({
      uuid: { value: DEVICES[0].uuid },
      processes: { missing: 'unsupported', reason },
      memory: { missing: 'unsupported', reason },
    })
  })

  it('with more processes on a device than there is room for: the list is missing, not cut', () => {
    const fake = FakeDriver.build()
    fake.set(Array.from({ length: LIMITS.gpuProcessesMax + 1 }, (_, at) => `process 0 ${5000 + at} 1`))
    const [first, second] = ready(inspect(fake)).devices
    expect(first?.processes).toMatchObject({ missing: 'failed' })
    expect(second?.processes).toEqual({ value: [] })
  })

  it('with as many as there is room for: all are listed', () => {
    const fake = FakeDriver.build('V3_ENTRY_BYTES=32')
    fake.set(Array.from({ length: LIMITS.gpuProcessesMax }, (_, at) => `process 0 ${5000 + at} ${at}`))
    const processes = ready(inspect(fake)).devices[0]?.processes
    expect(processes).toEqual({
      value: Array.from({ length: LIMITS.gpuProcessesMax }, (_, at) => ({ pid: 5000 + at, usedBytes: at })),
    })
  })

  it.each([
    [15, 'lost'],
    [999, 'failed'],
    [3, 'unsupported'],
  ])('with a device that answers %i: the fact is %s, and the other device is whole', (code, missing) => {
    const fake = FakeDriver.build()
    fake.set([`fail nvmlDeviceGetComputeRunningProcesses ${code} 0`])
    const [sick, healthy] = ready(inspect(fake)).devices
    expect(sick).toMatchObject({ uuid: { value: DEVICES[0].uuid }, processes: { missing } })
    expect(healthy?.processes).toEqual({ value: [] })
  })

  it('under WSL2, where every device answers 999 to the question for processes: the list is unsupported', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetComputeRunningProcesses 999'])
    expect(ready(inspect(fake)).devices).toMatchObject(
      DEVICES.map(({ uuid }) => ({ uuid: { value: uuid }, processes: { missing: 'unsupported' } })),
    )
    const kernelFolder = mkdtempSync(join(tmpdir(), 'populi-nvml-'))
    onTestFinished(() => rmSync(kernelFolder, { recursive: true }))
    writeFileSync(join(kernelFolder, 'version'), '')
    const onLinux = ready(new NvmlDriver({ library: fake.library, kernelFolder }).sample())
    expect(onLinux.devices).toMatchObject(DEVICES.map(() => ({ processes: { missing: 'failed' } })))
  })

  it('with an integrated device, which has no memory of its own: it has that of the system', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetMemoryInfo 3 0'])
    const [integrated, other] = ready(inspect(fake)).devices
    expect(integrated?.memory).toEqual({
      value: { totalBytes: totalmem(), usedBytes: expect.any(Number), isSystems: true },
    })
    expect(other?.memory).toEqual({
      value: { totalBytes: DEVICES[1].totalBytes, usedBytes: DEVICES[1].usedBytes, reservedBytes: 0 },
    })
  })

  it('with a device that fell off its bus: it is lost as a whole, and looked for again when it is back', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlDeviceGetHandleByIndex 15 1'])
    const driver = new NvmlDriver({ library: fake.library, kernelFolder: '/nowhere' })
    const { devices } = ready(driver.sample())
    expect(devices[1]).toMatchObject({ uuid: { missing: 'lost' }, processes: { missing: 'lost' } })
    fake.set([])
    expect(ready(driver.sample()).devices[1]).toMatchObject({ uuid: { value: DEVICES[1].uuid } })
    expect(fake.callsOf('nvmlInit')).toBe(2)
  })

  it('that cannot be initialized: unusable, with its reason', () => {
    const fake = FakeDriver.build()
    fake.set(['fail nvmlInit 18'])
    const reason = 'nvmlInit: Driver/library version mismatch (18)'
    expect(inspect(fake)).toEqual({ state: 'outdated', reason })
  })

  it('is opened once for many looks, and anew when the kernel lists another device', () => {
    const fake = FakeDriver.build()
    const kernelFolder = mkdtempSync(join(tmpdir(), 'populi-kernel-'))
    onTestFinished(() => rmSync(kernelFolder, { recursive: true }))
    mkdirSync(join(kernelFolder, 'gpus', '0000:01:00.0'), { recursive: true })
    const driver = new NvmlDriver({ library: fake.library, kernelFolder })
    const [first] = DEVICES
    fake.write([`device ${first.uuid} 100 1 ${first.name}`])
    for (let polls = 0; polls < 3; polls++) expect(ready(driver.sample()).devices).toHaveLength(1)
    expect(fake.callsOf('nvmlInit')).toBe(1)
    fake.set([])
    mkdirSync(join(kernelFolder, 'gpus', '0000:02:00.0'))
    expect(ready(driver.sample()).devices).toHaveLength(2)
    expect([fake.callsOf('nvmlInit'), fake.callsOf('nvmlShutdown')]).toEqual([2, 1])
  })
})

describe('a machine without the library', () => {
  it('reports that the driver is absent', () => {
    const driver = new NvmlDriver({ library: 'libnvidia-ml-of-nobody.so.1', kernelFolder: '/nowhere' })
    expect(driver.sample()).toMatchObject({
      state: 'absent',
      reason: expect.stringContaining('libnvidia-ml-of-nobody.so.1'),
    })
  })
})
