/**
 * Checks whether an address is on the same network as this machine, so that only a fault or a firewall can make it unreachable.
 *
 * A matching subnet is not enough, because most home and café networks use the same ranges. So on a network with MAC addresses, the other
 * machine must also be in the kernel's neighbour (ARP) table.
 */

import { BlockList, isIPv4 } from 'node:net'
import { readArpTable } from '../os/index.ts'
import type { InterfaceTable } from './interfaces/index.ts'
import { isOverlayAddress } from './link-path.ts'

/** The placeholder MAC address of tunnel interfaces, which connect machines directly and have no real one. */
const NO_HARDWARE = '00:00:00:00:00:00'

/** Whether `host` is on a network of this machine. Send to `host` first, to fill the ARP table. @param neighbours returns the ARP table's addresses. */
export function isOnSameNetwork(
  host: string,
  interfaces: InterfaceTable,
  neighbours: () => Pick<ReadonlySet<string>, 'has'> = readArpTable,
): boolean {
  const own = Object.values(interfaces).flatMap((infos = []) => infos.filter(({ internal }) => !internal))
  if (own.some(({ address }) => address === host)) return false
  if (isOverlayAddress(host)) return own.some(({ address }) => isOverlayAddress(address))
  const shared = own.find(({ cidr }) => cidr !== null && contains(cidr, host))
  if (shared === undefined) return false
  return shared.mac === NO_HARDWARE || neighbours().has(host)
}

function contains(cidr: string, host: string): boolean {
  const [network = '', bits] = cidr.split('/')
  const family = isIPv4(host) ? 'ipv4' : 'ipv6'
  if (isIPv4(network) !== isIPv4(host)) return false
  const list = new BlockList()
  list.addSubnet(network, Number(bits), family)
  return list.check(host, family)
}
