import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_3, SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT } from '../e2e/support/conditions.ts'
import { typedIn } from '../e2e/support/mesh.ts'
import { AmdTree } from '../gpu/amd-tree.ts'
import { compiler, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000
const gpusShape = z.array(
  z.looseObject({ nodeId: z.string(), gpus: z.array(z.unknown()), others: z.array(z.unknown()) }),
)

describe.skipIf(compiler === undefined).each(BEFORE_0_3)(
  'version $version with NVIDIA, beside AMD',
  (release) => {
    let tree: AmdTree
    let released: ReleasedMachines
    let attic: Machine
    let desk: Machine

    beforeAll(async () => {
      tree = new AmdTree().card(0)
      const fake = FakeDriver.buildIn(tree.root)
      released = await ReleasedMachines.of(release)
      attic = released.add('attic', undefined, 0, {
        POPULI_NVML_LIBRARY: fake.library,
        FAKE_NVML_SCENARIO: fake.scenario,
      })
      desk = released.add('desk', TODAY, 0, { POPULI_GPU_SYSTEM_ROOT: tree.root })
      await formMesh(attic, [desk], () => undefined)
    }, STEP_MS)

    afterAll(async () => {
      await released?.end()
      tree.remove()
    }, STEP_MS)

    const typed = (node: Machine, line: string) => typedIn(released.folder, node, line.split(' '))
    const errorOf = async (node: Machine, line: string): Promise<string> => {
      const { code, err } = await typed(node, line)
      expect(code).not.toBe(0)
      return err
    }

    it(
      '2 real nodes: it sees the card as one that it cannot use, and is given no work for that kind',
      async () => {
        const seen = async () =>
          (await attic.json(gpusShape, ['gpus'])).find(({ nodeId }) => nodeId === 'desk')
        await expect.poll(seen, PATIENT).toMatchObject({ gpus: [], others: [{}] })
        expect(await errorOf(attic, 'run --on desk --gpus 1 -- true')).toContain('fewer GPUs')
        expect((await typed(attic, 'run -q --gpus 1 -- printenv CUDA_VISIBLE_DEVICES')).out).toMatch(/^GPU-/)
        expect((await typed(desk, 'run -q --gpus 1 -- printenv CUDA_VISIBLE_DEVICES')).out).toMatch(/^GPU-/)
        expect((await typed(desk, 'run -q --gpu-kind amd -- printenv ROCR_VISIBLE_DEVICES')).out).toBe('0\n')
        expect(await errorOf(desk, 'run --on attic --gpu-kind amd -- true')).toContain('of another kind')
        expect(await errorOf(desk, 'submit --keeper attic --gpu-kind amd -- true')).toContain(
          'needs an update',
        )
        if (SINCE_0_2.includes(release))
          expect(await errorOf(desk, 'schedule add a --cron @daily --gpu-kind amd -- true')).toContain(
            'attic',
          )
        // The old node keeps running, and only the command line is new.
        attic.install(TODAY)
        expect(await errorOf(attic, 'run --gpu-kind amd -- true')).toContain('would ignore --gpu-kind')
      },
      STEP_MS,
    )
  },
)
