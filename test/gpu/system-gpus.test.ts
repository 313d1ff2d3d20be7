/** GPUs as the operating system lists them, read from files and programs that the test provides. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { findSystemGpus, type SystemGpu } from '../../src/gpu/index.ts'

const never = (): Promise<string> => Promise.reject(new RangeError('nothing is run'))

function onLinux(files: Readonly<Record<string, string>>): Promise<readonly SystemGpu[]> {
  const root = mkdtempSync(join(tmpdir(), 'populi-sysfs-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${text}\n`)
  }
  return findSystemGpus({ platform: 'linux', root, run: never })
}

const onMac = (printed: string): Promise<readonly SystemGpu[]> =>
  findSystemGpus({ platform: 'darwin', root: '/nowhere', run: () => Promise.resolve(printed) })

const card = (number: number, files: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(files).map(([name, text]) => [`sys/class/drm/card${number}/${name}`, text]),
  )

describe('Linux', () => {
  it('leaves the cards of amdgpu to their probe', async () => {
    const files = { 'device/vendor': '0x1002', 'device/uevent': 'DRIVER=amdgpu\nPCI_ID=1002:744C' }
    expect(await onLinux(card(1, files))).toEqual([])
  })

  it('reports the name of an Intel chip, and ignores the console of a server', async () => {
    const gpus = await onLinux({
      ...card(0, { 'device/vendor': '0x8086', 'device/uevent': 'DRIVER=i915\nPCI_SLOT_NAME=0000:00:02.0' }),
      ...card(1, { 'device/vendor': '0x1a03', 'device/uevent': 'DRIVER=ast' }),
      'sys/class/drm/card0-HDMI-A-1/status': 'connected',
    })
    expect(gpus).toMatchObject([{ id: '0000:00:02.0', memoryMib: undefined }])
  })

  it('reports an NVIDIA card without its library from the kernel module, once', async () => {
    const gpus = await onLinux({
      'proc/driver/nvidia/gpus/0000:01:00.0/information':
        'Model: \t\t NVIDIA GeForce RTX 4090\nIRQ:   \t\t 152\nGPU UUID: \t GPU-1f2e3d4c\nBus Type: \t PCIe',
      ...card(0, { 'device/vendor': '0x10de', 'device/uevent': 'DRIVER=nvidia' }),
    })
    expect(gpus).toMatchObject([
      { layer: 'nvidia-proc', id: 'GPU-1f2e3d4c', name: 'NVIDIA GeForce RTX 4090' },
    ])
  })

  it('without any of it has no GPU', async () => {
    expect(await onLinux({})).toEqual([])
  })
})

describe('macOS', () => {
  it('reports the name, and the memory if the GPU has its own', async () => {
    const displays = [
      { _name: 'Apple M1 Pro', sppci_model: 'Apple M1 Pro', sppci_cores: '16' },
      { _name: 'AMD Radeon Pro 560X', spdisplays_vram: '4 GB' },
    ]
    expect(await onMac(JSON.stringify({ SPDisplaysDataType: displays }))).toMatchObject([
      { layer: 'metal', name: 'Apple M1 Pro', memoryMib: undefined },
      { layer: 'metal', name: 'AMD Radeon Pro 560X', memoryMib: 4096 },
    ])
  })

  it('with unexpected program output reports no GPU', async () => {
    expect(await onMac('{}')).toEqual([])
    expect(await findSystemGpus({ platform: 'darwin', root: '/', run: never })).toEqual([])
  })
})
