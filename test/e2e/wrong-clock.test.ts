/** Real nodes whose wall clock is wrong. A preloaded module shifts `Date.now` in their processes; file times stay those of the kernel. */

import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { DAY_MS } from '../../src/base/index.ts'
import { NIGHTLY } from '../nightly.ts'
import { PATIENT, untilConnected, untilLeader, untilTask } from './support/conditions.ts'

const YEAR_MS = 365 * DAY_MS

it('2 nodes in a mesh that was founded decades ago by its clock: results outlast every wrong date', {
  ...NIGHTLY,
  timeout: 600_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-clock-'))
  const [project, preload, shift] = [
    join(folder, 'project'),
    join(folder, 'clock.cjs'),
    join(folder, 'shift'),
  ]
  const shiftClock = (ms: number): void => writeFileSync(shift, String(ms))
  writeFileSync(
    preload,
    `const { now } = Date; Date.now = () => now() + Number(require('fs').readFileSync(${JSON.stringify(shift)}))`,
  )
  mkdirSync(project)
  const desk = new DemoNode(folder, 'desk', {}, undefined, ['env', `NODE_OPTIONS=--require ${preload}`])
  const nas = new DemoNode(folder, 'nas')
  onTestFinished(async () => {
    await Promise.all([desk.end('SIGKILL'), nas.end('SIGKILL')])
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })
  shiftClock(-50 * YEAR_MS)
  await desk.cli(['init', '--node-id', 'desk'])
  shiftClock(0)
  await desk.up()
  await untilLeader([desk])
  await nas.cli(['join', JSON.parse(await desk.cli(['invite', '--json'])).invite, '--node-id', 'nas'])
  await nas.up()
  await untilConnected([desk, nas])

  const command = ['sh', '-c', 'echo weights >model.pt; echo saved; sleep 600']
  const { taskId } = JSON.parse(
    await nas.cli(['submit', '--json', '--files', '--on', 'desk', '--', ...command], '', project),
  )
  await expect.poll(() => nas.cli(['logs', taskId]), PATIENT).toContain('saved')
  await nas.cli(['cancel', taskId])
  await untilTask(nas, taskId, { state: 'cancelled' })
  const held = (): string[] => globSync(join(desk.dataDir, 'files/held/*/manifest'))
  const expectKept = async (): Promise<void> => {
    await desk.cli(['files', '--delete'])
    expect(held()).toHaveLength(1)
  }
  shiftClock(20 * YEAR_MS)
  await expectKept()

  await desk.end('SIGKILL')
  shiftClock(-55 * YEAR_MS)
  expect(await desk.call(['up'])).toMatchObject({
    code: 5,
    err: expect.stringContaining('the clock of this machine shows'),
  })
  shiftClock(60 * DAY_MS)
  await desk.up()
  await expectKept()
  shiftClock(0)
  for (const manifest of held()) utimesSync(manifest, 0, 0)
  await expectKept()

  await untilConnected([desk, nas])
  await nas.cli(['files', taskId, '--get'], '', project)
  expect(readFileSync(join(project, 'model.pt'), 'utf8')).toBe('weights\n')
})
