/** The network interfaces on which other machines of the same owner would usually reach this one. */
import { BlockList, isIPv6 } from 'node:net'
import type { OwnInterface } from '../../net/interfaces/index.ts'

export interface ProposedInterface {
  /** Such as `enp3s0`. */
  readonly name: string
  /** One of its addresses, for the question. */
  readonly address: string
  /** An IPv6 address of the internet beside a private `address`. Only the router keeps strangers from it. */
  readonly alsoPublic?: string | undefined
  /** Tailscale, WireGuard or ZeroTier, which connect machines in different places. */
  readonly isOverlay: boolean
  /** Everybody on the internet can use the address. */
  readonly isPublic: boolean
}

/** RFC 1918, RFC 6598, which Tailscale uses, and RFC 4193. */
const PRIVATE = new BlockList()
PRIVATE.addSubnet('10.0.0.0', 8)
PRIVATE.addSubnet('172.16.0.0', 12)
PRIVATE.addSubnet('192.168.0.0', 16)
PRIVATE.addSubnet('100.64.0.0', 10)
PRIVATE.addSubnet('fc00::', 7, 'ipv6')

/** Network cards, tunnels, and what leads to the internet, but no bridges of containers. */
export function proposedInterfaces(own: readonly OwnInterface[]): readonly ProposedInterface[] {
  return own
    .filter(
      ({ kind, isDefault }) => kind === 'hardware' || kind === 'overlay' || (kind === 'other' && isDefault),
    )
    .flatMap(({ name, kind, addresses }) => {
      const address = addresses.find((one) => !isIPv6(one)) ?? addresses[0]
      if (address === undefined) return []
      const isPublic = !PRIVATE.check(address, isIPv6(address) ? 'ipv6' : 'ipv4')
      const alsoPublic = isPublic
        ? undefined
        : addresses.find((one) => isIPv6(one) && !PRIVATE.check(one, 'ipv6'))
      return [{ name, address, alsoPublic, isOverlay: kind === 'overlay', isPublic }]
    })
}
