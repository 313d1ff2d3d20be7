/** The magic packet, and the broadcast addresses to which a machine can send it. */

/** A network card of a sleeping machine. */
export interface WakeCard {
  readonly mac: string
  /** The card's IPv4 address and prefix length, such as `192.168.1.20/24`. */
  readonly cidr: string
}

export interface WakeBroadcast {
  /** The local IP address to bind to, which selects the outgoing interface. */
  readonly from: string
  readonly to: string
  readonly packet: Uint8Array
}

const MAC = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i
const MAC_REPEATS = 16
/** Networks with a longer prefix are point-to-point links, and have no broadcast address. */
const PREFIX_MAX = 30

/** Whether a magic packet can reach the card. Tunnels are recognised by their all-zero MAC address. */
export const isWakeableCard = ({ mac, cidr }: WakeCard): boolean =>
  MAC.test(mac) && mac !== '00:00:00:00:00:00' && subnetOf(cidr) !== undefined

/**
 * Builds one Wake-on-LAN broadcast for each card that is in one of the sender's subnets. The destination is that subnet's broadcast
 * address, so a peer's record cannot redirect the packet. 255.255.255.255 would use only the default route, which may be a VPN.
 */
export function buildWakeBroadcasts(
  cards: readonly WakeCard[],
  ownCidrs: readonly string[],
): readonly WakeBroadcast[] {
  return cards.filter(isWakeableCard).flatMap(({ mac, cidr }) => {
    const own = ownCidrs.find((one) => subnetContainsHost(one, hostOf(cidr)))
    const subnet = subnetOf(own ?? '')
    if (own === undefined || subnet === undefined) return []
    return { from: hostOf(own), to: textOf(subnet.last), packet: magicPacket(mac) }
  })
}

export function subnetContainsHost(cidr: string, host: string): boolean {
  const [subnet, address] = [subnetOf(cidr), numberOf(host)]
  return subnet !== undefined && address !== undefined && subnet.first <= address && address <= subnet.last
}

/** Clears the host bits: `192.168.1.20/24` becomes `192.168.1.0/24`. */
export const toNetworkCidr = (cidr: string): string =>
  cidr.replace(hostOf(cidr), textOf(subnetOf(cidr)?.first ?? 0))

function magicPacket(mac: string): Uint8Array {
  const bytes = mac.split(':').map((part) => Number.parseInt(part, 16))
  return Uint8Array.from([bytes.map(() => 0xff), ...Array.from({ length: MAC_REPEATS }, () => bytes)].flat())
}

function subnetOf(cidr: string): { readonly first: number; readonly last: number } | undefined {
  const [, host = '', prefix] = /^([\d.]+)\/(\d\d?)$/.exec(cidr) ?? []
  const address = numberOf(host)
  if (address === undefined || Number(prefix) > PREFIX_MAX) return undefined
  const size = 2 ** (32 - Number(prefix))
  const first = address - (address % size)
  return { first, last: first + size - 1 }
}

const hostOf = (cidr: string): string => cidr.split('/')[0] ?? ''

function numberOf(host: string): number | undefined {
  const parts = host.split('.').map(Number)
  if (!/^\d+(\.\d+){3}$/.test(host) || parts.some((part) => part > 255)) return undefined
  return parts.reduce((sum, part) => sum * 256 + part, 0)
}

const textOf = (address: number): string => [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.')
