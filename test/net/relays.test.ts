/** Real nodes on loopback. Two that lack each other's address play a pair without a direct path. */
import { once } from 'node:events'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS, MiB, type PeerId } from '../../src/base/index.ts'
import { peerIdOfSeed, privateKeyOfSeed } from '../../src/net/identity.ts'
import { createYamuxMuxer } from '../../src/net/muxer.ts'
import type { Relays } from '../../src/net/relays.ts'
import { bytes, hostOf, seeds, startNode, stopAll, type TestNode, WAIT } from './support.ts'

afterEach(stopAll)

const settings = { relayAfterMs: 0, addressCheckMs: 50, lookupAfterFailures: 1e9 }

/** The spokes `a` and `b` do not listen, and dial the hubs. If both dial each other, either circuit may be the one that stays. */
async function startStar(hubCount = 1, dialling: 'both' | 'a' = 'both') {
  const keys = seeds(hubCount + 3)
  const [roster, refused] = [new Set(keys.map(peerIdOfSeed)), new Set<PeerId>()]
  const start = (seed: Uint8Array, listen?: string[]) =>
    startNode({ seed, roster, settings, ...(listen && { listen }) })
  const [a, b] = (await Promise.all(keys.slice(0, 2).map((seed) => start(seed, [])))) as [TestNode, TestNode]
  const hubs = (await Promise.all(keys.slice(3).map((seed) => start(seed)))) as [TestNode, ...TestNode[]]
  const all = [a, b, ...hubs]
  for (const node of all) {
    const relays = hubs.includes(node) || (node === b && dialling === 'a') ? [] : hubs
    node.network.setRelayRules({
      listRelays: (peer) => relays.map((one) => one.peer).filter((one) => one !== peer),
      mayUse: () => true,
      mayForward: (from) => !refused.has(node.peer) && !refused.has(from),
    })
    node.network.setPeers(all.map((one) => ({ peer: one.peer, addresses: one.listening() })))
  }
  const untilThrough = (relay: TestNode | undefined) =>
    vi.waitFor(() => {
      for (const link of [a.network.linkOf(b.peer), b.network.linkOf(a.peer)])
        expect(link).toEqual(relay && { path: 'relayed', relay: relay.peer })
    }, WAIT)
  await vi.waitFor(
    () => expect([a.network.isConnected(b.peer), b.network.isConnected(a.peer)]).toEqual([true, true]),
    WAIT,
  )
  const used = hubs.find(({ peer }) => peer === a.network.linkOf(b.peer)?.relay) as TestNode
  return { a, b, hubs, used, roster, refused, untilThrough, spare: keys[2] as Uint8Array }
}

test('3 nodes: two spokes exchange messages and bytes through the hub, which reads none and announces no circuit', async () => {
  const { a, b, used, untilThrough } = await startStar()
  await untilThrough(used)
  b.network.streams.onStream((_, stream) => stream.pipe(stream))
  const stream = await a.network.streams.open(b.peer, AbortSignal.timeout(WAIT.timeout))
  const sent = Buffer.alloc(8 * MiB, 'abc')
  stream.end(sent)
  a.network.send(b.peer, 'rpc', bytes('hello'))
  expect(Buffer.concat(await stream.toArray()).equals(sent)).toBe(true)
  expect([b.messages.rpc, used.messages.rpc]).toEqual([[{ from: a.peer, text: 'hello' }], []])
  expect([...a.listening(), ...b.listening()]).toEqual([])
})

test('4 nodes: a second relay takes over from one that stops, and none from one that refuses', async () => {
  const { a, b, hubs, used, refused, untilThrough } = await startStar(2)
  const other = hubs.find((one) => one !== used) as TestNode
  await used.network.stop()
  await untilThrough(other)
  refused.add(other.peer)
  await untilThrough(undefined)
  await vi.waitFor(() => expect(a.network.canReach(b.peer)).toBe(false), WAIT)
})

test('4 nodes: a peer counts as reachable until its relays were tried', async () => {
  const { b, used, roster, spare } = await startStar()
  const late = await startNode({
    seed: spare,
    roster,
    listen: [],
    settings: { ...settings, relayAfterMs: 1e9 },
  })
  late.network.setRelayRules({ listRelays: () => [used.peer], mayUse: () => true, mayForward: () => false })
  late.network.setPeers([b, used].map((one) => ({ peer: one.peer, addresses: one.listening() })))
  await vi.waitFor(() => expect(late.network.isConnected(used.peer)).toBe(true), WAIT)
  expect([late.network.canReach(b.peer), late.network.send(b.peer, 'rpc', bytes('a'))]).toEqual([
    true,
    'dialling',
  ])
})

test('3 nodes: a direct path replaces the relayed one', async () => {
  const { a, b, used } = await startStar()
  await b.network.listen('/ip4/127.0.0.1/tcp/0')
  a.network.setPeers([b, used].map((one) => ({ peer: one.peer, addresses: one.listening() })))
  await vi.waitFor(() => expect(a.network.linkOf(b.peer)?.path).toBe('loopback'), WAIT)
})

test('a peer without a credential, an expelled one and one that the rules refuse reach nobody through a relay', async () => {
  const { b, used, roster, refused, spare } = await startStar()
  const peer = peerIdOfSeed(spare)
  const host = await createLibp2p({
    privateKey: privateKeyOfSeed(spare),
    transports: [tcp(), circuitRelayTransport()],
    connectionEncrypters: [noise()],
    streamMuxers: [createYamuxMuxer],
    connectionGater: { denyDialMultiaddr: () => false },
    services: { identify: identify() },
  })
  onTestFinished(async () => await host.stop())
  roster.delete(peer)
  await expect(host.dial(multiaddr(`${used.listening()[0]}/p2p-circuit/p2p/${b.peer}`))).rejects.toThrow()
  await host.stop()

  roster.add(peer)
  refused.add(peer)
  const guest = await startNode({ seed: spare, roster, settings, listen: [] })
  guest.network.setRelayRules({ listRelays: () => [used.peer], mayUse: () => true, mayForward: () => false })
  guest.network.setPeers([b, used].map((one) => ({ peer: one.peer, addresses: one.listening() })))
  await vi.waitFor(() => expect(guest.network.isConnected(used.peer)).toBe(true), WAIT)
  const failures = guest.network.counters['dialFailures'] ?? 0
  await vi.waitFor(() => expect(guest.network.counters['dialFailures']).toBeGreaterThan(failures + 2), WAIT)
  expect(b.events.filter((event) => event.peer === peer)).toEqual([])

  refused.delete(peer)
  await vi.waitFor(() => expect(b.network.isConnected(peer)).toBe(true), WAIT)
  const atRelay = used.network as unknown as { init: { isAdmitted: (one: PeerId) => boolean } }
  Object.assign((used.network as unknown as { links: typeof atRelay }).links.init, {
    isAdmitted: (one: PeerId) => one !== peer,
  })
  used.network.enforceGate()
  await vi.waitFor(() => expect(b.network.isConnected(peer)).toBe(false), WAIT)
})

test("3 nodes: a sender that ignores its credit cannot fill a relay's memory while the receiver stalls", async () => {
  const { a, b, used } = await startStar(1, 'a')
  const connectionTo = (from: TestNode, to: TestNode) =>
    hostOf(from)
      .getConnections()
      .find(({ remotePeer }) => remotePeer.toString() === to.peer)
  const { socket } = (connectionTo(b, used) as unknown as { maConn: { socket: { pause(): void } } }).maConn
  socket.pause()
  const hop = connectionTo(a, used)?.streams.find(({ protocol }) => protocol.endsWith('/hop'))
  if (hop === undefined) throw new Error('there is no stream to the relay')
  const total = 64 * MiB
  for (let sent = 0; sent < total; sent += MiB) hop.send(Buffer.alloc(MiB))
  const { relays } = used.network as unknown as { relays: Relays }
  await vi.waitFor(() => expect(relays.heldBytes).toBeGreaterThan(0), WAIT)
  // These share the sender's connection, so each gives the relay a round trip to read on.
  for (let count = 1; count <= 200; count++) {
    const { promise, resolve } = Promise.withResolvers<void>()
    used.onMessage = () => resolve()
    a.network.send(used.peer, 'raft', bytes('heartbeat'))
    await promise
  }
  expect(total - hop.writeBufferLength).toBeLessThan(3 * LIMITS.relayWindowBytesMax)
  await used.network.stop()
  if (hop.status === 'open') await once(hop, 'close')
})
