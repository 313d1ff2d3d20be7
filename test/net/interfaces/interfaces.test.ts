import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { NetworkInterfaceInfo } from 'node:os'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { multiaddr } from '@multiformats/multiaddr'
import { afterAll, expect, test } from 'vitest'
import { dropStaleAddresses } from '../../../src/net/addresses.ts'
import { reachableAddresses } from '../../../src/net/interfaces/index.ts'
import { kindOfInterface } from '../../../src/os/linux/network.ts'

/** As Linux describes interfaces, with one file or folder for each fact. */
const system = mkdtempSync(join(tmpdir(), 'populi-interfaces-'))
afterAll(() => rmSync(system, { recursive: true }))

for (const [path, text] of Object.entries({
  'enp3s0/uevent': 'INTERFACE=enp3s0\n',
  'enp3s0/device/vendor': '',
  'office/uevent': 'DEVTYPE=wireguard\nINTERFACE=office\n',
  'tun7/tun_flags': '0x1001\n',
  'vm-tap/tun_flags': '0x1002\n',
  'bridge0/uevent': 'DEVTYPE=bridge\n',
  'bridge0/brif/vm-tap/x': '',
  'vmbr0/uevent': 'DEVTYPE=bridge\n',
  'vmbr0/brif/enp3s0/x': '',
  'docker0/uevent': 'DEVTYPE=bridge\n',
  'eth0/uevent': 'INTERFACE=eth0\n',
})) {
  mkdirSync(dirname(join(system, path)), { recursive: true })
  writeFileSync(join(system, path), text)
}

test.each([
  ['hardware', 'enp3s0', 'a network card'],
  ['overlay', 'office', 'WireGuard with any name'],
  ['overlay', 'tun7', 'a tunnel of a program, such as wireguard-go'],
  ['overlay', 'ztabcdef', 'ZeroTier'],
  ['other', 'vm-tap', 'the network of a virtual machine'],
  ['containers', 'bridge0', 'a bridge without a network card'],
  ['hardware', 'vmbr0', 'a bridge with the network card of the machine'],
  ['containers', 'docker0', 'the bridge of Docker'],
  ['containers', 'br-1f2e3d', 'a network of Docker that has no description'],
  ['other', 'eth0', 'inside a container'],
])('%s: %s is %s', (kind, name) => {
  expect(kindOfInterface(name, system)).toBe(kind)
})

test('addresses of container bridges and link-local ones are told to nobody, loopback comes last', () => {
  const at = (address: string, internal = false) => [{ address, internal }] as NetworkInterfaceInfo[]
  const table = {
    lo: at('127.0.0.1', true),
    enp3s0: [...at('192.168.1.5'), ...at('fe80::1'), ...at('fd00::5')],
    docker0: at('172.17.0.1'),
    wg0: at('10.8.0.5'),
  }
  expect(reachableAddresses(table)).toEqual(['192.168.1.5', 'fd00::5', '10.8.0.5', '127.0.0.1'])
  const listened = ['192.168.1.5', '172.17.0.1', '10.8.0.5', '10.8.0.6'].map((ip) =>
    multiaddr(`/ip4/${ip}/tcp/1`),
  )
  expect(dropStaleAddresses(listened, table).map(String)).toEqual([
    '/ip4/192.168.1.5/tcp/1',
    '/ip4/10.8.0.5/tcp/1',
  ])
})
