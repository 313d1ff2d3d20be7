/** Schedules and batches in a mesh that is updated machine by machine. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000
const ADD = ['schedule', 'add', 'note', '--cron', '0 0 29 2 *', '--on', 'attic', '--', 'echo', 'scheduled']

describe.each(BEFORE_0_2)('a leader and worker of version $version', (release) => {
  let released: ReleasedMachines
  let attic: Machine
  let desk: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    attic = released.add('attic')
    desk = released.add('desk', TODAY)
    await formMesh(attic, [desk], () => undefined)
    await desk.expectRuns(attic)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  it(
    '2 real nodes: it runs an array, and then the task that comes after it',
    async () => {
      const lines = join(released.folder, 'lines')
      const options = ['--on', 'attic', '--env', `LINES_FILE=${lines}`]
      const script = 'echo "step$POPULI_ARRAY_INDEX" >> "$LINES_FILE"'
      const array = await desk.submit([...options, '--array', '1-3', '--at-once', '1'], script)
      await desk.cli(['wait', await desk.submit([...options, '--after', array], script)])
      expect(await readFile(lines, 'utf8')).toBe('step1\nstep2\nstep3\nstep\n')
    },
    STEP_MS,
  )

  it(
    '2 real nodes: a schedule is refused until that machine is updated, and then runs there',
    async () => {
      await expect(desk.cli(ADD)).rejects.toThrow('do not know it: attic')
      await desk.expectRuns(attic)
      attic.install(TODAY)
      await attic.end('SIGTERM')
      await attic.up()
      await expect.poll(() => desk.cli(ADD), PATIENT).toContain('on attic')
      expect(await desk.cli(['schedule', 'run', '-f', 'note'])).toBe('scheduled\n')
    },
    STEP_MS,
  )
})
