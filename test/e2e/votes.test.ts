/** The votes of a household: a laptop founds the mesh, and a desktop and a second laptop join. */
import { appendFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { enrol } from '../../bootstrap/testbeds/form-mesh.ts'
import { ran } from './support/mesh.ts'

let folder: string
let laptop: DemoNode
let desk: DemoNode
let spare: DemoNode

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-votes-'))
  laptop = new DemoNode(folder, 'laptop', { VOX_MESH_DEVICE_CLASS: 'laptop' })
  desk = new DemoNode(folder, 'desk', { VOX_MESH_DEVICE_CLASS: 'desktop' })
  spare = new DemoNode(folder, 'spare', { VOX_MESH_DEVICE_CLASS: 'laptop' })
})

afterAll(async () => {
  await Promise.all([laptop, desk, spare].map((node) => node.end('SIGKILL')))
  await rm(folder, { recursive: true, force: true })
})

const authorityAt = async (node: DemoNode) => (await node.status()).authority
const expectVoters = (...names: readonly string[]) =>
  expect.poll(async () => (await authorityAt(desk)).voters.toSorted()).toEqual(names)

it('2 real nodes: the only vote moves from the laptop that founded the mesh to the desktop', async () => {
  await laptop.cli(['init', '--node-id', 'laptop'])
  await laptop.up()
  await enrol(laptop, desk)
  await desk.up()
  await expect.poll(() => authorityAt(desk)).toMatchObject({ role: 'leader', voters: ['desk'] })
  expect((await ran(laptop, 'desk', ['true'])).task).toMatchObject({ node: 'desk', state: 'completed' })
})

it('3 real nodes: both laptops vote when one is set to `auto`, and lose their votes without the setting', async () => {
  await enrol(desk, spare)
  await appendFile(join(spare.dataDir, 'populi.toml'), '[authority]\nvoter = "auto"\n')
  await spare.up()
  await expectVoters('desk', 'laptop', 'spare')

  await spare.end('SIGTERM')
  await rm(join(spare.dataDir, 'populi.toml'))
  await spare.up()
  await expectVoters('desk')
  await expect.poll(() => desk.cli(['status'])).toMatch(/laptop,\s+spare\s+do\s+not\s+vote/)
})

it('3 real nodes: the desktop grants leases while both laptops are off', async () => {
  await Promise.all([laptop.end('SIGKILL'), spare.end('SIGKILL')])
  expect((await ran(desk, 'desk', ['true'])).task?.leaseId).toBeGreaterThan(0)
})
