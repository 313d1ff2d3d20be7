/** An upgrade gives secrets and ignored files to no worker that did not get them before. */
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_6 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT, untilConnected } from '../e2e/support/conditions.ts'
import { typedIn } from '../e2e/support/mesh.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'
import { addWithFixedPort, upgradeTogether } from './support/upgrade-together.ts'

const STEP_MS = 600_000

async function startWithWorker(released: ReleasedMachines): Promise<{ desk: Machine; box: Machine }> {
  const desk = await addWithFixedPort(released, 'desk')
  const box = released.add('box', released.program, 0, { VOX_MESH_LABELS: 'box' })
  await formMesh(desk, [], () => undefined)
  const invite = await vi.waitFor(() => desk.cli(['invite', '--role', 'worker']), PATIENT)
  await box.cli(['join', '-', '--node-id', 'box'], invite)
  await box.up()
  await untilConnected([desk, box])
  return { desk, box }
}

it.each(SINCE_0_6)(
  '2 real nodes: a worker that version $version has trusted still gets secrets, until it is confined',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const { desk, box } = await startWithWorker(released)
    await desk.cli(['secret', 'set', 'A'], 'hf_0123456789')
    await desk.cli(['guests', 'trust', 'box'])
    await upgradeTogether([desk, box])
    const run = ['run', '--label', 'box', '--secret', 'A', '--', 'printenv', 'A']
    expect(await desk.cli(run)).toBe('hf_0123456789\n')
    await desk.cli(['guests', 'confine', 'box'])
    await expect(desk.cli(run)).rejects.toThrow('guests trust box')
  },
  STEP_MS,
)

it.each(SINCE_0_6.filter(({ version }) => version === '0.6.0'))(
  '2 real nodes: no retry gives an untrusted worker the ignored file that a task of version $version has named',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const { desk, box } = await startWithWorker(released)
    const project = await mkdtemp(join(released.folder, 'project-'))
    await writeFile(join(project, 'key.json'), 'token')
    await writeFile(join(project, '.gitignore'), 'key.json\n')
    const typed = (line: string) => typedIn(project, desk, line.split(' '))
    const finish = async (line: string) => {
      const { out, err, code } = await typed(line)
      const ended = code === 0 ? await typed(`wait ${out.trim()}`) : { out: '', err }
      return { id: out.trim(), told: ended.out + ended.err }
    }
    const old = await finish('submit --files --label box -- cat key.json')
    expect(old.told).toContain('completed on box')

    await upgradeTogether([desk, box])
    await desk.cli(['guests', 'trust', 'box'])
    const again = await finish(`retry ${old.id}`)
    await desk.cli(['guests', 'confine', 'box'])
    for (const id of [old.id, again.id])
      for (const line of [`retry ${id}`, `retry --same-code ${id}`])
        expect((await finish(line)).told, line).toMatch(/key\.json.*guests trust box/s)
    expect((await finish(`retry --with key.json ${old.id}`)).told).toContain('completed on box')
  },
  STEP_MS,
)
