import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineFeature, type Feature } from '../../src/features/feature.ts'
import { ALL_CALLS, FEATURES } from '../../src/features/index.ts'
import { CORE_CALLS, createControlClient, defineCall, NO_AUDIT } from '../../src/node/control/index.ts'
import { initNode, joinNode, startNode } from '../../src/node/index.ts'
import { ALL } from '../../src/node/roles/index.ts'
import { cli } from '../cli/support.ts'
import { REQUEST, temporaryFolder } from '../node/control/harness.ts'
import { LOOPBACK_FLAGS } from '../node/support/declarations.ts'
import { GREET_CALLS, greetFeature } from './sample/index.ts'

/** Two real nodes. Attic lends itself, and has this `populi.toml`. */
async function deskAndAttic(features: readonly Feature[], toml = '', ofAttic = features) {
  const folder = await temporaryFolder()
  const [desk, attic] = [join(folder, 'desk'), join(folder, 'attic')]
  const start = async (dataDir: string) => {
    const node = await startNode({
      dataDir,
      features: dataDir === attic ? ofAttic : features,
      flags: { ...LOOPBACK_FLAGS, lend: true },
    })
    onTestFinished(() => node.stop())
  }
  await initNode({ dataDir: desk, nodeId: 'desk' }, features)
  await start(desk)
  const client = createControlClient(desk, CORE_CALLS)
  const { invite } = await client.invite({ ttlMs: 600_000 })
  await joinNode({ dataDir: attic, nodeId: 'attic', invite }, features)
  await writeFile(join(attic, 'populi.toml'), toml)
  await start(attic)
  await expect.poll(async () => (await client.plan({ ...REQUEST, on: 'attic' })).node).toBe('attic')
  const populi = (...words: string[]) =>
    cli(['--data-dir', desk, ...words], { features, cwd: folder, deps: { connect: createControlClient } })
  return { desk, populi }
}

test('2 machines without any feature: a task runs on the other one, and the calls of features are unknown', async () => {
  const { desk, populi } = await deskAndAttic([])
  const ended = await populi('run', '--on', 'attic', '--', 'echo', 'from afar')
  expect(ended, ended.err).toMatchObject({ code: 0, out: 'from afar\n' })
  expect(await createControlClient(desk, CORE_CALLS).tasks()).toMatchObject([
    { node: 'attic', state: 'completed' },
  ])
  await expect(createControlClient(desk, ALL_CALLS).overview()).rejects.toMatchObject({
    code: 'wire.unknown_type',
  })
})

test('2 machines: one more entry in the list gives a command, a call with its audit entry, a request and a setting', async () => {
  const { populi } = await deskAndAttic([...FEATURES, greetFeature], 'greet.word = "ahoy"')
  expect(await populi('greet', 'attic')).toMatchObject({ code: 0, out: 'ahoy, desk\n' })
  expect((await populi('audit')).out).toMatch(/command line.*greet\.send.*attic/)
  expect((await populi('--help', '--all')).out).toContain('greet a machine')
  expect((await populi('up', '--help', '--all')).out).toContain('--greet-word')
})

test('2 machines: the entry also gives a task option, with a variable', async () => {
  const { populi } = await deskAndAttic([...FEATURES, greetFeature], 'greet.word = "ahoy"')
  const greet = (...options: string[]) => populi('run', ...options, '--', 'printenv', 'GREETING')

  expect((await greet('--greet', 'all', '--on', 'desk')).out).toBe('hello, all\n')
  expect((await greet('--greet', 'all', '--on', 'attic')).out).toBe('ahoy, all\n')
})

const loading =
  <Handlers>(handlers: Handlers) =>
  async () => ({ create: () => ({ handlers }) })

// `npm run types` fails when one of the marked declarations compiles.
void (() => [
  defineCall({ route: 'GET /v1/a', output: z.string(), roles: ALL, audit: NO_AUDIT }),
  // @ts-expect-error no roles
  defineCall({ route: 'GET /v1/a', output: z.string(), audit: NO_AUDIT }),
  // @ts-expect-error no audit entry
  defineCall({ route: 'GET /v1/a', output: z.string(), roles: ALL }),
  defineFeature({ name: 'a', calls: GREET_CALLS, load: loading({ greet: () => 'hello' }) }),
  // @ts-expect-error no handler
  defineFeature({ name: 'a', calls: GREET_CALLS, load: loading({}) }),
  // @ts-expect-error a handler with another answer
  defineFeature({ name: 'a', calls: GREET_CALLS, load: loading({ greet: () => 1 }) }),
])
