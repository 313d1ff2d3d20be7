/** Arrays and reservations between version 0.2 and today's. */
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { present } from '../../src/base/index.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

let released: ReleasedMachines
let attic: Machine
let desk: Machine

beforeAll(async () => {
  released = await ReleasedMachines.of(
    present(
      RELEASES.find(({ version }) => version === '0.2.0'),
      'version 0.2.0',
    ),
  )
  attic = released.add('attic')
  desk = released.add('desk')
  await formMesh(attic, [desk], () => undefined)
  await desk.expectRuns(attic)
}, STEP_MS)

afterAll(() => released?.end(), STEP_MS)

it(
  '2 real nodes: an array of version 0.2 goes on after the update of its submitter, with its failures',
  async () => {
    const [ran, go] = [join(released.folder, 'ran'), join(released.folder, 'go')]
    const script = `i=$POPULI_ARRAY_INDEX; echo $i >> ${ran}; [ $i -lt 4 ] || until [ -e ${go} ]; do sleep 0.1; done; [ $i = 3 -o $i -gt 4 ]`
    const array = await desk.submit(['--on', 'attic', '--array', '1-6', '--at-once', '1'], script)
    await expect.poll(() => readFile(ran, 'utf8').catch(() => ''), PATIENT).toBe('1\n2\n3\n4\n')
    desk.install(TODAY)
    await desk.end('SIGTERM')
    await desk.up()
    await mkdir(go)
    await expect(desk.cli(['wait', array])).rejects.toThrow()
    expect(await desk.cli(['logs', array])).toContain('--array 1-2,4\n')
    expect(await readFile(ran, 'utf8')).toBe('1\n2\n3\n4\n5\n6\n')
  },
  STEP_MS,
)

it(
  '2 real nodes: a worker of version 0.2 runs the members of --each, and no task with a reservation',
  async () => {
    expect(await desk.cli(['run', '--on', 'attic', '--each', '-', '--', 'echo'], 'a b\nc\n')).toBe('a b\nc\n')
    await expect(desk.cli(['run', '--on', 'attic', '--cores', '1', '--', 'true'])).rejects.toThrow(
      'cannot reserve',
    )
  },
  STEP_MS,
)
