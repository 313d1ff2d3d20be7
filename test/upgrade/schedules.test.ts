/** Schedules are signed, so they stay as the released version has written them: in its data directory and in its backup. */

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { SINCE_0_2, SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilLeader } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

/** For version 0.2 the day or the weekday was enough in this pattern. For later ones both must fit. */
const CRON = '0 0 */28 2 mon'

const schedulesShape = z.object({
  version: z.number(),
  nextUnixMs: z.number(),
  settings: z.object({ cron: z.string(), demand: z.object({ resources: z.looseObject({}).optional() }) }),
})
const backupShape = z.object({ rows: z.record(z.string(), z.number()), digest: z.string() })

describe.each(selectOldestAndNewest(SINCE_0_2))('the schedules of version $version', (release) => {
  const hasOptions = SINCE_0_4.includes(release)
  const options = hasOptions ? ['--grace', '7s', '--restart', 'never'] : []
  const add = ['schedule', 'add', 'typed', '--cron', '0 0 29 2 *', '--cpus', '1', ...options, '--', 'true']
  let released: ReleasedMachines
  let desk: Machine
  let file: string
  let shown: z.output<typeof schedulesShape>
  let backup: z.output<typeof backupShape>

  const show = (machine: Machine, name: string) => machine.json(schedulesShape, ['schedule', 'show', name])

  async function withBackup(machine: Machine, ...command: readonly string[]) {
    const args = [...command, join(released.folder, 'mesh.backup'), '--json', '--passphrase-file', '-']
    return backupShape.parse(JSON.parse(await machine.cli(args, 'tiger maple canoe violin\n')))
  }

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    desk = released.add('desk')
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    file = join(released.folder, 'mesh.toml')
    const lines = [
      '[schedules.note]',
      `cron = "${CRON}"`,
      'zone = "Europe/Berlin"',
      'on = "desk"',
      'timeout = "2h"',
      'env = { WORD = "kept" }',
      'command = ["sh", "-c", "echo $WORD"]',
      ...(hasOptions ? ['grace = "7s"', 'restart = "never"'] : []),
    ]
    await writeFile(file, lines.join('\n'))
    await desk.cli(['apply', file, '--yes'])
    await desk.cli(add)
    shown = await show(desk, 'note')
    backup = await withBackup(desk, 'backup')
    await desk.end('SIGKILL')
  })

  afterAll(() => released?.end())

  async function expectUnchanged(machine: Machine): Promise<void> {
    await machine.up()
    await untilLeader([machine], 'desk')
    const demand = hasOptions ? { resources: { grace: 7000, restart: 'never' } } : {}
    expect(await show(machine, 'note')).toEqual({ ...shown, settings: { ...shown.settings, demand } })
    expect(await machine.json(z.unknown(), ['apply', file])).toMatchObject({ changes: 0 })
    await machine.cli(add)
    expect(await show(machine, 'typed')).toMatchObject({ version: 1 })
  }

  it('1 real node after SIGKILL: they have their options and times and run, and `apply` and `add` change nothing', async () => {
    desk.install(TODAY)
    await expectUnchanged(desk)
    expect(await desk.cli(['schedule', 'run', '-f', 'note'])).toBe('kept\n')
  })

  it('1 real node: the same holds after `restore`, which has read back every row of the backup', async () => {
    await desk.end('SIGKILL')
    const restored = released.add('new-disk', TODAY)
    expect(backup.rows).toMatchObject({ schedule: 2 })
    expect(await withBackup(restored, 'restore', '--yes')).toEqual(backup)
    await expectUnchanged(restored)
  })
})
