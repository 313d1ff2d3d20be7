import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import { NIGHTLY } from '../nightly.ts'
import { PATIENT } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'
import { addWithFixedPort, upgradeTogether } from './support/upgrade-together.ts'

it.each(SINCE_0_4)(
  '2 real nodes: a task under the guardian of version $version outlives the upgrade of both, and a later restart',
  NIGHTLY,
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = await addWithFixedPort(released, 'desk')
    const attic = released.add('attic')
    await formMesh(desk, [attic], () => undefined)
    const gate = join(released.folder, 'gate')
    const script = `echo one; until [ -e ${gate} ]; do sleep 0.1; done; echo two`
    const taskId = await desk.submit(['--on', 'attic', '--grace', '7s', '--timeout', '1h'], script)
    await expect.poll(() => desk.cli(['logs', taskId]), PATIENT).toBe('one\n')

    await upgradeTogether([desk, attic], (machine) => machine.crash())
    expect(await attic.status()).toMatchObject({ runningHere: 1 })
    // The data directory is converted now, but the guardian still has the state in its own format.
    await attic.crash()
    await attic.up()
    expect(await attic.status()).toMatchObject({ runningHere: 1 })
    await desk.expectRuns(attic)
    const { err } = await desk.call(['queue', taskId, '--timeout', '2h'])
    expect(err.includes('attic has started it before its upgrade')).toBe(!release.version.startsWith('0.7.'))
    writeFileSync(gate, '')

    const demand = { resources: { grace: 7000 } }
    await untilTask(desk, taskId, { state: 'completed', node: 'attic', attempts: 1, starts: 1, demand })
    expect(await desk.cli(['logs', taskId])).toBe('one\ntwo\n')
  },
)
