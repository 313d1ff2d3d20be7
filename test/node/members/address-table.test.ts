import { expect, test } from 'vitest'
import { type PeerId, silentLogger } from '../../../src/base/index.ts'
import type { NodeRecord } from '../../../src/membership/index.ts'
import { AddressTable } from '../../../src/node/members/address-table.ts'

const DESK = 'desk' as PeerId
const [LAN, VPN] = ['/ip4/192.168.1.10/tcp/9846', '/ip4/10.8.0.1/tcp/9846']

test('the address of a VPN that went down before its machine is still known after a restart', async () => {
  const saved = new Map<string, Uint8Array>()
  const meta = {
    get: (key: string) => saved.get(key),
    put: async (key: string, value: Uint8Array) => saved.set(key, value),
  }
  const roster = { onAdded: () => undefined, onGone: () => undefined, list: () => [] }
  const open = () => new AddressTable({ meta, roster, logger: silentLogger } as never)
  const registry = open()
  for (const addresses of [[LAN, VPN], [LAN]])
    registry.learn(DESK, { addresses, capabilities: { hostname: 'tower' } } as unknown as NodeRecord)
  await registry.saved()
  expect(open().addressesOf(DESK)).toEqual([LAN])
  expect(open().hintsOf(DESK)).toEqual({ former: [VPN], unused: [], hostname: 'tower' })
})
