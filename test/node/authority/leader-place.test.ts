/** Which voter leads in a star, and beside a rented machine that is 80 ms away: whole nodes in virtual time. */
import { afterEach, expect, it, vi } from 'vitest'
import { VirtualMesh } from '../support/virtual-mesh.ts'

let mesh: VirtualMesh

/** The first of them founds the mesh and so is its first leader. */
async function start(names: readonly string[], far: readonly (readonly [string, string])[]): Promise<void> {
  mesh = await VirtualMesh.start(names)
  for (const [a, b] of far) mesh.net.setLatency(mesh.get(a).peer, mesh.get(b).peer, 40)
  await mesh.time.until(
    '3 voters',
    () => mesh.leader()?.node.core.status.committedConfiguration.voters.length === 3,
  )
}

const leads = (name: string) => () => mesh.leader()?.name === name
const isNear = () => ['desk', 'nas'].includes(mesh.leader()?.name ?? '')
const BOX_IS_FAR = [
  ['box', 'desk'],
  ['box', 'nas'],
] as const

afterEach(() => {
  expect(mesh.failures).toEqual([])
})

it('3 voters, the far one leads: it hands over to a near one, which keeps the office', async () => {
  await start(['box', 'desk', 'nas'], BOX_IS_FAR)
  expect(mesh.leader()?.name).toBe('box')
  await mesh.time.until('a near machine leads', isNear, 60_000)
  const { term } = mesh.leader()?.node.core.status ?? {}
  await mesh.time.run(120_000)
  expect(mesh.leader()?.node.core.status.term).toBe(term)
})

it('3 voters, the far one leads: a near one that is in maintenance gets nothing, the other does', async () => {
  await start(['box', 'desk', 'nas'], BOX_IS_FAR)
  const { orders } = mesh.get('box').node
  await orders.give({ subject: mesh.get('desk').peer, field: 'maintenance', on: true, reason: undefined })
  await mesh.time.until('nas leads', leads('nas'), 60_000)
})

it('3 voters, the far one leads: it hands over within 20 s after the near ones have stopped answering each other late', async () => {
  await start(['box', 'desk', 'nas'], [...BOX_IS_FAR, ['desk', 'nas']])
  const [desk, nas] = [mesh.get('desk').peer, mesh.get('nas').peer]
  mesh.net.setLatency(desk, nas, 200)
  await mesh.time.run(30_000)
  expect(mesh.leader()?.name).toBe('box')
  mesh.net.setLatency(desk, nas, 1)
  await mesh.time.until('a near machine leads', isNear, 20_000)
})

it('3 voters, each far from the others: the leader stays', async () => {
  await start(['box', 'desk', 'nas'], [...BOX_IS_FAR, ['desk', 'nas']])
  const { term } = mesh.leader()?.node.core.status ?? {}
  await mesh.time.run(60_000)
  expect(mesh.leader()?.name).toBe('box')
  expect(mesh.leader()?.node.core.status.term).toBe(term)
})

const STAR = ['desk', 'nas', 'attic', 'shed']
const SPOKES = [
  ['desk', 'attic'],
  ['desk', 'shed'],
  ['attic', 'shed'],
] as const

async function expectStableLeader(name: string): Promise<void> {
  const follows = ({ node }: (typeof mesh.nodes)[number]) => node.authority.leader === mesh.get(name).peer
  await mesh.time.until(`all follow ${name}`, () => leads(name)() && mesh.nodes.every(follows), 20_000)
  const { term } = mesh.leader()?.node.core.status ?? {}
  await mesh.time.run(90_000)
  expect(mesh.leader()?.node.core.status.term).toBe(term)
}

async function startStar(): Promise<void> {
  await start(STAR, [])
  expect(mesh.leader()?.node.core.status.configuration.voters).toContain(mesh.get('nas').peer)
}

it('4 machines in a star without relays: the hub leads, also after it was drained', async () => {
  await startStar()
  for (const [a, b] of SPOKES) mesh.link(a, b, false)
  await expectStableLeader('nas')
  const { node, peer: subject } = mesh.get('nas')
  await node.orders.give({ subject, field: 'maintenance', on: true, reason: undefined })
  await mesh.time.until('a spoke leads', () => (mesh.leader()?.name ?? 'nas') !== 'nas')
  await node.orders.give({ subject, field: 'maintenance', on: false, reason: undefined })
  await expectStableLeader('nas')
})

it('4 machines in a star with relays: the hub leads, although the relayed round trips are shorter than its own', async () => {
  await startStar()
  for (const [a, b] of SPOKES) {
    mesh.net.setPath(mesh.get(a).peer, mesh.get(b).peer, 'relayed')
    for (const spoke of [a, b]) mesh.net.setLatency(mesh.get(spoke).peer, mesh.get('nas').peer, 15)
  }
  await expectStableLeader('nas')
})

it('3 voters that all connect: the leader asks nobody for its paths, also while one is off', async () => {
  await start(['desk', 'nas', 'attic'], [])
  const request = vi.spyOn(mesh.get('desk').node.rpc, 'request')
  await mesh.time.run(20_000)
  mesh.kill('attic')
  await mesh.time.run(20_000)
  expect(request.mock.calls.map(([, { name }]) => name)).not.toContain('authority.round_trips')
})
