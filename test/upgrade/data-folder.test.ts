import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { BEFORE_0_3, RELEASES, SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { isShortRun, NIGHTLY } from '../nightly.ts'
import { LegacyProgram } from './support/legacy-program.ts'
import { PrintingTask } from './support/printing-task.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const LINES = 20_000
const checked = z.looseObject({ damage: z.array(z.string()) })

/** `stored-results` and `worker-copies` open the folders of 0.4 and later too, so the default stage has only the newest of those here. */
const TESTED = isShortRun() ? RELEASES.filter((one) => !SINCE_0_4.slice(0, -1).includes(one)) : RELEASES

describe.each(TESTED)('a data folder of version $version', (release) => {
  let released: ReleasedMachines

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
  })

  afterAll(() => released?.end())

  for (const signal of ['SIGTERM', 'SIGKILL'] as const)
    it(`1 real node ended by ${signal} during a task: today’s version opens its folder without damage or loss, and the tasks go on`, {
      timeout: 600_000,
      ...(signal === 'SIGTERM' && NIGHTLY),
    }, async () => {
      const node = released.add(signal.toLowerCase())
      await node.cli(['init', '--node-id', node.name])
      await node.up()
      await node.cli(['run', '-q', '--', 'seq', `${LINES}`])
      const failed = await node.submit([], 'echo no >&2; exit 4')
      await expect(node.cli(['wait', failed])).rejects.toThrow('ended with 4')
      const legacy = await LegacyProgram.join(node, [node])
      try {
        const running = await PrintingTask.submit(node, [], join(released.folder, `${node.name}-running`))
        await running.expectOn(node.name)
        await node.cli(['admin', 'maintenance', node.name])
        const queued = await node.submit([], 'echo at last')
        await released.add(`${node.name}-old`).join(node)
        const past = await node.past()
        expect(past.output.split('\n')).toHaveLength(LINES + 1)
        await node.end(signal)

        node.install(TODAY)
        expect(await node.json(checked, ['store', 'check'])).toMatchObject({ damage: [] })
        await node.up()
        await node.expectPast(past)
        expect(existsSync(join(node.dataDir, 'scope-root.key'))).toBe(false)
        const isOpenToOtherAccounts = (await node.call(['doctor'])).out.includes('facade.otherAccounts')
        expect(isOpenToOtherAccounts).toBe(BEFORE_0_3.includes(release))
        await legacy.expectKnown()
        await released.add(`${node.name}-new`, TODAY).join(node)
        await node.expectWaits(queued)
        await node.cli(['admin', 'maintenance', node.name, '--off'])
        await node.cli(['wait', queued])
        expect(await node.cli(['logs', queued])).toBe('at last\n')
        await running.expectOn(node.name)
        await running.end()
        expect(await node.task(running.id)).toMatchObject({ exitCode: 3, starts: 2, finalResults: 1 })
        expect(await node.cli(['logs', running.id])).toMatch(await running.printedLast())

        await node.end('SIGTERM')
        node.install(released.program)
        const refused = await node.call(['up', '--peer-port', '0', '--facade-port', '0', '--json'])
        expect(refused.out + refused.err).toMatch(/store\.version|config\.unknown_key/)
      } finally {
        await legacy.end()
      }
    })
})
