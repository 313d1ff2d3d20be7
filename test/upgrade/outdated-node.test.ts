/** The program has been upgraded, and the node of a release still runs. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { RELEASES, SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { VERSION } from '../../src/node/control/version.ts'
import { PATIENT } from './support/machine.ts'
import { PrintingTask } from './support/printing-task.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

describe.each(selectOldestAndNewest(RELEASES))('1 real node of version $version', (release) => {
  async function startDesk() {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up('--labels', 'kept')
    return { desk, folder: released.folder }
  }

  it('today’s commands do nothing and say to restart it, and `down` stops it', async () => {
    const { desk, folder } = await startDesk()
    desk.install(TODAY)
    const mark = join(folder, 'mark')
    const err = `populi: populi ${VERSION} is installed, but the node of this machine still runs version ${release.version}
  hint: run \`populi service restart --data-dir ${desk.dataDir}\`\n`
    const starting = ['run', 'submit', 'request'].map((command) => [command, '--', 'touch', mark])
    for (const words of [...starting, ['status'], ['logs', '17'], ['up']])
      expect(await desk.call(words, '', folder), words[0]).toEqual({ code: 4, out: '', err })
    expect(await desk.cli(['down'])).toBe('The node has stopped.\n')
    expect(existsSync(mark)).toBe(false)
  })

  it('`service restart` works without a service, keeps the flags and variables, and ends no task', async () => {
    const { desk, folder } = await startDesk()
    const task = await PrintingTask.submit(desk, [], join(folder, 'printed'))
    await task.expectOn('desk')
    desk.install(TODAY)
    const restart = desk.start(['service', 'restart'])
    let said = ''
    for (const stream of [restart.stdout, restart.stderr]) stream.on('data', (chunk) => (said += chunk))
    if (!SINCE_0_4.includes(release)) {
      await expect.poll(() => said, PATIENT).toContain('Waiting for 1 task')
      await task.letEnd()
    }
    await expect.poll(() => restart.exitCode, PATIENT).not.toBeNull()
    expect(said).toContain(`desk runs populi ${VERSION} in the background`)

    expect(await desk.cli(['service', 'restart'], '', folder)).toContain('in the background')
    expect(await desk.status()).toMatchObject({ version: VERSION, labels: ['kept'] })
    await task.end()
    expect(await desk.task(task.id)).toMatchObject({ exitCode: 3, starts: 1, finalResults: 1 })
    expect(await desk.cli(['logs', task.id])).toBe(await task.printed())
    await desk.expectRuns(desk)
  })
})
