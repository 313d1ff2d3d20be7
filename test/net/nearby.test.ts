import type { NetworkInterfaceInfo } from 'node:os'
import { expect, test } from 'vitest'
import { isOnSameNetwork } from '../../src/net/nearby.ts'

const one = (address: string, bits: number, mac: string): NetworkInterfaceInfo[] => [
  { address, cidr: `${address}/${bits}`, mac, netmask: '', family: 'IPv4', internal: false },
]
const NO_HARDWARE = '00:00:00:00:00:00'
const INTERFACES = {
  lo: [{ ...one('127.0.0.1', 8, NO_HARDWARE)[0], internal: true } as NetworkInterfaceInfo],
  eth0: one('192.168.1.10', 24, '52:54:00:12:34:56'),
  wg0: one('10.8.0.1', 24, NO_HARDWARE),
  tailscale0: one('100.71.2.9', 32, NO_HARDWARE),
}
const near = (host: string, ...neighbours: string[]) =>
  isOnSameNetwork(host, INTERFACES, () => new Set(neighbours))

test('a machine on the same LAN is near when the kernel knows its hardware address', () => {
  expect(near('192.168.1.11', '192.168.1.11')).toBe(true)
})

test('an address of another household with the same numbers is not near', () => {
  expect(near('192.168.1.11')).toBe(false)
})

test('machines in one WireGuard or Tailscale network are near', () => {
  expect(near('10.8.0.3')).toBe(true)
  expect(near('100.88.1.4')).toBe(true)
})

test.each(['203.0.113.9', '127.0.0.1', '192.168.1.10', '10.9.0.3', 'fd00::1'])('%s is not near', (host) => {
  expect(near(host, host)).toBe(false)
})
