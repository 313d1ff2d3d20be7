import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))('version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    desk = released.add('desk', TODAY)
    attic = released.add('attic')
    await formMesh(desk, [attic], () => undefined)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it(
    '2 real nodes: no task is bound to it, and its task fails when it is lost',
    async () => {
      await desk.expectRuns(attic)
      const given = await desk.submit(['--on', 'attic'], 'sleep 600')
      const taken = await attic.submit(['--on', 'desk'], 'sleep 600')
      await untilTask(attic, taken, { state: 'running' })
      await untilTask(desk, given, { state: 'running' })
      expect(await desk.task(given)).not.toHaveProperty('bound')

      await attic.end('SIGKILL')
      await expect
        .poll(() => desk.task(given), PATIENT)
        .toMatchObject({ state: 'failed', reason: 'worker_lost' })
      await attic.up()
      await attic.cli(['cancel', taken])
    },
    STEP_MS,
  )
})
