/** A real worker with two fake cards, whose device files are plain files in a folder that stands for the root. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { PATIENT } from './support/conditions.ts'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'

describe.runIf(canRunLaptopAndDesk() && compiler !== undefined)('2 real nodes, 2 cards', () => {
  let root: string
  let mesh: LaptopAndDesk

  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), 'populi-nvml-'))
    chmodSync(root, 0o755)
    const fake = FakeDriver.buildIn(root)
    mkdirSync(join(root, 'dev'))
    for (const [index, { uuid }] of DEVICES.entries()) {
      // The number of a device file need not be the card's index.
      const minor = 1 - index
      const folder = join(root, `proc/driver/nvidia/gpus/0000:0${index + 1}:00.0`)
      mkdirSync(folder, { recursive: true })
      writeFileSync(join(folder, 'information'), `GPU UUID: \t ${uuid}\nDevice Minor: \t ${minor}\n`)
      writeFileSync(join(root, `dev/nvidia${minor}`), `card${index} `)
    }
    mesh = await new LaptopAndDesk('allowed', {
      POPULI_NVML_LIBRARY: fake.library,
      FAKE_NVML_SCENARIO: fake.scenario,
      POPULI_GPU_SYSTEM_ROOT: root,
    }).start()
    await vi.waitFor(async () => expect(await mesh.laptop.cli(['gpus'])).toMatch(/A100 +free/), PATIENT)
  })

  afterAll(async () => {
    await mesh.end()
    rmSync(root, { recursive: true, force: true })
  })

  const [INDICES, A100] = ['--gpu-model A100 --env CUDA_DEVICE_ORDER=PCI_BUS_ID', DEVICES[1].uuid]

  it.each([
    ['--same-path --gpu-model A100', `card1 ${A100} ${A100}`],
    [`--same-path ${INDICES}`, `card1 0 ${A100}`],
    ['--same-path --gpus 2 --env CUDA_DEVICE_ORDER=PCI_BUS_ID', /^card1 card0 (0,1|1,0) /],
    ['--same-path', 'void'],
    [`--no-same-path ${INDICES}`, 'card1 card0 1 1'],
  ])('with %s, the device files and variables are %s', async (options, seen) => {
    const user = mesh.openShell()
    await user.does(
      `echo 'cat "$1"/dev/nvidia?; echo $CUDA_VISIBLE_DEVICES $NVIDIA_VISIBLE_DEVICES' >look.sh`,
    )
    const out = await user.out(`populi run --on desk --files ${options} -- sh look.sh ${root}`)
    expect(out).toEqual(typeof seen === 'string' ? seen : expect.stringMatching(seen))
  })
})
