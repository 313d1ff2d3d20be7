import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_3 } from '../../bootstrap/testbeds/released/releases.ts'
import { interruptedRun } from '../e2e/support/interrupted-run.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(BEFORE_0_3)('version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    attic = released.add('attic')
    desk = released.add('desk', TODAY)
    await formMesh(attic, [desk], () => undefined)
    // The old node keeps running, and only the command line is new.
    attic.install(TODAY)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it.each(['worker', 'submitter'])(
    '2 real nodes: as the %s, it ends the command with SIGTERM after Ctrl-C',
    async (role) => {
      const [from, on] = role === 'worker' ? [desk, 'attic'] : [attic, 'desk']
      const { printed, ended } = await interruptedRun(from, ['--on', on], join(released.folder, 'flag'))
      expect(await ended).toBe('SIGINT')
      expect(printed.out).toBe('ready\n')
      expect(printed.err).toContain(`cancelled on ${on}: ended by SIGTERM`)
    },
    STEP_MS,
  )
})
