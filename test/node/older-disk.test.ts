/** A disk that was replaced by an older copy of itself (ADR 0027). */

import { afterEach, beforeEach, expect, it } from 'vitest'
import { MemoryDisk } from '../../simulations/world/memory-disk.ts'
import { present } from '../../src/base/index.ts'
import { VirtualMesh } from './support/virtual-mesh.ts'

let mesh: VirtualMesh

beforeEach(async () => {
  mesh = await VirtualMesh.start(['a', 'b', 'c'])
  await mesh.time.until('3 voters', () => voters() === 3)
})

afterEach(() => expect(mesh.failures).toEqual([]))

/** In the configuration that the leader knows. */
function voters(): number {
  const configuration = mesh.leader()?.node.core.status.committedConfiguration
  return configuration?.votersOutgoing.length === 0 ? configuration.voters.length : 0
}

const copyOf = ({ records, mark }: MemoryDisk) => ({ records: new Map(records), mark })

function putBack(disk: MemoryDisk, copy: ReturnType<typeof copyOf>): void {
  disk.records.clear()
  for (const [key, value] of copy.records) disk.records.set(key, value)
  disk.mark = copy.mark
}

async function lease(at: string, key: string): Promise<number> {
  const { node, peer } = mesh.get(at)
  const command = { type: 'lease.grant', scopeKey: key as never, holder: peer, ttlMs: 60_000 } as const
  const granted = node.client.execute(command, 10_000)
  let id: number | undefined
  void granted.then(({ answer }) => {
    id = answer.id
  })
  await mesh.time.until(`a lease of ${key}`, () => id !== undefined, 10_000)
  return present(id, 'a lease')
}

it('3 voters: one whose disk is older than its words gives no vote, also after a restart, when those who know are gone', async () => {
  const leader = present(mesh.leader(), 'a leader').name
  const [away = '', restored = ''] = ['a', 'b', 'c'].filter((name) => name !== leader)
  const copy = copyOf(mesh.get(restored).disk)
  mesh.kill(away)
  await lease(leader, 'one')
  await lease(leader, 'two')
  mesh.kill(restored)
  putBack(mesh.get(restored).disk, copy)
  await mesh.boot(restored)
  await mesh.time.until('it knows', () => mesh.get(restored).node.disks.reason === 'older', 2000)
  mesh.kill(leader)
  await mesh.boot(away)
  mesh.kill(restored)
  await mesh.boot(restored)
  await mesh.time.run(20_000)
  expect(mesh.leader()).toBeUndefined()
  expect(mesh.get(restored).node.disks.reason).toBe('older')
  await mesh.boot(leader)
  await mesh.time.until('3 voters again', () => voters() === 3 && mesh.leader()?.name !== undefined, 30_000)
  const leases = mesh
    .leader()
    ?.node.authority.machine.leases()
    .map(({ scopeKey }) => scopeKey)
  expect(leases).toEqual(['one', 'two'])
})

it('3 voters: the others take it back by themselves', async () => {
  const leader = present(mesh.leader(), 'a leader').name
  const [restored = ''] = ['a', 'b', 'c'].filter((name) => name !== leader)
  const copy = copyOf(mesh.get(restored).disk)
  await lease(leader, 'one')
  mesh.kill(restored)
  putBack(mesh.get(restored).disk, copy)
  await mesh.boot(restored)
  const { events, peer } = mesh.get(restored)
  await mesh.time.until(
    'it was taken back',
    () => events.some(({ type }) => type === 'authority:rejoined'),
    10_000,
  )
  await mesh.time.until('it votes again', () => voters() === 3, 10_000)
  expect(events).toContainEqual(expect.objectContaining({ type: 'authority:rejoining', reason: 'older' }))
  expect(mesh.get(leader).node.core.status.configuration.voters).toContain(peer)
  await mesh.time.until('it has everything', () =>
    mesh
      .get(restored)
      .node.authority.machine.leases()
      .some(({ scopeKey }) => scopeKey === 'one'),
  )
})

it('3 voters, one of which is copied and runs twice: the copy takes no part and stops, and all say where it is', async () => {
  const leader = present(mesh.leader(), 'a leader').name
  const [name = ''] = ['a', 'b', 'c'].filter((other) => other !== leader)
  mesh.facts.set(name, { addresses: ['/ip4/10.0.0.1/tcp/1'] })
  const entry = mesh.get(name)
  const { node: first, transport } = entry
  const copy = new MemoryDisk()
  putBack(copy, copyOf(entry.disk))
  Object.assign(entry, { disk: copy })
  await mesh.boot(name)
  const { node: second, transport: copied, time } = entry
  const heard = new Set<unknown>()
  for (let turn = 0; turn < 8 && mesh.failures.length === 0; turn++) {
    await mesh.time.run(300)
    heard.add(second.core.status.leader)
    // The process that lost its connections dials again.
    mesh.net.attach(turn % 2 === 0 ? transport : copied)
  }
  expect(mesh.failures.splice(0)).toEqual([expect.objectContaining({ code: 'node.doubled' })])
  expect([...heard]).toEqual([undefined])
  time.end()
  mesh.net.attach(transport)
  await mesh.time.until('the first goes on', () => first.core.status.leader === mesh.get(leader).peer, 5000)
  for (const node of [first, mesh.get(leader).node]) {
    expect(node.disks.stateOf(entry.peer)).toBe('doubled')
    expect(node.disks.warnings(() => undefined)).toEqual([
      {
        code: 'node.doubled',
        message: expect.stringMatching(/runs on two machines, .* continues, and the copy at .* has to stop/),
        hint: expect.stringContaining('`populi up --new-key`'),
      },
    ])
  }
  expect(first.disks.reason).toBeUndefined()
  // What a peer remembers of the copy after its own restart does not tell which process is there.
  await mesh.time.run(3000)
  for (const { name: peer } of mesh.nodes.filter((node) => node !== entry)) {
    mesh.kill(peer)
    await mesh.boot(peer)
    await mesh.time.run(3000)
  }
  // These processes have never met the copy. They hear of it from the original, for ten minutes.
  const told = () => mesh.get(leader).node.disks.warnings(() => undefined)
  await mesh.time.until('it has heard of the copy', () => told()[0]?.code === 'node.doubled')
  await mesh.time.run(600_000)
  expect(told()).toEqual([])
  expect(mesh.failures).toEqual([])
})
