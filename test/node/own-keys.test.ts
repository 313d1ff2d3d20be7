/** A mesh ends its root key when every machine can admit others with its own key (ADR 0048). */

import { afterEach, expect, it } from 'vitest'
import { LOG_FEATURES, type LogFeatures } from '../../src/authority/index.ts'
import { DAY_MS, encode, unixMs } from '../../src/base/index.ts'
import { raw } from './support/rpc-pair.ts'
import { VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

/** Stands for version 0.1, which knows no feature. */
const OLD: LogFeatures = { ...LOG_FEATURES, known: new Set() }

let mesh: VirtualMesh

afterEach(() => expect(mesh.failures).toEqual([]))

async function start(versions: Readonly<Record<string, LogFeatures>>, voters: number): Promise<void> {
  mesh = await VirtualMesh.start(Object.keys(versions), {}, {}, versions)
  await mesh.time.until(`${voters} voters`, () => {
    const configuration = mesh.leader()?.node.core.status.committedConfiguration
    return configuration?.votersOutgoing.length === 0 && configuration.voters.length === voters
  })
}

const hasRootKey = ({ rootKey }: VirtualNode): boolean => rootKey !== undefined
const features = ({ node }: VirtualNode): readonly string[] => node.authority.machine.features()

async function update(name: string): Promise<void> {
  mesh.kill(name)
  mesh.versions.set(name, LOG_FEATURES)
  await mesh.boot(name)
}

it('1 new machine: its mesh has own keys right after the start, and no root key', async () => {
  await start({ a: LOG_FEATURES }, 1)
  await mesh.time.until('the root key is gone', () => !mesh.nodes.some(hasRootKey), 5000)
  expect(mesh.nodes.map(features)).toEqual([['own_keys']])
})

it('3 machines, updated one after another: each voter has the root key until the last one is updated, and then none', async () => {
  await start({ a: OLD, b: OLD, c: OLD }, 3)
  await mesh.time.until('all three have it', () => mesh.nodes.every(hasRootKey))
  const keys = mesh.nodes.map(({ node }) => node.rootKeys.rootKey?.publicKey)
  expect(keys[1]).toEqual(keys[0])
  for (const name of ['a', 'b']) {
    await update(name)
    await mesh.time.run(10_000)
    expect([mesh.nodes.every(hasRootKey), ...mesh.nodes.flatMap(features)]).toEqual([true])
  }
  await update('c')
  await mesh.time.until('the root key is gone everywhere', () => !mesh.nodes.some(hasRootKey))
  expect(mesh.nodes.map(features)).toEqual([['own_keys'], ['own_keys'], ['own_keys']])
})

it('2 machines, one of them old and without a vote: it does not get the root key', async () => {
  await start({ a: LOG_FEATURES, b: OLD }, 1)
  await mesh.time.run(10_000)
  expect(mesh.nodes.map(hasRootKey)).toEqual([true, false])
  const recipient = new Uint8Array(32).fill(9)
  const asked = mesh
    .get('b')
    .node.rpc.request(mesh.get('a').peer, raw('identity.root-key'), encode({ recipient }), 1000)
  const refusal = expect(asked).rejects.toMatchObject({ code: 'enrol.no_root_key' })
  await mesh.time.run(100)
  await refusal
})

it('2 machines: an open invite that pins the root key keeps the key until the invite has expired', async () => {
  await start({ a: LOG_FEATURES, b: OLD }, 1)
  const { node, time } = mesh.get('a')
  const command = { type: 'invite.create', inviteId: 'old', derivedKey: new Uint8Array(32) } as const
  const expiresUnixMs = unixMs(time.wall() + 60_000)
  const made = node.client.execute({ ...command, expiresUnixMs }, 1000)
  await mesh.time.run(1000)
  await made
  await update('b')
  await mesh.time.until('the mesh has own keys', () => features(mesh.get('a')).length > 0)
  await mesh.time.run(20_000)
  expect(mesh.nodes.map(hasRootKey)).toEqual([true, false])
  await mesh.time.until('the root key is gone', () => !mesh.nodes.some(hasRootKey), 60_000)
  expect(time.wall()).toBeGreaterThanOrEqual(expiresUnixMs)
})

it('4 machines: when the time of a voter is over, it is disconnected everywhere, and another machine gets its vote', async () => {
  const names = ['a', 'b', 'c', 'd']
  await start(Object.fromEntries(names.map((name) => [name, LOG_FEATURES])), 3)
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
  await start({ a: LOG_FEATURES, b: LOG_FEATURES, c: LOG_FEATURES }, 3)
  mesh.ends.set('c', mesh.time.wall() + DAY_MS)
  for (const name of ['a', 'b', 'c']) {
    await update(name)
    await mesh.time.run(5000)
  }
  Object.assign(mesh.leader()?.time ?? {}, { wallAheadMs: 60 * DAY_MS })
  await mesh.time.run(90_000)
  expect(mesh.nodes.map(({ registry }) => registry.list().length)).toEqual([3, 3, 3])
})
