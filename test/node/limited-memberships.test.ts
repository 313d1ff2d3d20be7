/** A membership that its invite has limited ends everywhere (ADR 0048). */

import { afterEach, expect, it } from 'vitest'
import { DAY_MS } from '../../src/base/index.ts'
import { VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

let mesh: VirtualMesh

afterEach(() => expect(mesh.failures).toEqual([]))

async function start(names: readonly string[], voters: number): Promise<void> {
  mesh = await VirtualMesh.start(names)
  await mesh.time.until(`${voters} voters`, () => {
    const configuration = mesh.leader()?.node.core.status.committedConfiguration
    return configuration?.votersOutgoing.length === 0 && configuration.voters.length === voters
  })
}

it('4 machines: when the time of a voter is over, it is disconnected everywhere, and another machine gets its vote', async () => {
  const names = ['a', 'b', 'c', 'd']
  await start(names, 3)
  const votersNow = () => mesh.leader()?.node.core.status.committedConfiguration.voters ?? []
  const guest = mesh.nodes.find(({ peer, node }) => votersNow().includes(peer) && !node.authority.governs)
  const { name, peer, time } = guest as VirtualNode
  const end = time.wall() + 60_000
  mesh.ends.set(name, end)
  for (const other of names.filter((one) => one !== name)) {
    mesh.kill(other)
    await mesh.boot(other)
    await mesh.time.run(5000)
  }
  const others = mesh.nodes.filter((node) => node.peer !== peer)
  const isConnected = () => others.map(({ transport }) => transport.isConnected(peer))
  expect([time.wall() < end, ...isConnected()]).toEqual([true, true, true, true])
  await mesh.time.until(
    'it has no vote',
    () => !votersNow().includes(peer) && votersNow().length === 3,
    120_000,
  )
  expect([time.wall() >= end, ...isConnected()]).toEqual([true, false, false, false])
  expect(others.map(({ registry }) => registry.list().length)).toEqual([3, 3, 3])
})

it('3 nodes: a leader whose clock jumps ahead ends no limited membership', async () => {
  await start(['a', 'b', 'c'], 3)
  mesh.ends.set('c', mesh.time.wall() + DAY_MS)
  for (const name of ['a', 'b', 'c']) {
    mesh.kill(name)
    await mesh.boot(name)
    await mesh.time.run(5000)
  }
  Object.assign(mesh.leader()?.time ?? {}, { wallAheadMs: 60 * DAY_MS })
  await mesh.time.run(90_000)
  expect(mesh.nodes.map(({ registry }) => registry.list().length)).toEqual([3, 3, 3])
})
