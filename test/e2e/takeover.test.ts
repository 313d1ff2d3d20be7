/** The machine with the only vote loses its disk, and the mesh goes on after one command on another machine. */
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { ran, TestMesh, taskShape } from './support/mesh.ts'

const takeover = z.looseObject({
  votes: z.string(),
  takeover: z.looseObject({ by: z.string(), isHere: z.boolean(), waitMs: z.number() }),
})
const invited = z.looseObject({ invite: z.string() })
const submitted = z.looseObject({ taskId: z.string() })

let mesh: TestMesh
let desk: DemoNode
let attic: DemoNode

beforeAll(async () => {
  // Short leases, because a task that ran on the lost machine waits for the end of its lease.
  mesh = await TestMesh.form(['desk', 'attic'], { POPULI_LEASE_TTL_MS: '5000' })
  ;[desk, attic] = [mesh.get('desk'), mesh.get('attic')]
})

afterAll(() => mesh?.end())

const tokenOf = async (node: DemoNode): Promise<number> =>
  (await ran(node, 'attic', ['true'])).task?.leaseId ?? 0

it('2 real nodes: leases are granted again, with higher tokens, and a task of the lost machine runs here', async () => {
  expect((await mesh.status('attic')).authority.voters).toEqual(['desk'])
  const before = await tokenOf(attic)
  expect(before).toBeGreaterThan(0)
  const signal = join(mesh.folder, 'signal')
  const until = `until test -e ${signal}; do sleep 0.1; done`
  const command = ['submit', '--json', '--on', 'desk', '--fallback', 'local', '--', 'sh', '-c', until]
  const { taskId } = submitted.parse(JSON.parse(await attic.cli(command)))
  const task = () => attic.json(taskShape, ['task', taskId])
  await expect.poll(async () => (await task()).state).toBe('running')
  await desk.end('SIGKILL')
  await rm(desk.dataDir, { recursive: true })

  expect(await attic.json(takeover, ['expel', 'desk', '--yes'])).toMatchObject({
    votes: 'enough',
    takeover: { by: 'attic', isHere: true },
  })
  const after = await tokenOf(attic)
  expect(after).toBeGreaterThan(before)
  expect(String(after)).toHaveLength(15)
  expect((await mesh.status('attic')).authority).toMatchObject({ role: 'leader', voters: ['attic'] })
  expect(await attic.cli(['events'])).toMatch(/authority:taken_over +attic /)
  await writeFile(signal, '')
  await expect.poll(async () => (await task()).state).toBe('completed')
  expect(await task()).toMatchObject({ node: 'attic', finalResults: 1 })
})

it('2 real nodes: the founder joins again with an invite, under its old name and without a vote', async () => {
  const { invite } = await attic.json(invited, ['invite'])
  await desk.cli(['join', '-', '--node-id', 'desk'], invite)
  await desk.up()
  await expect
    .poll(async () => (await mesh.status('desk')).authority)
    .toMatchObject({ role: 'learner', voters: ['attic'] })
  expect(await ran(attic, 'desk', ['echo', 'back'])).toMatchObject({ exitCode: 0, output: 'back\n' })
})

it('3 real nodes: a worker follows the admin that expels the only machine that has told of it', async ({
  onTestFinished,
}) => {
  const joined = async (name: string, role: string): Promise<DemoNode> => {
    const node = new DemoNode(mesh.folder, name, {})
    onTestFinished(() => node.end('SIGKILL'))
    const { invite } = await attic.json(invited, ['invite', '--role', role])
    await node.cli(['join', '-', '--node-id', name], invite)
    await node.up()
    return node
  }
  await desk.end('SIGKILL')
  await attic.cli(['expel', 'desk', '--yes'])
  const box = await joined('box', 'worker')
  const laptop = await joined('laptop', 'admin')
  await box.cli(['lend', 'on'])
  const runs = () => expect.poll(() => laptop.cli(['run', '--on', 'box', 'echo', 'here'])).toBe('here\n')
  await runs()
  await expect.poll(async () => (await laptop.status()).authority.role).toBe('learner')
  await attic.end('SIGKILL')
  await laptop.cli(['expel', 'attic', 'desk', '--yes'])
  await runs()
  await box.end('SIGTERM')
  await box.up()
  await runs()
})
