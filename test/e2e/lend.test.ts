import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { ran, TestMesh } from './support/mesh.ts'

const answer = z.object({ lends: z.boolean(), because: z.array(z.string()), nodeRuns: z.boolean() })
const nodes = z.array(z.looseObject({ nodeId: z.string(), remoteExecute: z.boolean() }))

let mesh: TestMesh
let desk: DemoNode
let attic: DemoNode

beforeAll(async () => {
  // The nodes of the demo have the two switches, and a blank variable counts as none.
  mesh = await TestMesh.form(['desk', 'attic'], {
    VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
    VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
  })
  desk = mesh.get('desk')
  attic = mesh.get('attic')
})

afterAll(() => mesh.end())

/** What desk knows of attic. */
const isLending = async (): Promise<boolean | undefined> =>
  (await desk.json(nodes, ['nodes'])).find(({ nodeId }) => nodeId === 'attic')?.remoteExecute

it('2 machines without any switch: one lends, the other uses it, and a running task survives the end of that', async () => {
  expect((await ran(desk, 'attic', ['echo', 'hi'])).task?.reason).toBe('worker_refuses_remote')

  expect(await attic.json(answer, ['lend', 'on'])).toEqual({ lends: true, because: [], nodeRuns: true })
  await expect.poll(isLending).toBe(true)
  const off = join(mesh.folder, 'off')
  const command = ['sh', '-c', 'echo begun; until [ -e "$0" ]; do sleep 0.1; done; echo done', off]
  let switched: Promise<void> | undefined
  const long = await ran(desk, 'attic', command, (output) => {
    if (output.includes('begun'))
      switched ??= attic.json(answer, ['lend', 'off']).then((told) => writeFile(off, JSON.stringify(told)))
  })
  await switched
  expect(JSON.parse(await readFile(off, 'utf8'))).toMatchObject({ lends: false })
  expect(long).toMatchObject({ exitCode: 0, output: 'begun\ndone\n', task: { node: 'attic' } })

  await expect.poll(isLending).toBe(false)
  expect((await ran(desk, 'attic', ['echo', 'hi'])).task?.reason).toBe('worker_refuses_remote')
})

it.each([
  { what: 'a typo', mistake: 'peer.prot = 1\n', says: 'is off in spite of this', kept: 'false' },
  { what: 'bad syntax', mistake: '[peer\n', says: 'but not in the file', kept: 'true' },
])('with $what in populi.toml, the owner still gets his machine back', async ({ mistake, says, kept }) => {
  const path = join(attic.dataDir, 'populi.toml')
  await writeFile(path, '')
  await attic.cli(['lend', 'on'])
  await attic.cli(['models', 'share', 'on'])
  await expect.poll(isLending).toBe(true)
  await appendFile(path, mistake)
  for (const command of [['lend'], ['models', 'share']]) {
    await expect(attic.cli([...command, 'off'])).rejects.toThrow(new RegExp(`populi.toml[^]*${says}`))
    await expect(attic.cli([...command, 'on'])).rejects.toThrow('populi.toml')
  }
  await expect.poll(isLending).toBe(false)
  expect((await ran(desk, 'attic', ['echo', 'hi'])).task?.reason).toBe('worker_refuses_remote')
  expect(await attic.cli(['models'])).toContain('does not share')
  expect(await readFile(path, 'utf8')).toBe(`remote.lend = ${kept}\nmodels.share = ${kept}\n${mistake}`)
})
