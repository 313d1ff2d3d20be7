/** The hardware behind a network interface. Only a physical card receives packets while the machine sleeps. */

import { join } from 'node:path'
import { listKernelFolder, readKernelFile } from './kernel-files.ts'

export interface NetworkCard {
  readonly name: string
  readonly mac: string
  readonly isWireless: boolean
  /** Whether the kernel lets the device wake the machine. Drivers set this together with wake-on-LAN, and every account can read it. */
  readonly mayWake: boolean | undefined
}

/** Returns the physical network cards behind an interface: the interface itself, or the cards under a bridge, bond or VLAN. */
export function findPhysicalCards(name: string, system = '/sys/class/net'): readonly NetworkCard[] {
  const entries = listKernelFolder(join(system, name))
  if (!entries.includes('device'))
    return entries.flatMap((entry) =>
      entry.startsWith('lower_') ? findPhysicalCards(entry.slice(6), system) : [],
    )
  const read = (path: string): string => readKernelFile(join(system, name, path)).trim()
  const wakeup = read('device/power/wakeup')
  return [
    {
      name,
      // Prefer the permanent MAC address. Bonded cards share one address while running, but revert to their own at shutdown.
      mac: read('bonding_slave/perm_hwaddr') || read('address'),
      isWireless: entries.includes('phy80211') || entries.includes('wireless'),
      mayWake: wakeup === '' ? undefined : wakeup === 'enabled',
    },
  ]
}
