/** Version 0.2 stored the failed members of an array in another form than all later ones. */
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'
import { addWithFixedPort, upgradeTogether } from './support/upgrade-together.ts'

it.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))(
  '2 real nodes: an array of version $version goes on after the upgrade, with its failures',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const attic = await addWithFixedPort(released, 'attic')
    const desk = released.add('desk')
    await formMesh(attic, [desk], () => undefined)
    await desk.expectRuns(attic)
    const ran = join(released.folder, 'ran')
    const go = join(released.folder, 'go')
    const script = `i=$POPULI_ARRAY_INDEX; echo $i >> ${ran}; [ $i -lt 4 ] || until [ -e ${go} ]; do sleep 0.1; done; [ $i = 3 -o $i -gt 4 ]`
    const array = await desk.submit(['--on', 'attic', '--array', '1-6', '--at-once', '1'], script)
    await expect.poll(() => readFile(ran, 'utf8').catch(() => ''), PATIENT).toBe('1\n2\n3\n4\n')
    await desk.cli(['admin', 'maintenance', 'attic'])
    await mkdir(go)
    const listFailed = async () => JSON.parse(await desk.cli(['tasks', '--state', 'failed', '--json']))
    await expect.poll(listFailed, PATIENT).toHaveLength(3)

    await upgradeTogether([attic, desk])
    await desk.cli(['admin', 'maintenance', 'attic', '--off'])
    await expect(desk.cli(['wait', array])).rejects.toThrow()
    expect(await desk.cli(['logs', array])).toContain('--array 1-2,4\n')
    expect(await readFile(ran, 'utf8')).toBe('1\n2\n3\n4\n5\n6\n')
  },
  600_000,
)
