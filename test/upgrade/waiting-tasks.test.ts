import { writeFile } from 'node:fs/promises'
import { expect, it, onTestFinished } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { present } from '../../src/base/index.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { addWithFixedPort } from './support/upgrade-together.ts'

async function upgrade(machine: Machine): Promise<void> {
  await machine.crash()
  machine.install(TODAY)
  await machine.up()
}

it('2 real nodes: a task names its worker or keeper of another protocol, with the version and the step, and goes on after it', async () => {
  const release = present(RELEASES.at(-1), 'a release')
  const released = await ReleasedMachines.of(release)
  onTestFinished(() => released.end())
  const desk = await addWithFixedPort(released, 'desk')
  const laptop = await addWithFixedPort(released, 'laptop')
  await formMesh(laptop, [desk], () => undefined)
  const gate = `${released.folder}/gate`
  const script = `until [ -e ${gate} ]; do sleep 0.1; done`
  const running = await laptop.submit(['--keeper', 'here', '--on', 'desk'], script)
  const kept = await laptop.submit(['--keeper', 'desk', '--on', 'desk'], script)
  for (const id of [running, kept]) await untilTask(laptop, id, { state: 'running' })

  await upgrade(laptop)
  const queued = await laptop.submit(['--keeper', 'here', '--on', 'desk'], 'true')
  const sentence = new RegExp(`desk runs populi ${release.version},.*\`populi service restart\` there`)
  for (const id of [running, kept, queued])
    await expect
      .poll(async () => (await laptop.cli(['task', id])).replace(/\s+/g, ' '), PATIENT)
      .toMatch(sentence)

  await upgrade(desk)
  await writeFile(gate, '')
  for (const id of [running, kept, queued]) {
    await untilTask(laptop, id, { state: 'completed', starts: 1 })
    expect(await laptop.cli(['task', id, '--json'])).not.toContain('missingPath')
  }
})
