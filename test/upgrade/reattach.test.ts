import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import { NIGHTLY } from '../nightly.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

it.each(RELEASES)(
  '2 real nodes: the task of a submitter of version $version outlives its worker’s node',
  NIGHTLY,
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const [desk, attic] = [released.add('desk'), released.add('attic', TODAY)]
    // Versions before 0.3 bind no task, so its lease has to outlast the restart.
    for (const machine of [desk, attic]) machine['env']['POPULI_LEASE_TTL_MS'] = '120000'
    await formMesh(desk, [attic], () => undefined)
    const gate = join(released.folder, 'gate')
    const script = `echo one; until [ -e ${gate} ]; do sleep 0.1; done; echo two`
    const { taskId } = JSON.parse(
      await desk.cli(['submit', '--json', '--on', 'attic', '--', 'sh', '-c', script]),
    )
    await untilTask(desk, taskId, { state: 'running' })

    await attic.crash()
    await attic.up()
    expect(await attic.status()).toMatchObject({ runningHere: 1 })
    writeFileSync(gate, '')

    await untilTask(desk, taskId, { state: 'completed', node: 'attic', attempts: 1 })
    expect(await desk.cli(['logs', taskId])).toBe('one\ntwo\n')
  },
)
