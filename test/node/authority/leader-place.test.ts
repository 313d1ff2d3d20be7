/** Two machines at home and a rented one that is 80 ms away: whole nodes in virtual time. */
import { afterEach, expect, it } from 'vitest'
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
