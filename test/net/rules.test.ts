/** The small decisions of this module, tested without a network. */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { backoffMs, bootMs, Random, withJitter } from '../../src/base/index.ts'
import {
  dropStaleAddresses,
  parseListenAddress,
  parsePeerAddress,
  preferReachableAddresses,
  selectAnnouncedAddresses,
} from '../../src/net/addresses.ts'
import { isConnectionChooser, shouldReplaceConnection } from '../../src/net/arbitration.ts'
import { describeLibp2pError } from '../../src/net/failure.ts'
import { peerIdOfSeed } from '../../src/net/index.ts'
import { compareAddressRanks } from '../../src/net/nearness.ts'
import { PeerBanTracker } from '../../src/net/peer-bans.ts'
import { DEFAULT_NET_SETTINGS } from '../../src/net/settings.ts'

const seed = (value: number) => new Uint8Array(32).fill(value)
const [one, two] = [peerIdOfSeed(seed(1)), peerIdOfSeed(seed(2))]

test("a seed's peer id is the one that libp2p derives", async () => {
  for (const value of [0, 1, 77, 255]) {
    const key = await generateKeyPairFromSeed('Ed25519', seed(value))
    expect(peerIdOfSeed(seed(value))).toBe(peerIdFromPrivateKey(key).toString())
  }
})

describe('arbitration', () => {
  test('exactly one side of a pair chooses', () => {
    expect(isConnectionChooser(one, two)).not.toBe(isConnectionChooser(two, one))
  })

  const inUse = (direction: 'inbound' | 'outbound', ageMs: number, isOpen = true) => ({
    direction,
    ageMs,
    isOpen,
    isFarther: false,
  })

  test('both dialled at once: the connection that came first stays', () => {
    expect(shouldReplaceConnection(inUse('outbound', 10), 'inbound', 5000)).toBe(false)
    expect(shouldReplaceConnection(inUse('inbound', 10), 'outbound', 5000)).toBe(false)
  })

  test('the other side dials later: it has lost the connection in use, which goes', () => {
    expect(shouldReplaceConnection(inUse('outbound', 5001), 'inbound', 5000)).toBe(true)
    expect(shouldReplaceConnection(inUse('inbound', 10), 'inbound', 5000)).toBe(true)
  })

  test('a nearer path takes over, whoever dialled it', () => {
    for (const direction of ['inbound', 'outbound'] as const)
      expect(shouldReplaceConnection({ ...inUse('outbound', 10), isFarther: true }, direction, 5000)).toBe(
        true,
      )
  })

  test('a connection that is not open never stays', () => {
    expect(shouldReplaceConnection(inUse('outbound', 10, false), 'outbound', 5000)).toBe(true)
  })
})

describe('abuse', () => {
  const settings = {
    ...DEFAULT_NET_SETTINGS,
    violationsMax: 3,
    abuseWindowMs: 1000,
    barredMsMin: 100,
    barredMsMax: 250,
  }
  const at = (ledger: PeerBanTracker, ...times: number[]) =>
    times.map((time) => ledger.record(one, bootMs(time)))

  test('some violations within the window shut the peer out, for longer each time up to the maximum', () => {
    const ledger = new PeerBanTracker(settings)
    expect(at(ledger, 0, 1, 2)).toEqual([false, false, true])
    expect(ledger.isBarred(one, bootMs(101))).toBe(true)
    expect(ledger.isBarred(one, bootMs(102))).toBe(false)
    expect(at(ledger, 200, 201, 202)).toEqual([false, false, true])
    expect(ledger.isBarred(one, bootMs(401))).toBe(true)
    expect(at(ledger, 500, 501, 502)).toEqual([false, false, true])
    expect(ledger.isBarred(one, bootMs(751))).toBe(true)
    expect(ledger.isBarred(one, bootMs(752))).toBe(false)
    expect(ledger.isBarred(two, bootMs(3))).toBe(false)
  })

  test('violations that lie far apart do not add up', () => {
    expect(at(new PeerBanTracker(settings), 0, 1, 1002, 1003, 2005)).toEqual([
      false,
      false,
      false,
      false,
      false,
    ])
  })

  test('a peer that is no longer admitted is forgotten', () => {
    const ledger = new PeerBanTracker(settings)
    at(ledger, 0, 1, 2)
    ledger.keepOnly((peer) => peer !== one)
    expect(ledger.isBarred(one, bootMs(3))).toBe(false)
  })
})

describe('addresses', () => {
  test('an address of a peer gets its id, and one that names another peer is refused', () => {
    expect(parsePeerAddress(one, '/ip4/10.0.0.1/tcp/9846')?.toString()).toBe(
      `/ip4/10.0.0.1/tcp/9846/p2p/${one}`,
    )
    expect(parsePeerAddress(one, `/dns4/nas.lan/tcp/1/p2p/${one}`)?.toString()).toBe(
      `/dns4/nas.lan/tcp/1/p2p/${one}`,
    )
    expect(parsePeerAddress(one, `/ip4/10.0.0.1/tcp/9846/p2p/${two}`)).toBeUndefined()
    for (const bad of ['', 'x', '/ip4/10.0.0.1/udp/1', '/ip4/10.0.0.1', `/ip4/${'1'.repeat(600)}/tcp/1`])
      expect(parsePeerAddress(one, bad)).toBeUndefined()
  })

  test('both families and names can be listened on', () => {
    for (const good of ['/ip4/0.0.0.0/tcp/0', '/ip6/::1/tcp/9846', '/dns4/localhost/tcp/9846'])
      expect(parseListenAddress(good, 'listen address').toString()).toBe(good)
  })

  test('loopback and link-local are announced only if there are no others', () => {
    const all = [
      '/ip4/127.0.0.1/tcp/1',
      '/ip4/169.254.1.1/tcp/1',
      '/ip4/10.0.0.1/tcp/1',
      '/ip4/100.64.0.1/tcp/1',
    ]
    const texts = (list: readonly string[]) =>
      preferReachableAddresses(list.map((each) => multiaddr(each))).map(String)
    expect(texts(all)).toEqual(all.slice(2))
    expect(texts(all.slice(0, 1))).toEqual(all.slice(0, 1))
  })

  test('an address that no interface has any more is not announced', () => {
    const interfaces = { wg0: [{ address: '10.8.0.9' }], lo: [{ address: '127.0.0.1' }] }
    const all = ['/ip4/10.8.0.3/tcp/1', '/ip4/10.8.0.9/tcp/1', '/ip4/127.0.0.2/tcp/1', '/dns4/nas.lan/tcp/1']
    const left = dropStaleAddresses(
      all.map((each) => multiaddr(each)),
      interfaces as unknown as Parameters<typeof dropStaleAddresses>[1],
    )
    expect(left.map(String)).toEqual(all.slice(1))
  })

  test('addresses that the owner announces come first, and the others stay', () => {
    const interfaces = { eth0: [{ address: '10.0.0.1' }], lo: [{ address: '127.0.0.1' }] }
    const loopback = `/ip4/127.0.0.1/tcp/1/p2p/${one}`
    const lan = `/ip4/10.0.0.1/tcp/1/p2p/${one}`
    const gone = `/ip4/10.8.0.3/tcp/1/p2p/${one}`
    const router = '/dns4/home.example/tcp/7'
    const select = (all: readonly string[]) =>
      selectAnnouncedAddresses(
        [router],
        all.map((each) => multiaddr(each)),
        interfaces as unknown as Parameters<typeof dropStaleAddresses>[1],
      ).map(String)
    const given = `${router}/p2p/${one}`
    expect(select([loopback, lan, gone, given])).toEqual([given, lan])
    expect(select([loopback, given])).toEqual([given])
  })

  test('this machine, then the private network, then the overlay, then the rest', () => {
    const order = [
      '/ip4/127.0.0.1/tcp/1',
      '/ip4/192.168.1.2/tcp/1',
      '/ip6/fd77:7::2/tcp/1',
      '/ip4/100.100.1.2/tcp/1',
      '/ip6/fd7a:115c:a1e0::2/tcp/1',
      '/ip4/8.8.8.8/tcp/1',
      '/dns4/nas.example/tcp/1',
    ]
    const [one, two, three, four, five, six, seven] = order
    const mixed = [six, seven, four, five, two, three, one].map((text = '') => ({
      multiaddr: multiaddr(text),
    }))
    expect(mixed.sort(compareAddressRanks).map(({ multiaddr: each }) => each.toString())).toEqual(order)
  })
})

test('back-off doubles up to its maximum, and takes a random value from the upper half', async () => {
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 1, max: 5000 }), (randomSeed, failures) => {
      const full = Math.min(30_000, 100 * 2 ** Math.min(failures - 1, 30))
      const pause = withJitter(new Random(randomSeed), backoffMs(failures, 100, 30_000))
      expect(pause).toBeGreaterThanOrEqual(full / 2)
      expect(pause).toBeLessThanOrEqual(full)
    }),
  )
})

test('every rejection of libp2p has a reason, Events too', () => {
  const close = Object.assign(new Event('close'), { error: new RangeError('reset') })
  expect(describeLibp2pError(close)).toBe('reset')
  expect(describeLibp2pError(new Event('close'))).toBe('event "close"')
  expect(describeLibp2pError(new AggregateError([new RangeError('one'), close], 'all failed'))).toBe(
    'one; reset',
  )
  expect(describeLibp2pError(Object.assign(new RangeError('x'), { message: '' }))).toBe('RangeError')
  expect(describeLibp2pError('text')).toBe('text')
})
