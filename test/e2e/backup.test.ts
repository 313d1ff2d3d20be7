/** A mesh with 10,000 rows loses its voter and the machine that made the backup, and comes back from the file. */

import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import { addRows } from '../../bootstrap/bench/backup.ts'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { PATIENT, untilLeader } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'

const ROWS = 10_000
const statistics = z.looseObject({ rows: z.record(z.string(), z.number()), digest: z.string() })
type Statistics = z.output<typeof statistics>

let mesh: TestMesh
let desk: DemoNode
const others = new Map<string, DemoNode>()
let saved: Statistics
let lastToken: number

/** Only desk votes. */
function machine(name: string): DemoNode {
  const env = { POPULI_VOTER: 'never', POPULI_LEASE_TTL_MS: '600000' }
  const node = others.get(name) ?? new DemoNode(mesh.folder, name, env)
  others.set(name, node)
  return node
}

const controlOf = ({ dataDir }: DemoNode) => controlClient(dataDir, PATIENT.timeout)

async function meet(node: DemoNode, name: string): Promise<void> {
  const poll = async () => (await controlOf(node).nodes()).find(({ nodeId }) => nodeId === name)
  await expect.poll(poll).toMatchObject({ status: 'alive', remoteExecute: true, link: { path: 'loopback' } })
}

async function admit(name: string, role: 'admin' | 'worker'): Promise<void> {
  const { invite } = await controlOf(desk).invite({ ttlMs: 600_000, role })
  await machine(name).cli(['join', '-', '--node-id', name], invite)
  await machine(name).up()
  await meet(desk, name)
}

async function sealed(node: DemoNode, words: readonly string[], file = 'mesh.backup'): Promise<Statistics> {
  const argv = [...words, join(mesh.folder, file), '--json', '--passphrase-file', '-']
  return statistics.parse(JSON.parse(await node.cli(argv, 'tiger maple canoe violin\n')))
}

async function expectRefusal(text: string): Promise<void> {
  const argv = ['restore', join(mesh.folder, 'mesh.backup'), '--yes', '--passphrase-file', '-']
  await expect(machine('new-disk').cli(argv, 'tiger maple canoe violin')).rejects.toThrow(text)
  expect(existsSync(machine('new-disk').dataDir)).toBe(false)
}

async function tokenOnWorker(from: DemoNode): Promise<number> {
  await meet(from, 'rented')
  const { task } = await ran(from, 'rented', ['true'])
  expect(task).toMatchObject({ state: 'completed', node: 'rented' })
  return task?.leaseId ?? Number.NaN
}

beforeAll(async () => {
  mesh = await TestMesh.form(['desk'])
  desk = mesh.get('desk')
  await addRows(desk.dataDir)
  await desk.cli(['schedule', 'add', 'mail', '--cron', '0 0 29 2 *', '--', 'true'])
})

afterAll(async () => {
  await Promise.all([...others.values()].map((node) => node.end('SIGKILL')))
  await mesh?.end()
})

it('4 real nodes: an admin without a vote saves all rows, and a worker may not', async () => {
  await admit('nas', 'admin')
  await admit('laptop', 'admin')
  await admit('rented', 'worker')
  const nas = machine('nas')
  for (const name of ['desk', 'laptop', 'rented']) await meet(nas, name)
  await meet(machine('laptop'), 'rented')
  await nas.cli(['schedule', 'add', 'photos', '--cron', '0 0 29 2 *', '--', 'echo', 'saved'])
  await admit('stolen', 'worker')
  await machine('stolen').end('SIGKILL')
  await desk.cli(['expel', 'stolen', '--yes'])
  await desk.cli(['admin', 'quarantine', 'laptop'])
  await expect.poll(() => nas.cli(['admin', 'orders'])).toMatch(/laptop +quarantine/)
  saved = await sealed(nas, ['backup'])
  expect(saved.rows).toMatchObject({ once: ROWS, roster: 5, schedule: 2, order: 3 })
  await expect(
    controlOf(machine('rented')).backup({}, async () => undefined, new AbortController().signal),
  ).rejects.toMatchObject({ code: 'role.not_allowed' })
  lastToken = await tokenOnWorker(nas)
})

it('5 real nodes: a restore is refused while its machine, the voter, or an admin that joined later answers', async () => {
  await admit('late', 'admin')
  await meet(machine('rented'), 'late')
  await expectRefusal('nas, on which this backup was made, is running')
  await machine('nas').end('SIGKILL')
  await machine('laptop').end('SIGTERM')
  await expectRefusal('the mesh lives on in desk,')
  await desk.end('SIGKILL')
  await expectRefusal('the mesh lives on in late,')
  await machine('late').end('SIGKILL')
})

it('2 real nodes: the restore has the same counts and digest, and the surviving worker gets higher tokens', async () => {
  await rm(machine('nas').dataDir, { recursive: true })
  const nas = machine('new-disk')
  const { rows, digest, ...plan } = await sealed(nas, ['restore', '--yes'])
  expect({ rows, digest }).toEqual({ rows: saved.rows, digest: saved.digest })
  expect(plan).toMatchObject({
    expelled: ['desk'],
    answering: ['rented'],
    silent: ['laptop'],
    newer: ['late'],
  })
  expect(plan).toMatchObject({ stoppedSchedules: ['mail'] })
  await nas.up()
  await untilLeader([nas], 'nas')
  expect(await tokenOnWorker(nas)).toBeGreaterThan(lastToken)
  const known = async () => (await controlOf(machine('rented')).nodes()).map(({ nodeId }) => nodeId)
  await expect.poll(known).not.toContain('desk')
  // Both orders came from desk, which the restore has expelled.
  expect((await controlOf(nas).nodes()).map(({ nodeId }) => nodeId)).not.toContain('stolen')
  expect(await nas.cli(['admin', 'orders'])).toMatch(/laptop +quarantine +on.* nas/)
  // Schedules wait for leases that the backup may lack.
  const waits = (await controlOf(nas).leases()).filter(({ scopeKey }) => scopeKey === 'takeover')
  expect(waits).toHaveLength(1)
  for (const { leaseId } of waits) await controlOf(nas).revoke({ leaseId, force: true })
  expect(await nas.cli(['schedule', 'run', 'photos', '-f'])).toContain('saved\n')
})

it('3 real nodes: an admin that was off follows the restored log, and has its rows', async () => {
  const laptop = machine('laptop')
  await laptop.up()
  await expect
    .poll(async () => (await laptop.status()).authority)
    .toMatchObject({ leader: 'nas', voters: ['nas'] })
  expect((await sealed(laptop, ['backup'], 'second.backup')).rows).toMatchObject({ once: ROWS, roster: 5 })
})
