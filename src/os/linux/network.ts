/** The kernel's facts about network interfaces, routes and neighbours. Other systems have none of these files. */

import { join } from 'node:path'
import { isMacos } from '../macos/programs.ts'
import { listKernelFolder, readKernelFile } from './kernel-files.ts'

/**
 * `overlay`: WireGuard, Tailscale, ZeroTier or another tunnel. `containers`: a bridge for containers or virtual machines
 * of this host, which has the same addresses on every host. `other`: any other virtual interface.
 */
export type InterfaceKind = 'hardware' | 'overlay' | 'containers' | 'other'

const SYSTEM = '/sys/class/net'

/** Overlay interfaces that are recognised by name. macOS calls every tunnel `utun`, and ZeroTier's device otherwise looks like a virtual machine's. */
const OVERLAY_NAME = /^(wg|tailscale|utun|zt)/
const CONTAINERS_NAME = /^(docker|br-|veth|virbr|cni|podman|lxc|lxd|incusbr|flannel|cali|vnet|vmnet|vboxnet)/
/** `IFF_TUN` of `linux/if_tun.h`: a TUN device (IP packets), as used by VPNs. Virtual machines use TAP devices (Ethernet frames). */
const IFF_TUN = 1

/** Classifies an interface by sysfs, or by its name where sysfs has no answer. @param system the sysfs folder of the interfaces. */
export function kindOfInterface(name: string, system: string = SYSTEM): InterfaceKind {
  if (OVERLAY_NAME.test(name)) return 'overlay'
  if (isMacos()) return kindOnMacos(name)
  const folder = join(system, name)
  const type = /^DEVTYPE=(.*)$/m.exec(readKernelFile(join(folder, 'uevent')))?.[1]
  if (type === 'wireguard' || (Number(readKernelFile(join(folder, 'tun_flags'))) & IFF_TUN) !== 0)
    return 'overlay'
  if (CONTAINERS_NAME.test(name)) return 'containers'
  const entries = listKernelFolder(folder)
  if (entries.includes('device')) return 'hardware'
  if (type !== 'bridge') return 'other'
  // Count a bridge that contains a physical card as hardware. On a server with virtual machines, that bridge holds the LAN address.
  const ports = listKernelFolder(join(folder, 'brif'))
  return ports.some((port) => listKernelFolder(join(system, port)).includes('device'))
    ? 'hardware'
    : 'containers'
}

/** Wi-Fi and Ethernet are `en0`, `en1` and so on. Virtual machines are behind `bridge100` and following, and ZeroTier uses `feth`. */
function kindOnMacos(name: string): InterfaceKind {
  if (/^en\d/.test(name)) return 'hardware'
  if (name.startsWith('feth')) return 'overlay'
  return /^bridge1\d\d/.test(name) || CONTAINERS_NAME.test(name) ? 'containers' : 'other'
}

/** Reads the interface's MTU, or `undefined` if unavailable. Tries `/proc` first, because in a container `/sys` can describe the host. */
export function mtuOf(name: string): number | undefined {
  const text =
    readKernelFile(`/proc/sys/net/ipv6/conf/${name}/mtu`) || readKernelFile(`${SYSTEM}/${name}/mtu`)
  return text === '' ? undefined : Number(text)
}

/** The interfaces with an IPv4 default route. Each line of Linux's route table begins with the interface and the destination. */
export function readDefaultRouteInterfaces(): ReadonlySet<string> {
  const routes = readKernelFile('/proc/self/net/route').matchAll(/^(\S+)\t0{8}\t.*$/gm)
  return new Set([...routes].map(([, name = '']) => name))
}

/** The flag of a completed ARP entry, whose host has answered (`ATF_COM` in `linux/if_arp.h`). */
const ANSWERED = 0x2

/** Linux's ARP table: MAC addresses by IPv4 address. Empty on other systems, which therefore skip checks of the local network. */
export function readArpTable(): ReadonlyMap<string, string> {
  const rows = readKernelFile('/proc/self/net/arp').trim().split('\n').slice(1)
  const fields = rows.map((row) => row.split(/\s+/))
  return new Map(
    fields.flatMap(([host = '', , flags, mac = '']) =>
      (Number(flags) & ANSWERED) !== 0 ? [[host, mac]] : [],
    ),
  )
}
