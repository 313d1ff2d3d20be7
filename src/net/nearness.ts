/**
 * Ranks addresses and connections from near to far. An address can only be judged by the networks to which this machine is attached: a
 * private address outside them may be behind a local router, or unreachable.
 */
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Connection } from '@libp2p/interface'
import { getNetConfig, isNetworkAddress } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { InterfaceTable } from './interfaces/index.ts'
import { readLinkEnds } from './link-ends.ts'
import { classifyLinkPath, type LinkPath, sharesNetwork } from './link-path.ts'

const RANKS = { loopback: 0, sameNetwork: 1, private: 2, overlay: 3, internet: 4, relayed: 5 } as const
const LOST = 6

export function rankOfAddress(address: Multiaddr, interfaces: InterfaceTable = networkInterfaces()): number {
  if (!isNetworkAddress(address)) return RANKS.relayed
  const { host } = getNetConfig(address)
  if (isIP(host) === 0) return RANKS.internet
  const path = classifyLinkPath({ remote: host, local: undefined, isRelayed: false }, interfaces)
  if (path !== 'lan') return RANKS[path]
  return sharesNetwork(host, interfaces) ? RANKS.sameNetwork : RANKS.private
}

/** Sorts near addresses first. */
export function nearestFirst(a: { multiaddr: Multiaddr }, b: { multiaddr: Multiaddr }): -1 | 0 | 1 {
  const difference = rankOfAddress(a.multiaddr) - rankOfAddress(b.multiaddr)
  return difference === 0 ? 0 : difference < 0 ? -1 : 1
}

/**
 * Per path in use: only addresses ranked below this value are worth dialling. An overlay is not given up for a private address on another
 * network, because that address often leads to an unrelated machine.
 */
const BETTER_THAN: Readonly<Record<LinkPath, number>> = {
  loopback: RANKS.loopback,
  lan: RANKS.sameNetwork,
  overlay: RANKS.private,
  internet: RANKS.internet,
  relayed: RANKS.relayed,
}

/** Returns `LOST`, which ranks worse than any address, if the connection is dead because its local address no longer exists. */
export function rankOfConnection(
  connection: Connection,
  interfaces: InterfaceTable = networkInterfaces(),
): number {
  const ends = readLinkEnds(connection)
  if (ends === undefined) return RANKS.relayed
  const path = classifyLinkPath(ends, interfaces)
  const { local } = ends
  const isLost = path !== 'loopback' && local !== undefined && !hasAddress(local, interfaces)
  return isLost ? LOST : BETTER_THAN[path]
}

export const isLostConnectionRank = (rank: number): boolean => rank === LOST

function hasAddress(local: string, interfaces: InterfaceTable): boolean {
  const address = local.replace(/%.*$/, '').replace(/^::ffff:(?=\d+\.)/i, '')
  return Object.values(interfaces).some((all = []) => all.some((own) => own.address === address))
}
