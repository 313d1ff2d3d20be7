/** Folders play `/sys/class/net`, and scripts the programs of the system. `PATH` has nothing else, so no test can suspend this machine. */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import type { NetworkInterfaceInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { buildWakeBroadcasts } from '../../../src/features/wake/core/magic-packet.ts'
import { LINUX_WAKE_SYSTEM, listNetworkCards } from '../../../src/features/wake/node/system.ts'
import { temporaryFolder } from '../../node/control/harness.ts'

const MAC = '02:00:00:00:00:01'
const OTHER_MAC = '02:00:00:00:00:ff'

async function folderWith(files: Readonly<Record<string, string>>): Promise<string> {
  const folder = await temporaryFolder()
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true })
    await writeFile(join(folder, path), `${text}\n`, { mode: 0o755 })
  }
  return folder
}

async function programs(scripts: Readonly<Record<string, string>>): Promise<string> {
  const files = Object.entries(scripts).map(([name, text]) => [name, `#!/bin/sh\n${text}`])
  const folder = await folderWith(Object.fromEntries(files))
  vi.stubEnv('PATH', folder)
  onTestFinished(() => void vi.unstubAllEnvs())
  return folder
}

const at = (cidr: string) => [{ address: cidr.split('/')[0], cidr, mac: OTHER_MAC } as NetworkInterfaceInfo]

it('finds the card below a bridge and a bond, puts Wi-Fi last, and leaves out VPNs and containers', async () => {
  const system = await folderWith({
    'wlan0/device/power/wakeup': 'disabled',
    'wlan0/phy80211': '',
    'wlan0/address': OTHER_MAC,
    'vmbr0/uevent': 'DEVTYPE=bridge',
    'vmbr0/lower_bond0': '',
    'vmbr0/lower_tap100': '',
    'bond0/lower_eth0': '',
    'eth0/device/power/wakeup': 'enabled',
    'eth0/address': OTHER_MAC,
    'eth0/bonding_slave/perm_hwaddr': MAC,
  })
  const table = {
    wlan0: at('192.168.1.30/24'),
    tailscale0: at('100.64.0.1/10'),
    ztabcdef: at('10.147.17.1/24'),
    docker0: at('172.17.0.1/16'),
    vmbr0: [...at('fd00::1/64'), ...at('169.254.0.7/16'), ...at('192.168.1.20/24')],
  }
  expect(listNetworkCards(table, system)).toEqual([
    { name: 'eth0', mac: MAC, cidr: '192.168.1.20/24', isWireless: false, mayWake: true },
    { name: 'wlan0', mac: OTHER_MAC, cidr: '192.168.1.30/24', isWireless: true, mayWake: false },
  ])
})

it.each([
  ['192.168.1.20/24', MAC, ['192.168.1.2 > 192.168.1.255']],
  ['10.1.2.9/23', MAC, ['10.1.2.1 > 10.1.3.255']],
  ['192.168.1.20/8', MAC, ['192.168.1.2 > 192.168.1.255']],
  ['203.0.113.5/0', MAC, []],
  ['10.9.9.9/24', MAC, []],
  ['192.168.1.276/24', MAC, []],
  ['example.org/24', MAC, []],
  ['192.168.1.20/24', '00:00:00:00:00:00', []],
  ['192.168.1.20/24', 'reboot', []],
])('a record with %s and %s leads only to broadcasts in own networks', (cidr, mac, expected) => {
  const all = buildWakeBroadcasts([{ mac, cidr }], ['10.9.9.9/32', '10.1.2.1/23', '192.168.1.2/24'])
  expect(all.map(({ from, to }) => `${from} > ${to}`)).toEqual(expected)
})

it.each([
  ['printf "\\tSupports Wake-on: pumbg\\n\\tWake-on: d\\n"', true, 'off'],
  ['printf "\\tSupports Wake-on: pumbg\\n\\tWake-on: ug\\n"', undefined, 'on'],
  ['echo "Cannot get wake-on-lan settings: Operation not permitted" >&2', true, 'on'],
  ['exit 127', false, 'off'],
  ['exit 127', undefined, 'unknown'],
])('ethtool does `%s`, and the kernel says %s: wake-on-LAN is %s', async (ethtool, mayWake, state) => {
  await programs({ ethtool })
  expect(
    await LINUX_WAKE_SYSTEM.wakeOnLan({ name: 'eth0', mac: MAC, cidr: '', isWireless: false, mayWake }),
  ).toBe(state)
})

it.each([
  [{}, false],
  [{ c1: 'greeter', 2: 'manager-early', 14: 'manager', 15: 'background' }, false],
  [{ c1: 'greeter', 15: 'user' }, true],
  [{ 3: 'user-early' }, true],
])('with the sessions %j, somebody is logged in: %s', async (sessions, expected) => {
  const all = Object.entries(sessions)
  const rows = all.map(([id]) => `${id.padStart(7)} 1000 kim seat0 tty1\\n`).join('')
  const classes = all.map(([id, name]) => `${id}) printf 'Class=${name}\\n\\n';;`).join(' ')
  await programs({
    loginctl: `[ $1 = list-sessions ] && { printf '${rows}'; exit; }\nshift 2; for id; do case $id in ${classes} *) exit 1;; esac; done`,
  })
  expect(await LINUX_WAKE_SYSTEM.isAnyoneLoggedIn()).toBe(expected)
})

it('without logind, the node does not conclude that nobody is logged in', async () => {
  await programs({ loginctl: 'echo "Failed to connect to bus: Host is down" >&2; exit 1' })
  await expect(LINUX_WAKE_SYSTEM.isAnyoneLoggedIn()).rejects.toThrow('Failed to connect to bus')
})

it('a suspend respects sleep locks, and fails with the reason of systemctl', async () => {
  const folder = await programs({ systemctl: 'echo "$@" > "$0.args"; echo "Access denied" >&2; exit 1' })
  await expect(LINUX_WAKE_SYSTEM.suspend()).rejects.toThrow(/^Access denied$/)
  expect(await readFile(join(folder, 'systemctl.args'), 'utf8')).toMatch(/^suspend .*--check-inhibitors=yes/)
})

it.each([
  ['yes', false],
  ['challenge', true],
])('logind answers CanSuspend with %s: polkit denies it: %s', async (answer, isDenied) => {
  await programs({ busctl: `echo 's "${answer}"'` })
  expect((await LINUX_WAKE_SYSTEM.suspendDeniedTo()) !== undefined).toBe(isDenied)
})
