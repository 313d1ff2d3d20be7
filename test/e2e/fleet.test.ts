import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type ControlClient, controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh
let desk: ControlClient
let attic: ControlClient

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], { POPULI_LEASE_TTL_MS: '120000' })
  desk = controlClient(mesh.get('desk').dataDir)
  attic = controlClient(mesh.get('attic').dataDir)
})

afterAll(() => mesh.end())

const needs = async () => (await desk.depends({ node: 'attic' })).needs.map(({ kind }) => kind).sort()

it('2 real nodes: files that a cancelled task has left, and an HTTP client, depend on their machine', async () => {
  const path = join(mesh.folder, 'project')
  await mkdir(path)
  const begun = join(mesh.folder, 'begun')
  const { taskId } = await desk.submit({
    argv: ['sh', '-c', 'echo 1 > made; touch "$0"; exec sleep 600', begun],
    on: 'attic',
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    folder: { path, also: [], deletes: false },
  })
  await expect.poll(() => existsSync(begun)).toBe(true)
  await desk.cancel(taskId)
  await (await fetch(`${(await attic.status()).facadeUrls[0]}/v1/populi/nodes`)).text()
  await expect.poll(async () => (await desk.task(taskId)).folder?.home?.state).toBe('kept')
  await expect.poll(needs).toEqual(['client', 'results'])
  await desk.results(taskId, { does: 'get' })
  await expect.poll(needs).toEqual(['client'])
})

it('2 real nodes: an absent machine listens nowhere, says how to end that, and comes back early', async () => {
  await desk.absence({ does: 'begin', node: 'attic', forMs: 3_600_000, anyway: false })
  await expect
    .poll(() => attic.status())
    .toMatchObject({ peerAddresses: [], warnings: [expect.stringContaining('populi absence attic --end')] })
  await attic.absence({ does: 'end', node: 'attic' })
  await expect
    .poll(() => desk.absence({ does: 'show', node: 'attic' }))
    .toMatchObject({ state: 'failed', failures: [expect.stringContaining('attic came back after')] })
})
