import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { initNode } from '../../../src/library/index.ts'
import { createControlClient } from '../../../src/node/control/index.ts'
import { startNode } from '../../../src/node/index.ts'
import { cli } from '../../cli/support.ts'
import { FakeControl } from '../../node/control/fake-control.ts'
import { temporaryFolder } from '../../node/control/harness.ts'
import { LOOPBACK_FLAGS } from '../../node/support/declarations.ts'

async function aloneWith(flags: Readonly<Record<string, string>> = {}) {
  const dataDir = join(await temporaryFolder(), 'node')
  await initNode({ dataDir, nodeId: 'desk' })
  const { stop } = await startNode({ features: FEATURES, dataDir, flags: { ...LOOPBACK_FLAGS, ...flags } })
  onTestFinished(() => stop())
  return {
    populi: (line: string) =>
      cli([...line.split(' '), '--data-dir', dataDir], { deps: { connect: createControlClient } }),
    file: () => readFile(join(dataDir, 'populi.toml'), 'utf8'),
  }
}

it('1 real node: sleep-when-idle is off by default, allows waking, and is kept in populi.toml', async () => {
  const { populi, file } = await aloneWith()
  expect(JSON.parse((await populi('sleep-when-idle --json')).out)).toMatchObject({
    wakeable: false,
    sleepWhenIdleMs: 0,
  })
  const voters = async () => JSON.parse((await populi('status --json')).out).authority.voters
  await expect.poll(voters, { timeout: 30_000 }).toEqual(['desk'])
  expect(await populi('sleep-when-idle 20min')).toMatchObject({
    code: 0,
    out: expect.stringContaining('for 20 min.'),
    err: expect.stringContaining('this machine is a voter'),
  })
  expect(await file()).toMatch(/allow = true.*sleepWhenIdle = "20 min"/s)
  expect(await populi('sleep-when-idle 1h2m3s')).toMatchObject({ code: 0 })
  expect(await populi('sleep-when-idle 20')).toMatchObject({ code: 2, err: expect.stringContaining('20m') })
  expect(await populi('sleep-when-idle 5s')).toMatchObject({
    code: 2,
    err: expect.stringContaining('too short'),
  })
  expect(await populi('sleep-when-idle off')).toMatchObject({
    code: 0,
    out: expect.stringContaining('stays awake'),
  })
  expect(await file()).toMatch(/allow = true.*sleepWhenIdle = "off"/s)
})

it('1 real node: wakeable says that a flag overrides it, and wake refuses an unknown name', async () => {
  const { populi } = await aloneWith({ wakeable: 'off' })
  expect(await populi('wakeable on')).toMatchObject({ code: 1, err: expect.stringContaining('--wake-allow') })
  expect(await populi('wake desk')).toMatchObject({ code: 0, out: 'desk is awake already.\n' })
  expect((await populi('wake dsek --json')).out).toContain('task.no_such_node')
})

it.each(['cp attic:notes .', 'forward attic 80'])(
  '`%s` wakes only the machine that it names',
  async (line) => {
    const control = new FakeControl()
    const nodes = await control.nodes()
    const woken: string[] = []
    control.nodes = async () => nodes.map((node) => ({ ...node, isAsleep: true }))
    control.wake = async ({ node }) => void woken.push(node)
    control.onForward = () => Promise.reject(new Error('ends the command'))
    await cli(line.split(' '), { control })
    expect(woken).toEqual(['attic'])
  },
)
