import { expect, onTestFinished, test, vi } from 'vitest'
import type { Resources } from '../../src/base/index.ts'
import { MeshNetwork } from '../../src/net/index.ts'
import { addNode, LENDS, startDesk, type TestNode } from './support.ts'

test('2 nodes: a worker with `remote.lend` gets the tasks that fit its `node.labels`, `commands.cores` and `commands.memory`', async () => {
  const desk = await startDesk()
  await addNode(desk, 'attic', {
    ...LENDS,
    'node.labels': 'fast',
    'commands.cores': 5000,
    'commands.memory': '64MiB',
  })
  const fits = async (resources: Resources) =>
    (await desk.verdictOn('attic', { demand: { resources } }))?.eligible
  await expect.poll(() => fits({ labels: ['fast'], cores: 1000, memory_mib: 64 })).toBe(true)
  expect(await fits({ labels: ['slow'] })).toBe(false)
  expect(await fits({ memory_mib: 65 })).toBe(false)
})

test('3 nodes: `remote.lending` and `node.role` rank the workers, unless `placement.scoring` is off', async () => {
  const desk = await startDesk()
  await addNode(desk, 'attic', { ...LENDS, 'remote.lending': 'last' })
  const barn = await addNode(desk, 'barn', {
    ...LENDS,
    'node.role': 'production',
    'placement.scoring': false,
  })
  const readPenalty = async (from: TestNode, name: string) => (await from.verdictOn(name))?.score?.owner
  await expect.poll(() => readPenalty(desk, 'attic')).toBeGreaterThan(0)
  await expect.poll(() => readPenalty(desk, 'barn')).toBeLessThan(0)
  await expect.poll(() => desk.plan()).toMatchObject({ node: 'barn' })
  await expect.poll(() => readPenalty(barn, 'attic')).toBe(0)
})

test('2 nodes: `remote.execute` with `remote.leaseGating` lends a node, and with `node.provider` only by name', async () => {
  const desk = await startDesk()
  await addNode(desk, 'attic', {
    'remote.execute': true,
    'remote.leaseGating': true,
    'node.provider': 'runpod',
  })
  await expect.poll(() => desk.plan({ on: 'attic' })).toMatchObject({ node: 'attic' })
  await expect.poll(() => desk.verdictOn('attic')).toMatchObject({ reasons: ['work_type_by_name_only'] })
})

test('2 nodes behind a VPN: `placement.openGates` lets training cross it, and `placement.groups` accepts a group', async () => {
  const { linkOf } = MeshNetwork.prototype
  const vpn = vi.spyOn(MeshNetwork.prototype, 'linkOf').mockImplementation(function (
    this: MeshNetwork,
    peer,
  ) {
    const link = linkOf.call(this, peer)
    return link && { ...link, path: 'overlay' }
  })
  onTestFinished(() => vpn.mockRestore())
  const desk = await startDesk({ ...LENDS, 'placement.openGates': true, 'placement.groups': true })
  const attic = await addNode(desk, 'attic', LENDS)
  const training = { demand: { workType: 'training' } } as const
  await expect.poll(() => desk.plan(training)).toMatchObject({ node: 'attic', surface: 'overlay' })
  await expect.poll(() => attic.verdictOn('desk', training)).toMatchObject({ reasons: ['work_type_gated'] })
  await expect(desk.plan({ machines: 2 })).resolves.toBeDefined()
  await expect(attic.plan({ machines: 2 })).rejects.toMatchObject({ code: 'task.groups_off' })
})

test('legacy clients are told of `advertise.vulkan`, `advertise.webgpu`, `advertise.npu` and `advertise.deviceClass`', async () => {
  const desk = await startDesk({
    'advertise.vulkan': true,
    'advertise.webgpu': true,
    'advertise.npu': true,
    'advertise.deviceClass': 'laptop',
  })
  const capabilities = { gpu_vulkan: true, gpu_webgpu: true, npu: true, device_class: 'laptop' }
  await expect
    .poll(async () => (await desk.legacy('nodes')).json())
    .toMatchObject({ nodes: [{ capabilities }] })
  await expect.poll(() => desk.viewOf('desk')).toMatchObject({ isLaptop: true })
})
