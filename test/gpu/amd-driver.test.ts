/** The probe of AMD GPUs and the capture, on made-up files of the kernel. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { LIMITS, silentLogger } from '../../src/base/index.ts'
import { AmdDriver } from '../../src/gpu/amd-driver.ts'
import { AmdClient, captureGpus, type DriverSample, type SampledGpu } from '../../src/gpu/index.ts'
import { AmdTree, addressOf, deviceOf, GiB, MiB } from './amd-tree.ts'
import { compiler, DEVICES, FakeDriver } from './fake-nvml/fake-driver.ts'

function newTree(): AmdTree {
  const tree = new AmdTree()
  onTestFinished(() => tree.remove())
  return tree
}

const devicesIn = (sample: DriverSample): readonly SampledGpu[] =>
  sample.state === 'ready' ? sample.devices : []
const devicesOf = ({ root }: AmdTree): readonly SampledGpu[] => devicesIn(new AmdDriver(root).sample())

describe('identity', () => {
  it('selects a GPU by its id, and by its position if the id is missing or repeated', () => {
    const tree = newTree().card(0, { uniqueId: '00a1b2c3d4e5f607' }).card(1)
    tree.card(2, { uniqueId: 'ffffffffffffffff' }).card(3, { uniqueId: 'ffffffffffffffff' })
    expect(devicesOf(tree).map(({ uuid, amd }) => [uuid, amd?.rocm?.selector])).toEqual([
      [{ value: 'GPU-00a1b2c3d4e5f607' }, 'GPU-00a1b2c3d4e5f607'],
      ...[1, 2, 3].map((at) => [{ value: addressOf(at) }, String(at)]),
    ])
  })

  it('a GPU whose render node is missing has no files and takes no position', () => {
    const tree = newTree().card(0).card(1)
    tree.remove('dev/dri/renderD128')
    const [first, second] = devicesOf(tree)
    expect(first?.amd?.files).toBeUndefined()
    expect(second?.amd).toMatchObject({
      rocm: { selector: '0' },
      files: ['dev/kfd', 'dev/dri/renderD129'].map((path) => ({ path: join(tree.root, path) })),
    })
  })

  it('a GPU that KFD does not list needs only its render node', () => {
    const tree = newTree().card(0, { hasKfd: false })
    const [{ amd } = {}] = devicesOf(tree)
    expect([amd?.rocm, amd?.files?.length]).toEqual([undefined, 1])
  })
})

describe('memory of an APU', () => {
  const meminfo = (total: number, available: number) => ({
    meminfo: `MemTotal:  ${total / 1024} kB\nMemAvailable:  ${available / 1024} kB`,
  })
  const memoryOf = (tree: AmdTree) => devicesOf(tree)[0]?.memory

  it('is the shared pool, of which no more is free than the machine has', () => {
    const tree = newTree().card(0, { apu: { vram: 512 * MiB, gtt: 96 * GiB, pool: 96 * GiB } })
    tree.write('proc', meminfo(124 * GiB, 60 * GiB))
    expect(memoryOf(tree)).toEqual({ value: { totalBytes: 96 * GiB, usedBytes: 36 * GiB, isSystems: true } })
    // The counter of GTT stays at 20 MiB.
    tree.computes(42, 'vllm', 0, 50 * GiB)
    expect(memoryOf(tree)).toMatchObject({ value: { usedBytes: 50 * GiB } })
    tree.write('proc', meminfo(62 * GiB, 60 * GiB))
    expect(memoryOf(tree)).toMatchObject({ value: { totalBytes: 62 * GiB } })
  })

  it('is its own when the firmware has set 96 GiB aside, however little the machine has left', () => {
    const tree = newTree().card(0, { apu: { vram: 96 * GiB, gtt: 15 * GiB, pool: 96 * GiB } })
    tree.write('proc', meminfo(31 * GiB, 20 * GiB))
    expect(memoryOf(tree)).toEqual({ value: { totalBytes: 96 * GiB, usedBytes: 300 * MiB } })
  })
})

describe('programs', () => {
  it('a program of ROCm computes on the GPU where it has memory or a queue, and draws only if it has drawn', () => {
    const tree = newTree().card(0).card(1).computes(42, 'python3', 0, 0).computes(43, 'blender', 0, GiB)
    tree.write('sys/class/kfd/kfd/proc/42', { vram_41001: 0 }).draws(43, 'blender', 0, 2 * GiB)
    const blender = { pid: 43, name: 'blender', usedBytes: 2 * GiB }
    expect(devicesOf(tree).map(({ processes, graphics }) => [processes, graphics])).toEqual([
      [{ value: [{ pid: 42, name: 'python3', usedBytes: 0 }, blender] }, { value: [blender] }],
      [{ value: [] }, { value: [] }],
    ])
  })

  it('counts each client once, and shared memory only on an APU', () => {
    const tree = newTree()
      .card(0)
      .card(1, { apu: { vram: GiB, gtt: 8 * GiB, pool: 8 * GiB } })
    const lines = 'drm-client-id:\t5\ndrm-memory-vram:\t2048 KiB\ndrm-memory-gtt: \t1024 KiB'
    tree.opens(9, 'systemd-logind', 0, lines).opens(50, 'sway', 0, lines).opens(50, 'sway', 0, lines, 8)
    tree.opens(50, 'sway', 1, lines, 9)
    expect(devicesOf(tree).map(({ graphics }) => graphics)).toEqual(
      [2, 3].map((mib) => ({ value: [{ pid: 50, name: 'sway', usedBytes: mib * MiB }] })),
    )
  })

  it('a proof reads the list of KFD again, but no open files', () => {
    const tree = newTree().card(0)
    const driver = new AmdDriver(tree.root)
    tree.computes(42, 'python3', 0, GiB).draws(43, 'game', 0, GiB)
    expect(devicesIn(driver.sample(true))).toMatchObject([
      { processes: { value: [{ pid: 42 }] }, graphics: { value: [] } },
    ])
  })
})

describe('power and faults', () => {
  it('reads no sensor of a sleeping card, and those of an idle one only every 30 s', () => {
    const tree = newTree().card(0).write(deviceOf(0), { 'power/runtime_status': 'suspended' })
    let now = 0
    const driver = new AmdDriver(tree.root, () => now)
    const temperatureAt = (ms: number, degrees: number) => {
      now = ms
      tree.write(deviceOf(0), { 'hwmon/hwmon2/temp1_input': degrees * 1000 })
      const fact = devicesIn(driver.sample())[0]?.temperatureC ?? {}
      return 'value' in fact ? fact.value : undefined
    }
    expect(temperatureAt(0, 40)).toBeUndefined()
    tree.write(deviceOf(0), { 'power/runtime_status': 'active' })
    expect([temperatureAt(0, 41), temperatureAt(29_000, 42), temperatureAt(30_000, 43)]).toEqual([41, 41, 43])
    tree.computes(42, 'python3', 0, GiB)
    expect(temperatureAt(31_000, 44)).toBe(44)
  })

  it('a card that vanishes is lost for a while, and then removed', () => {
    const tree = newTree().card(0)
    let now = 0
    const driver = new AmdDriver(tree.root, () => now)
    driver.sample()
    tree.remove('sys')
    expect(devicesIn(driver.sample())).toMatchObject([
      { uuid: { value: addressOf(0) }, processes: { missing: 'lost' } },
    ])
    now = LIMITS.gpuLostMsMax + 1
    expect(driver.sample().state).toBe('absent')
  })

  it('a read that hangs makes the driver silent, and does not block the caller', async () => {
    const tree = newTree().card(0)
    tree.remove(`${deviceOf(0)}/gpu_busy_percent`)
    execFileSync('mkfifo', [join(tree.root, deviceOf(0), 'gpu_busy_percent')])
    const client = new AmdClient({ root: tree.root, logger: silentLogger, answerMsMax: 1000 })
    onTestFinished(() => client.stop())
    expect((await client.sample()).state).toBe('silent')
  })
})

describe('capture', () => {
  it('plays back to the same result, and has no id, path or name of the owner', async () => {
    const tree = newTree().card(0, { uniqueId: 'e94d7e1ef9b172dd' }).card(2, { uniqueId: '5c88007d760374f3' })
    tree.card(1, { apu: { vram: GiB, gtt: 8 * GiB, pool: 8 * GiB } }).remove('dev/dri/renderD129')
    tree.computes(42, 'adas-thesis', 0, GiB).draws(43, 'sway', 0, MiB).computes(45, 'adas-thesis', 2, GiB)
    tree.opens(44, 'adas-game', 2, 'drm-client-id:\t3\ndrm-client-name:\tadas-window')
    tree.link('proc/44/fd/3', '/home/adas-home/diary').write('proc', { meminfo: 'MemAvailable: 4096 kB' })
    tree.write(deviceOf(0), { serial_number: 'adas-serial' })
    tree.write('sys/class/drm/card5/device', { uevent: 'DRIVER=xe\nPCI_ID=8086:E20B' })
    const capture = await captureGpus({
      gpuSystemRoot: tree.root,
      nvmlLibrary: '/home/adas-home/libnvidia-ml.so',
    })
    const text = JSON.stringify(capture)
    for (const secret of ['adas', 'e94d7e1e', '5c88007d', String(0xe94d7e1ef9b172ddn), tree.root])
      expect(text).not.toContain(secret)
    expect(capture.files['sys/class/drm/card5/device/uevent']).toContain('DRIVER=xe')
    expect(devicesIn(capture.amd)).toMatchObject([
      { processes: { value: [{ name: 'program-1' }] }, graphics: { value: [{ name: 'sway' }] } },
      { memory: { value: { usedBytes: 8 * GiB - 4 * MiB } } },
      { processes: { value: [{ name: 'program-1' }] }, amd: { rocm: { selector: 'GPU-0002000000000000' } } },
    ])
    const { root } = newTree().playBack(JSON.parse(text))
    expect(JSON.parse(JSON.stringify(new AmdDriver(root).sample()).replaceAll(root, ''))).toEqual(capture.amd)
  })

  it.skipIf(compiler === undefined)(
    'has the probe result of NVIDIA without its uuids and programs',
    async () => {
      const { root } = newTree()
      const fake = FakeDriver.build()
      fake.set(['process 0 42 1048576', 'name 42 /home/ada/thesis --token=secret'])
      const { nvidia } = await captureGpus({ gpuSystemRoot: root, nvmlLibrary: fake.library })
      expect(devicesIn(nvidia)[0]).toMatchObject({ processes: { value: [{ pid: 42, name: 'program-1' }] } })
      expect(JSON.stringify(nvidia)).not.toContain(DEVICES[0].uuid.slice(0, 12))
    },
  )
})
