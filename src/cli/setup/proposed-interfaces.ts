/** Chooses the network interfaces that setup proposes for connections from the user's other machines. */
import { BlockList, isIPv6 } from 'node:net'
import type { OwnInterface } from '../../net/interfaces/index.ts'

export interface ProposedInterface {
  /** Such as `enp3s0`. */
  readonly name: string
  /** One of the interface's addresses, shown in the prompt. */
  readonly address: string
  /** A public IPv6 address of the same interface, if `address` is private. Only the router's firewall shields it from the internet. */
  readonly alsoPublic?: string | undefined
  /** Whether the interface belongs to an overlay network, such as Tailscale, WireGuard or ZeroTier. */
  readonly isOverlay: boolean
  /** Whether `address` is reachable from the internet. */
  readonly isPublic: boolean
}

/** Private address ranges: RFC 1918, RFC 6598 (used by Tailscale) and RFC 4193. */
const PRIVATE = new BlockList()
PRIVATE.addSubnet('10.0.0.0', 8)
PRIVATE.addSubnet('172.16.0.0', 12)
PRIVATE.addSubnet('192.168.0.0', 16)
PRIVATE.addSubnet('100.64.0.0', 10)
PRIVATE.addSubnet('fc00::', 7, 'ipv6')

/** Selects network cards, overlay tunnels and the default route's interface, but not container bridges. */
export function proposeListenInterfaces(own: readonly OwnInterface[]): readonly ProposedInterface[] {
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
