import { spawn } from 'node:child_process'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SETTINGS } from '../../src/node/config/index.ts'
import { AmdTree, GiB } from '../gpu/amd-tree.ts'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { ENDLESS, type Settings, startDesk, type TestNode } from './support.ts'

const listGpus = async ({ client }: TestNode) => (await client.gpus())[0]?.gpus
const ONE_GPU = { demand: { resources: { gpus: 1 } } }

/** The pid of a program of the owner. The process of the test would count as the node. */
function startProgram(): number | undefined {
  const child = spawn('cat')
  onTestFinished(() => void child.kill())
  return child.pid
}

describe.skipIf(compiler === undefined)('1 node with a fake NVIDIA driver', () => {
  async function startWithDriver(settings: Settings, scenario: readonly string[] = []) {
    const driver = FakeDriver.build()
    driver.set(scenario)
    const desk = await startDesk({ 'gpu.nvmlLibrary': driver.library, 'gpu.lookEveryMs': 200, ...settings })
    await expect.poll(() => desk.host.gpus.inventory).toHaveLength(2)
    return { desk, driver }
  }
  const scrape = async ({ url }: TestNode) => (await fetch(`${url}/metrics`)).text()

  test('with `placement.gpuChoice`, a task gets the smallest GPU', async () => {
    const { desk } = await startWithDriver({ 'placement.gpuChoice': 'smallest' })
    await desk.client.submit({ ...ENDLESS, ...ONE_GPU })
    await expect.poll(() => listGpus(desk)).toMatchObject([{ state: 'leased' }, { state: 'free' }])
  })

  test('a task leaves its GPU to a game after `gpu.yieldAfterMs`', async () => {
    const game = startProgram()
    const { desk, driver } = await startWithDriver({ 'gpu.yieldAfterMs': 1000 })
    const { taskId } = await desk.client.submit({ ...ENDLESS, ...ONE_GPU })
    await expect.poll(() => desk.client.task(taskId)).toMatchObject({ state: 'running' })
    const startMs = performance.now()
    driver.set([0, 1].flatMap((at) => [`graphics ${at} ${game} ${8 * GiB}`, `set ${at} utilization 90 40`]))
    await expect.poll(() => listGpus(desk)).toMatchObject([{ state: 'foreign' }, { state: 'foreign' }])
    expect(performance.now() - startMs).toBeGreaterThan(900)
    await expect.poll(() => desk.client.task(taskId)).toMatchObject({ state: 'queued' })
  })

  test('a small window above `gpu.desktopMib` takes a GPU, and a program in `gpu.ignorePrograms` does not', async () => {
    const [game, sunshine] = [startProgram(), startProgram()]
    const { desk } = await startWithDriver({ 'gpu.desktopMib': 512, 'gpu.ignorePrograms': 'sunshine' }, [
      `graphics 0 ${game} ${GiB}`,
      'set 0 utilization 90 40',
      `name ${game} /usr/bin/game`,
      `process 1 ${sunshine} ${2 * GiB}`,
      `name ${sunshine} /usr/bin/sunshine`,
    ])
    await expect.poll(() => listGpus(desk)).toMatchObject([{ state: 'foreign' }, { state: 'free' }])
  })

  test.each([[[1]], ['gpu-2222']])('`gpu.lend` = %j keeps the other GPU out of the mesh', async (lend) => {
    const driver = FakeDriver.build()
    const desk = await startDesk({ 'gpu.nvmlLibrary': driver.library, 'gpu.lend': lend })
    await expect
      .poll(() => desk.client.gpus())
      .toMatchObject([
        { gpus: [{ uuid: DEVICES[1].uuid }], others: [{ layer: 'not-lent', name: DEVICES[0].name }] },
      ])
  })

  test('`gpu.indices` gives a command indices in the order of the bus', async () => {
    const { desk } = await startWithDriver({ 'gpu.indices': true })
    const argv = ['sh', '-c', '[ "$CUDA_VISIBLE_DEVICES $CUDA_DEVICE_ORDER" = "1 PCI_BUS_ID" ]']
    const { taskId } = await desk.client.submit({ ...ENDLESS, ...ONE_GPU, argv })
    await expect.poll(() => desk.client.task(taskId)).toMatchObject({ exitCode: 0 })
  })

  test('a GPU with a hardware error is back after `gpu.quarantineMs`', async () => {
    const { desk, driver } = await startWithDriver({ 'gpu.quarantineMs': '1s' })
    // The quarantine has to outlast the probe that finds the error, however slow that is.
    const stopped = desk.host.clock.wall()
    const wall = vi.spyOn(desk.host.clock, 'wall').mockReturnValue(stopped)
    driver.set(['xid 1 0 79'])
    await expect.poll(() => listGpus(desk)).toMatchObject([{ state: 'quarantined' }, {}])
    wall.mockRestore()
    await expect.poll(() => listGpus(desk)).toMatchObject([{ state: 'free' }, {}])
  })

  test('`gpu.nvmlLibrary` is probed every `gpu.lookEveryMs`, and its metrics have `metrics.hostLabel`', async () => {
    const { desk } = await startWithDriver({ 'metrics.hostLabel': 'hostname' })
    const { mock } = vi.spyOn(desk.host.gpus, 'observe')
    const startMs = performance.now()
    const countExtraProbes = () =>
      mock.calls.filter(([, kind]) => kind === 'nvidia').length -
      (performance.now() - startMs) / SETTINGS.gpuLookEveryMs.default
    await expect.poll(countExtraProbes).toBeGreaterThan(3)
    await expect.poll(() => scrape(desk)).toMatch(/^DCGM_FI_.*\bhostname="/m)
  })

  test('`advertise.gpu` hides the GPUs from placement, and `metrics.dcgm` from the dashboards of NVIDIA', async () => {
    const { desk } = await startWithDriver({ 'advertise.gpu': false, 'metrics.dcgm': false })
    expect(await desk.verdictOn('desk', ONE_GPU)).toMatchObject({ eligible: false })
    const metrics = await scrape(desk)
    expect(metrics).toContain(DEVICES[0].uuid)
    expect(metrics).not.toContain('DCGM_FI_')
  })
})

test('`gpu.integrated` offers the GPU of the processor beside a card, both found below `gpu.systemRoot`', async () => {
  const tree = new AmdTree(await temporaryFolder())
    .card(0)
    .card(1, { apu: { vram: GiB, gtt: 16 * GiB, pool: 16 * GiB } })
  const desk = await startDesk({ 'gpu.systemRoot': tree.root, 'gpu.integrated': true })
  await expect
    .poll(async () => (await listGpus(desk))?.filter(({ kind }) => kind === 'amd'))
    .toMatchObject([{ state: 'free' }, { state: 'free' }])
})
