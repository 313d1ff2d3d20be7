/** The features of version 0.2 between a node of a release that has them and one of today's version. */

import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { VERSION } from '../../src/node/index.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

const STEP_MS = 600_000

const nodes = z.array(z.looseObject({ nodeId: z.string(), version: z.string().nullish() }))

const TESTED = selectOldestAndNewest(SINCE_0_2)

describe.each(TESTED)('a leader of version $version, and a node of today’s', (release) => {
  let released: ReleasedMachines
  let attic: Machine
  let desk: Machine

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    attic = released.add('attic')
    desk = released.add('desk', TODAY)
    await formMesh(attic, [desk], () => undefined)
    await Promise.all([desk.expectRuns(attic), attic.expectRuns(desk)])
  }, STEP_MS)

  afterAll(() => released?.end(), STEP_MS)

  const bothWays = (check: (from: Machine, to: Machine) => Promise<void>) =>
    Promise.all([check(desk, attic), check(attic, desk)])

  it('2 real nodes: `populi nodes` tells their versions apart', async () => {
    expect(VERSION).not.toBe(release.version)
    const seen = (await desk.json(nodes, ['nodes'])).map(({ nodeId, version }) => [nodeId, version])
    expect(Object.fromEntries(seen)).toEqual({ attic: release.version, desk: VERSION })
  })

  it('2 real nodes: each sends a folder and input to the other, and gets the results', async () => {
    await bothWays(async (from, to) => {
      const project = join(released.folder, `project-of-${from.name}`)
      await mkdir(project)
      await writeFile(join(project, 'data'), 'file\n')
      const run = ['run', '--files', '--on', to.name, '--', 'sh', '-c', 'cat data - > result']
      await from.cli(run, 'input\n', project)
      expect(await readFile(join(project, 'result'), 'utf8')).toBe('file\ninput\n')
    })
  })

  it('2 real nodes: each sends many windows of input to the other, and gets them back as output', async () => {
    const input = Array.from({ length: 1_000_000 }, (_, line) => line).join('\n')
    await bothWays(async (from, to) => {
      const output = await from.cli(['run', '-q', '--on', to.name, '--', 'cat'], input)
      expect(output === input).toBe(true)
    })
  })

  it('2 real nodes: each gets the artifacts of a task on the other', async () => {
    await bothWays(async (from, to) => {
      const id = await from.submit(['--on', to.name], 'echo 0.25 > "$POPULI_ARTIFACTS/loss"')
      await from.cli(['wait', id])
      await expect.poll(() => from.cli(['artifacts', id, 'loss']), PATIENT).toBe('0.25\n')
    })
  })

  it('2 real nodes: each writes a schedule that the other runs', async () => {
    await bothWays(async (from, { name }) => {
      await from.cli(['schedule', 'add', name, '--cron', '0 0 29 2 *', '--on', name, '--', 'echo', name])
      expect(await from.cli(['schedule', 'run', '-f', name])).toBe(`${name}\n`)
    })
  })

  it('2 real nodes: the old one follows a switch for all machines', async () => {
    for (const on of [false, true]) {
      const change = { name: 'remote', on, everywhere: true } as const
      const { told } = await controlClient(desk.dataDir).switches({ change })
      expect(told?.machines).toMatchObject([{ node: 'attic', outcome: 'obeyed' }])
    }
  })

  it('3 machines: today’s version admits an old one with its own key, and the old leader confirms its expulsion', async () => {
    const names = async () => (await attic.json(nodes, ['nodes'])).map(({ nodeId }) => nodeId)
    const { invite } = await desk.json(z.looseObject({ invite: z.string() }), ['invite', '--role', 'worker'])
    await released.add('rented').cli(['join', '-', '--node-id', 'rented'], invite)
    await expect.poll(names, PATIENT).toContain('rented')
    expect(await desk.json(z.unknown(), ['expel', 'rented', '--yes'])).toMatchObject({
      confirmed: ['attic'],
      outdated: [],
    })
    expect(await names()).not.toContain('rented')
  })
})
