/** Members over real hosts on loopback: a node that moves is found again through others, which do not restart. */
import { afterEach, expect, test, vi } from 'vitest'
import { type NodeId, type PeerId, Random, SystemClock, silentLogger } from '../../../src/base/index.ts'
import { MEMBERSHIP_PRESETS } from '../../../src/membership/index.ts'
import { MeshNetwork, peerIdOfSeed } from '../../../src/net/index.ts'
import type { NetSettings } from '../../../src/net/settings.ts'
import { createNodeRecordSigner, SigningKey } from '../../../src/node/identity/index.ts'
import { AddressTable } from '../../../src/node/members/address-table.ts'
import { PeerLinkMonitor } from '../../../src/node/members/link-watch.ts'
import { MemberRegistry } from '../../../src/node/members/member-registry.ts'
import { MembershipDriver } from '../../../src/node/members/membership-driver.ts'
import { SystemScheduler } from '../../../src/node/transport/ports.ts'
import type { MetaStore } from '../../../src/store/index.ts'
import { SCOPE, seeds, WAIT } from '../../net/support.ts'

const KEYS = seeds(3)
const PEERS = KEYS.map(peerIdOfSeed)
const NAMES = ['desk', 'attic', 'laptop'] as NodeId[]
const running: Host[] = []

afterEach(async () => {
  for (const host of running.splice(0)) await host.stop()
})

/** Stores nothing: after a restart the node knows no addresses. */
const forgetful = (): MetaStore =>
  ({ get: () => undefined, put: () => Promise.resolve() }) as unknown as MetaStore

class Host {
  readonly network: MeshNetwork
  readonly membership: MembershipDriver
  readonly addresses: AddressTable

  constructor(which: number, listen: string, life: number, settings: Partial<NetSettings> = {}) {
    const seed = KEYS[which] ?? new Uint8Array(32)
    const [clock, scheduler, logger] = [new SystemClock(), new SystemScheduler(), silentLogger]
    const registry = new MemberRegistry({
      verify: () => ({ role: 'admin' }),
      save: () => Promise.resolve(),
      logger,
    })
    const network = new MeshNetwork({
      privateKeySeed: seed,
      scopeId: SCOPE,
      listen: [listen],
      isAdmitted: (peer) => registry.isAdmitted(peer),
      logger,
      random: new Random(which),
      clock,
      settings: { dialGraceMs: 100, redialMsMin: 20, redialMsMax: 300, ...settings },
    })
    for (const protocol of ['raft', 'snapshot', 'rpc', 'task'] as const)
      network.onMessage(protocol, () => undefined)
    const addresses = new AddressTable({ meta: forgetful(), roster: registry, logger })
    addresses.onChanged(() =>
      network.setPeers(PEERS.map((peer) => ({ peer, addresses: addresses.addressesOf(peer) }))),
    )
    registry.add(
      PEERS.map((peer, at) => ({
        peer,
        nodeId: NAMES[at] ?? ('' as NodeId),
        statement: new Uint8Array(1),
        signature: new Uint8Array(1),
        addresses: [],
      })),
    )
    const events = { record: () => undefined }
    this.membership = new MembershipDriver({
      transport: network,
      registry,
      clock,
      scheduler,
      random: new Random(which),
      logger,
      life,
      keepGeneration: () => Promise.resolve(),
      options: MEMBERSHIP_PRESETS.local,
      authorityNow: () => clock.wall(),
      signer: createNodeRecordSigner(SigningKey.fromSeed(seed)),
      links: new PeerLinkMonitor({
        transport: network,
        nameOf: (peer) => registry.nodeIdOf(peer),
        events,
        logger,
      }),
      ownRecord: () => ({
        id: NAMES[which] ?? '',
        capabilities: {},
        version: '0',
        last_seen_unix_ms: 0,
        peer_id: network.self,
        addresses: network.addresses(),
      }),
      onRecord: (peer, record) => addresses.learn(peer, record),
      onOrders: () => undefined,
      onChanged: () => undefined,
      fatal: (error) => expect.unreachable(error.message),
    })
    this.network = network
    this.addresses = addresses
  }

  /** As if a person had told it the address of one other node, once. */
  introduce(peer: PeerId, addresses: readonly string[]): void {
    this.addresses.learn(peer, { id: '', capabilities: {}, version: '0', last_seen_unix_ms: 0, addresses })
  }

  async start(): Promise<this> {
    running.push(this)
    await this.network.start()
    this.membership.start()
    return this
  }

  async stop(): Promise<void> {
    this.membership.stop()
    await this.network.stop()
  }

  sees(peer: PeerId): string | undefined {
    return this.membership.member(peer)?.status
  }
}

const [DESK, ATTIC, LAPTOP] = PEERS as [PeerId, PeerId, PeerId]

test.each([
  // The new address is known only from the record, which comes from a third node by anti-entropy or gossip.
  ['records of others', { neighbourLookupAfterFailures: 1_000_000 }],
  ['records of others and the Kad-DHT', { neighbourLookupAfterFailures: 1 }],
])(
  'a node that moves to another address and port, and knows one other, is found by all (%s)',
  async (_, settings) => {
    const desk = await new Host(0, '/ip4/127.0.0.1/tcp/0', 1, settings).start()
    const attic = await new Host(1, '/ip4/127.0.0.2/tcp/0', 1, settings).start()
    const laptop = await new Host(2, '/ip4/127.0.0.3/tcp/0', 1, settings).start()
    desk.introduce(ATTIC, attic.network.addresses())
    attic.introduce(LAPTOP, laptop.network.addresses())
    await vi.waitFor(() => {
      for (const host of [desk, attic, laptop])
        for (const peer of PEERS) expect(host.sees(peer)).toBe('alive')
      for (const host of [desk, attic, laptop]) expect(host.network.connectedPeers()).toHaveLength(2)
    }, WAIT)

    // The power fails, without a goodbye. The laptop comes back elsewhere, without an address table, and is told the
    // address of the attic.
    await laptop.network.stop()
    await vi.waitFor(() => expect([desk.sees(LAPTOP), attic.sees(LAPTOP)]).toEqual(['dead', 'dead']), WAIT)
    laptop.membership.stop()
    const moved = await new Host(2, '/ip4/127.0.0.9/tcp/0', 2, settings).start()
    moved.introduce(ATTIC, attic.network.addresses())
    await vi.waitFor(() => {
      for (const host of [desk, attic, moved]) for (const peer of PEERS) expect(host.sees(peer)).toBe('alive')
      expect(desk.network.linkOf(LAPTOP)?.path).toBe('loopback')
      expect(moved.network.isConnected(DESK)).toBe(true)
      expect(desk.addresses.addressesOf(LAPTOP)).toEqual(moved.network.addresses())
    }, WAIT)
  },
)
