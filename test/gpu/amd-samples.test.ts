/** The probe on files of real machines. They belong to other projects, so they lie beside the repository, in `../shared/gpu-samples`. */
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { AmdDriver } from '../../src/gpu/amd-driver.ts'
import { listAssignableGpus } from '../../src/node/devices/inventory.ts'
import { AmdTree } from './amd-tree.ts'

const SAMPLES = join(import.meta.dirname, '../../../shared/gpu-samples')

/** The captures lack libdrm's list of names, so the test has the rows for their devices. */
const NAMES = [
  ['163F', 'AE', 'AMD Custom GPU 0405'],
  ['67DF', 'C7', 'AMD Radeon RX 480 Graphics'],
  ['67DF', 'E7', 'AMD Radeon RX 580 Series'],
  ['687F', 'C1', 'AMD Radeon RX Vega'],
  ['687F', 'C3', 'AMD Radeon RX Vega'],
  ['73BF', 'C0', 'AMD Radeon RX 6900 XT'],
  ['73BF', 'C1', 'AMD Radeon RX 6800 XT'],
  ['740F', '02', 'AMD Instinct MI210'],
]

function gpusOf(sample: string, skip: (notice: string) => never) {
  if (!existsSync(join(SAMPLES, sample))) skip(`../shared/gpu-samples/${sample} is missing`)
  const tree = new AmdTree().write('usr/share/libdrm', {
    'amdgpu.ids': NAMES.map((row) => row.join(',\t')).join('\n'),
  })
  onTestFinished(() => tree.remove())
  cpSync(join(SAMPLES, sample), tree.root, { recursive: true })
  const sampled = new AmdDriver(tree.root).sample()
  return sampled.state === 'ready' ? listAssignableGpus(sampled) : []
}

// The sizes are the bytes in the files, as whole MiB. 0: the capture lacks the size.
it.for([
  ['amd-rx6900xt', 'AMD Radeon RX 6900 XT', 'GPU-946d7e1ef9b172dd', 16_368, false],
  ['amd-rx580', 'AMD Radeon RX 580 Series', '0000:09:00.0', 4096, false],
  ['amd-vega56', 'AMD Radeon RX Vega', '0000:0b:00.0', 8176, false],
  ['amd-procfs', 'AMD Radeon RX Vega', 'GPU-0123456789abcdef', 8176, false],
  ['amd-rx9070', 'AMD 1002:7550', '0000:03:00.0', 0, false],
  ['amd-phoenix', 'AMD gfx1103 (1002:15bf)', '0000:64:00.0', 29_977, true],
  ['amd-strixpoint', 'AMD gfx1150 (1002:150e)', '0000:c1:00.0', 15_679, true],
  ['amd-vangogh', 'AMD Custom GPU 0405', '0000:04:00.0', 8192, true],
] as const)('%s is one %s', ([sample, name, uuid, memoryMib, isApu], { skip }) => {
  expect(gpusOf(sample, skip)).toMatchObject([
    { kind: 'amd', name, uuid, memoryMib, isSystemMemory: isApu, facts: { amd: { isIntegrated: isApu } } },
  ])
})

it('amd-mi210 has eight GPUs, whose ids are too large for a number', ({ skip }) => {
  const gpus = gpusOf('amd-mi210', skip)
  expect(gpus.map(({ name, facts }) => `${name} ${facts.amd?.rocm?.architecture}`)).toEqual(
    Array(8).fill('AMD Instinct MI210 gfx90a'),
  )
  expect(gpus.map(({ uuid }) => uuid)).toEqual([
    'GPU-1901ead3a2ecd4a6',
    'GPU-4344e78b718814cd',
    'GPU-51276ac12ce05db3',
    'GPU-93bb3629c01aea1c',
    'GPU-a3781b5a10fcf54a',
    'GPU-aea834aa2723eb57',
    'GPU-c34ec50444dd0a6d',
    'GPU-f83f06efb714e6cf',
  ])
})

it.for(['intel-a380-i915', 'intel-b580-6.16', 'intel-tigerlake'])('%s has no AMD GPU', (sample, { skip }) => {
  expect(gpusOf(sample, skip)).toEqual([])
})
