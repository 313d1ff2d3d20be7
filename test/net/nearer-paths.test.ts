import type { NetworkInterfaceInfo } from 'node:os'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, expect, test, vi } from 'vitest'
import { type PeerId, Random, silentLogger } from '../../src/base/index.ts'
import type { Link } from '../../src/net/link.ts'
import { PathUpgrader } from '../../src/net/nearer-paths.ts'
import { rankOfAddress, rankOfConnection } from '../../src/net/nearness.ts'
import { TestClock } from '../http/support/fixtures.ts'
import { bytes, hostOf, startPair, stopAll, WAIT } from './support.ts'

afterEach(stopAll)

/**
 * Every new inbound connection replaces the one in use. So only the lower peer may make the first connection: after a slow
 * handshake, a dial of the higher peer would replace that connection in the middle of the test.
 */
const REPLACE_AT_ONCE = { simultaneousMs: 0, dialGraceMs: 3_600_000 }

const on = (address: string, cidr: string) => [{ address, cidr }] as NetworkInterfaceInfo[]
const DESK = { eth0: on('192.168.1.10', '192.168.1.10/24'), wg0: on('10.8.0.1', '10.8.0.1/24') }

const connection = (remote: string, local: string) =>
  ({
    remoteAddr: multiaddr(`/ip4/${remote}/tcp/1`),
    maConn: { socket: { localAddress: local } },
  }) as unknown as Parameters<typeof rankOfConnection>[0]

test('which addresses are worth a try while a connection works', () => {
  const nearer = (link: ReturnType<typeof connection>) =>
    ['192.168.1.11', '192.168.7.7', '10.8.0.2', '198.51.100.3'].filter(
      (ip) => rankOfAddress(multiaddr(`/ip4/${ip}/tcp/1`), DESK) < rankOfConnection(link, DESK),
    )
  expect(nearer(connection('192.168.1.11', '192.168.1.10'))).toEqual([])
  expect(nearer(connection('10.8.0.2', '10.8.0.1'))).toEqual(['192.168.1.11'])
  expect(nearer(connection('198.51.100.3', '192.168.1.10'))).toEqual([
    '192.168.1.11',
    '192.168.7.7',
    '10.8.0.2',
  ])
  // The connection is dead, because this machine has lost the address at its end.
  expect(nearer(connection('192.168.1.11', '192.168.1.99'))).toHaveLength(4)
})

test('a nearer address is dialled at growing intervals, not while byte streams are open, and at once after a change', async () => {
  const clock = new TestClock()
  const link = { peer: 'one' as PeerId } as Link
  const state = { isBusy: false, rank: 3 }
  const dials: number[] = []
  const paths = new PathUpgrader({
    clock,
    random: new Random(1),
    logger: silentLogger,
    links: () => [link],
    addressesOf: () => ['near', 'far'],
    isBusy: () => state.isBusy,
    hostOf: () => undefined,
    rankOfLink: () => state.rank,
    rankOfAddress: (address) => (address === 'near' ? 1 : 4),
    dial: async (addresses) => {
      expect(addresses).toEqual(['near'])
      dials.push(clock.now())
      throw new Error('no answer')
    },
  })
  const run = async (ms: number): Promise<number> => {
    const before = dials.length
    for (let passed = 0; passed < ms; passed += 1000) {
      clock.bootMs += 1000
      paths.poll()
      await Promise.resolve()
    }
    return dials.length - before
  }
  expect(await run(4000)).toBe(0)
  expect(await run(60_000)).toBe(3)
  const perHour = await run(3_600_000)
  expect(perHour).toBeGreaterThan(3)
  expect(perHour).toBeLessThan(10)
  state.isBusy = true
  paths.startOver()
  expect(await run(60_000)).toBe(0)
  state.isBusy = false
  expect(await run(1000)).toBe(1)
  state.rank = 1
  paths.startOver()
  expect(await run(60_000)).toBe(0)
})

test.each([
  [false, '192.168.1.10 100.64.0.1'],
  [true, '100.64.0.1'],
])('a silent connection with byte streams %s: other paths are dialled first', async (isBusy, last) => {
  const clock = new TestClock()
  const link = { peer: 'one' } as Link
  const dials: string[] = []
  const paths = new PathUpgrader({
    clock,
    random: new Random(1),
    logger: silentLogger,
    links: () => [link],
    addressesOf: () => ['/ip4/192.168.1.10/tcp/1', '/ip4/100.64.0.1/tcp/1'],
    isBusy: () => isBusy,
    hostOf: () => '192.168.1.10',
    rankOfLink: () => 1,
    rankOfAddress: () => 1,
    dial: async (addresses) => void dials.push(addresses.map((one) => one.split('/')[2]).join(' ')),
  })
  paths.doubt(link)
  for (let second = 1; second <= 10; second++) {
    clock.bootMs += 1000
    paths.poll()
    await Promise.resolve()
    if (second === 6) expect(dials).toEqual(['100.64.0.1', '100.64.0.1', '100.64.0.1'])
  }
  expect(dials.slice(3)).toEqual([last])
})

test.each(['lower', 'higher'])(
  'the %s peer dials again while the connection works: the peers are never without one',
  async (who) => {
    const { a, b } = await startPair({ settings: REPLACE_AT_ONCE })
    const [dialler, other] = who === 'lower' ? [a, b] : [b, a]
    for (const node of [a, b]) node.events.splice(0)
    const gaps: string[] = []
    for (const node of [a, b])
      node.network.onPeer(({ type, peer }) => {
        if (type === 'disconnected' && !node.network.isConnected(peer)) gaps.push(peer)
      })
    // The path in use counts as farther for the side that chooses, as after a change of its addresses.
    const [inUse] = hostOf(a).getConnections()
    Object.defineProperty(inUse, 'remoteAddr', { value: multiaddr('/ip4/198.51.100.3/tcp/1') })
    await hostOf(dialler).dial(
      other.listening().map((address) => multiaddr(address)),
      { force: true },
    )
    const types = ['disconnected', 'connected']
    for (const node of [a, b])
      await vi.waitFor(() => expect(node.events.map(({ type }) => type)).toEqual(types), WAIT)
    expect(gaps.filter((peer) => peer === b.peer)).toEqual([])
    expect(a.network.send(b.peer, 'raft', bytes('hello'))).toBe('queued')
    await vi.waitFor(() => expect(b.messages.raft.map(({ text }) => text)).toEqual(['hello']), WAIT)
  },
)

test.each(['lower', 'higher'])(
  'the %s peer suspects the other and hears nothing: it replaces the connection',
  async (who) => {
    const clock = new TestClock()
    const { a, b } = await startPair({
      settings: { ...REPLACE_AT_ONCE, addressCheckMs: 20, gossipHangUpMs: Number.POSITIVE_INFINITY },
      init: { clock },
    })
    const [one, other] = who === 'lower' ? [a, b] : [b, a]
    one.events.splice(0)
    one.network.doubt(other.peer)
    await vi.waitFor(() => {
      clock.bootMs += 100
      expect(one.events.map(({ type }) => type)).toContain('connected')
    }, WAIT)
  },
)

test('a message of a suspected peer ends the doubt about its connection', async () => {
  const { a, b } = await startPair()
  const link = a.network['links'].connectedTo(b.peer)
  a.network.doubt(b.peer)
  expect(link?.isSilent).toBe(true)
  b.network.send(a.peer, 'membership', bytes('ack'))
  await vi.waitFor(() => expect(link?.isSilent).toBe(false), WAIT)
})
