/** What a data folder has since version 0.3: a task history, snapshots, kept tasks and secrets. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_3, SINCE_0_4 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilAllSee, untilConnected } from '../e2e/support/conditions.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'
import { addWithFixedPort, upgradeTogether } from './support/upgrade-together.ts'

const TESTED = selectOldestAndNewest(SINCE_0_3)

describe.each(TESTED)('3 real nodes: a laptop, its keeper and a worker of version $version', (release) => {
  let released: ReleasedMachines
  let desk: Machine
  let laptop: Machine
  let attic: Machine
  const hasGrace = SINCE_0_4.includes(release)

  const pathOf = (name: string, file = '') => join(released.folder, `project-${name}`, file)

  /** Submits a folder of its own with a secret, and edits the folder afterwards. */
  async function submit(name: string, keeper: string): Promise<void> {
    await mkdir(pathOf(name))
    await writeFile(pathOf(name, 'config'), 'submitted ')
    const options = ['--name', name, '--keeper', keeper, '--on', 'attic', '--files', '--secret', 'TOKEN']
    if (hasGrace) options.push('--grace', '7s')
    const script = '{ cat config; echo "$TOKEN"; } >result'
    await laptop.cli(['submit', ...options, '--', 'sh', '-c', script], '', pathOf(name))
    await writeFile(pathOf(name, 'config'), 'edited ')
  }

  async function expectResult(name: string): Promise<void> {
    await laptop.cli(['wait', name])
    expect(await laptop.task(name)).toMatchObject({ state: 'completed', starts: 1 })
    expect(await readFile(pathOf(name, 'result'), 'utf8')).toBe('submitted hf_0123456789\n')
  }

  async function expectWithOptions(name: string): Promise<void> {
    await expectResult(name)
    if (hasGrace) expect(await laptop.task(name)).toMatchObject({ demand: { resources: { grace: 7000 } } })
  }

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    desk = await addWithFixedPort(released, 'desk')
    laptop = released.add('laptop', released.program, 0, { VOX_MESH_DEVICE_CLASS: 'laptop' })
    attic = released.add('attic')
    await formMesh(desk, [laptop, attic], () => undefined)
    await untilConnected([desk, laptop, attic])
    await laptop.cli(['secret', 'set', 'TOKEN'], 'hf_0123456789')
    await submit('ended', 'desk')
    await expectResult('ended')
    await desk.cli(['admin', 'maintenance', 'attic'])
    await untilAllSee([desk, laptop], 'attic', { orders: { maintenance: true } })
    await submit('kept', 'desk')
    await submit('snapshot', 'here')
    await upgradeTogether([desk, laptop, attic])
    await desk.cli(['admin', 'maintenance', 'attic', '--off'])
  })

  afterAll(() => released?.end())

  it('the history has a task that ended before the upgrade', async () => {
    expect(JSON.parse(await desk.cli(['tasks', 'ended', '--json']))).toMatchObject([{ state: 'completed' }])
  })

  it('a task that waited at the keeper has its files, its options and its secret', () =>
    expectWithOptions('kept'))
  it('a task that waited on the laptop has its snapshot, its options and its secret', () =>
    expectWithOptions('snapshot'))

  it('a retry of a task that the keeper had has its options and the stored secret', async () => {
    await writeFile(pathOf('ended', 'config'), 'submitted ')
    await rm(pathOf('ended', 'result'))
    await laptop.cli(['retry', 'ended'])
    await expectWithOptions('ended')
  })
})
