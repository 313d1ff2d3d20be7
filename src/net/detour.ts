/**
 * Detects that a VPN has taken over the route to this machine's LAN. Tailscale does this when another machine advertises that subnet and
 * this machine accepts routes. LAN traffic then goes through the VPN, or is lost.
 */

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { kindOfInterface } from '../os/index.ts'
import type { InterfaceTable } from './interfaces/index.ts'
import { isInLocalSubnet } from './link-path.ts'

export interface VpnDetour {
  /** The VPN interface that the traffic actually uses. */
  readonly through: string
  /** The LAN interface that the traffic should use, because its subnet contains the destination. */
  readonly insteadOf: string
  /** This machine's address on the LAN interface. */
  readonly ownHost: string
}

/** Returns `undefined` unless a VPN has taken over the LAN route to `host`. Sends no packets. */
export async function detectVpnDetour(
  host: string,
  interfaces: InterfaceTable = networkInterfaces(),
  localTowards: (host: string) => Promise<string | undefined> = localAddressTowards,
): Promise<VpnDetour | undefined> {
  const direct = Object.entries(interfaces).filter(
    ([name, infos]) => kindOfInterface(name) !== 'overlay' && isInLocalSubnet(host, { [name]: infos }),
  )
  const [[insteadOf, infos = []] = []] = direct
  if (insteadOf === undefined) return undefined
  const local = await localTowards(host)
  const [through] =
    Object.entries(interfaces).find(([, all = []]) => all.some(({ address }) => address === local)) ?? []
  if (through === undefined || kindOfInterface(through) !== 'overlay') return undefined
  const ownHost = infos.find(({ address }) => isIPv6(address) === isIPv6(host))?.address
  return ownHost === undefined ? undefined : { through, insteadOf, ownHost }
}

/** The local address that the kernel would use to reach `host`. Connecting a UDP socket looks up the route without sending anything. */
async function localAddressTowards(host: string): Promise<string | undefined> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
  try {
    socket.connect(DISCARD_PORT, host)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}

/** The discard port of RFC 863. Any port would do. */
const DISCARD_PORT = 9
