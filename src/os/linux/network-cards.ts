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

/** The interface itself if it is a card, or the cards below a bridge, a bond or a VLAN. */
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
      // The cards of a bond share one address, and get their own back when the machine shuts down.
      mac: read('bonding_slave/perm_hwaddr') || read('address'),
      isWireless: entries.includes('phy80211') || entries.includes('wireless'),
      mayWake: wakeup === '' ? undefined : wakeup === 'enabled',
    },
  ]
}
