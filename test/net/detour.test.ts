import type { NetworkInterfaceInfo } from 'node:os'
import { expect, test } from 'vitest'
import { detectVpnDetour } from '../../src/net/detour.ts'

const one = (address: string, bits: number): NetworkInterfaceInfo[] => [
  { address, cidr: `${address}/${bits}`, mac: '', netmask: '', family: 'IPv4', internal: false },
]
const INTERFACES = {
  eth0: one('192.168.1.10', 24),
  wlan0: one('192.168.1.12', 24),
  tailscale0: one('100.71.2.9', 32),
  wg0: one('10.8.0.1', 24),
}
/** @param local the address from which the kernel would send. */
const detour = (host: string, local: string | undefined) =>
  detectVpnDetour(host, INTERFACES, async () => local)

test('a VPN has taken over the route to the local network', async () => {
  expect(await detour('192.168.1.11', '100.71.2.9')).toEqual({
    through: 'tailscale0',
    insteadOf: 'eth0',
    ownHost: '192.168.1.10',
  })
})

test.each([
  ['the usual way', '192.168.1.11', '192.168.1.10'],
  ['the other card in the same network', '192.168.1.11', '192.168.1.12'],
  ['an address of the overlay itself', '10.8.0.2', '10.8.0.1'],
  ['a network elsewhere', '172.16.0.1', '100.71.2.9'],
  ['no route', '192.168.1.11', undefined],
])('%s is no detour', async (_, host, local) => {
  expect(await detour(host, local)).toBeUndefined()
})

test('this machine reaches itself directly', async () => {
  expect(await detectVpnDetour('127.0.0.1')).toBeUndefined()
})
