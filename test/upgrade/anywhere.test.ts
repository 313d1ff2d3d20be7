import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))('version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let nas: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    desk = released.add('desk', TODAY)
    nas = released.add('nas', TODAY)
    attic = released.add('attic')
    await formMesh(desk, [nas, attic], () => undefined)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it(
    '3 real nodes: its tasks stay private, it is named as missing, and it runs the task of a keeper',
    async () => {
      await desk.expectRuns(attic)
      const own = await attic.submit(['--on', 'desk'], 'sleep 600')
      await untilTask(attic, own, { state: 'running' })

      const { unasked } = JSON.parse(await desk.cli(['tasks', '--mesh', '--json']))
      expect(unasked).toEqual([{ node: 'attic', why: `populi ${release.version} there needs an update` }])
      await expect(desk.cli(['logs', own])).rejects.toThrow('the tasks of attic are missing')
      await expect(desk.submit(['--keeper', 'attic'], 'true')).rejects.toThrow('needs an update')
      const kept = await desk.submit(['--keeper', 'nas', '--on', 'attic'], 'echo kept')
      expect(await desk.cli(['logs', '-f', kept])).toBe('kept\n')
      await attic.cli(['cancel', own])
    },
    STEP_MS,
  )
})
