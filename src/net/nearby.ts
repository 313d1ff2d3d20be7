/**
 * Tells whether this machine shares a network with an address, so that only a fault or a firewall can keep the two
 * apart there.
 *
 * The numbers alone do not tell: the networks of most households and cafés have the same ones. On a network with
 * hardware addresses, the other machine must therefore have answered the kernel's question for its hardware address.
 */

import { BlockList, isIPv4 } from 'node:net'
import type { NetworkInterfaceInfo } from 'node:os'
import { hardwareNeighbours } from '../os/index.ts'
import { isOverlayAddress } from './link-path.ts'

type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>

/** Tunnels connect machines directly and have no hardware addresses. */
const NO_HARDWARE = '00:00:00:00:00:00'

/** Asked after something was sent to the address. @param neighbours addresses with a known hardware address. */
export function isNearby(
  host: string,
  interfaces: Interfaces,
  neighbours: () => Pick<ReadonlySet<string>, 'has'> = hardwareNeighbours,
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
