/** Folders, results and checkpoints of version 0.2 across an update. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { untilTask } from '../e2e/support/conditions.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))('version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let attic: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const [port] = await freePorts(1)
    desk = released.add('desk', released.program, port)
    attic = released.add('attic')
    await formMesh(desk, [attic], () => undefined)
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  function project(name: string) {
    const folder = join(released.folder, name)
    mkdirSync(folder)
    writeFileSync(join(folder, '.gitignore'), 'runs\n')
    writeFileSync(join(folder, 'notes'), 'first\n')
    const type = async (from: Machine, ...args: string[]) => (await from.cli(args, '', folder)).trim()
    return {
      folder,
      type,
      read: (path: string) => readFileSync(join(folder, path), 'utf8'),
      run: (from: Machine, on: Machine, script: string) =>
        type(from, 'run', '--on', on.name, '--files', '--', 'sh', '-c', script),
      /** Resolves when the script has run, while its task goes on. */
      running: async (from: Machine, on: Machine, options: string[], script: string) => {
        const id = await type(
          from,
          'submit',
          '--on',
          on.name,
          ...options,
          '--',
          'sh',
          '-c',
          `${script}; echo made; exec sleep 3000`,
        )
        await expect.poll(() => type(from, 'logs', id), PATIENT).toContain('made')
        return id
      },
    }
  }

  const CHECKPOINT = 'cat runs/model && exit; mkdir runs; echo step >runs/model; touch -d -1hour runs/model'
  const hasCheckpoint = (machine: Machine, id: string): Promise<void> =>
    expect
      .poll(() => readdirSync(join(machine.dataDir, 'files/checkpoints', id, 'complete')), PATIENT)
      .toEqual(['model'])

  it(
    '2 real nodes: its copies, results and checkpoints are used after the update',
    async () => {
      const { type, read, run, running } = project('updated')
      await run(desk, attic, 'mkdir runs node_modules; echo old >runs/log; echo built >node_modules/tool')
      const cancelled = await running(desk, attic, ['--files'], 'echo kept >waiting')
      await type(desk, 'cancel', cancelled)
      const training = project('training')
      const interrupted = await training.running(
        desk,
        attic,
        ['--checkpoint', 'runs', '--fallback', 'none'],
        CHECKPOINT,
      )
      await hasCheckpoint(desk, interrupted)
      for (const machine of [attic, desk]) {
        await machine.end(machine === attic ? 'SIGKILL' : 'SIGTERM')
        machine.install(TODAY)
        await machine.up()
      }
      await desk.expectRuns(attic)
      expect(await run(desk, attic, 'cat runs/log node_modules/tool')).toBe('old\nbuilt')
      await type(desk, 'files', cancelled, '--get')
      expect(read('waiting')).toBe('kept\n')
      await untilTask(desk, interrupted, { state: 'failed' })
      const again = await type(desk, 'retry', interrupted)
      await type(desk, 'wait', again)
      expect(await type(desk, 'logs', again)).toBe('step')
    },
    STEP_MS,
  )
})
