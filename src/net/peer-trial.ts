/** Probes a peer's addresses to diagnose connection problems. */
import { networkInterfaces } from 'node:os'
import { getNetConfig, isLoopback } from '@libp2p/utils'
import type { PeerId } from '../base/index.ts'
import { readArpTable } from '../os/index.ts'
import { parsePeerAddress } from './addresses.ts'
import { detectVpnDetour, type VpnDetour } from './detour.ts'
import { isOnSameNetwork } from './nearby.ts'
import type { PeerConnectionInfo } from './peer-facts.ts'
import type { ProxyUrlOrDirect } from './proxy/index.ts'
import { type AddressProbeResult, probeNodeAddress } from './try-address.ts'

export interface PeerProbeResult extends AddressProbeResult {
  /** Whether the address is on the same network as this machine. */
  readonly isNear: boolean
  readonly detour?: VpnDetour | undefined
  /** The MAC address that the local neighbour table lists for this address. Set only if the probe failed. */
  readonly mac?: string | undefined
}

/** Tests whether large messages reach the peer's current address. Returns `undefined` if the peer does not answer there or does not announce it (NAT). */
export async function probeLargeMessages(
  peer: PeerId,
  addresses: readonly string[],
  { remoteAddress }: PeerConnectionInfo,
): Promise<boolean | undefined> {
  const used = addresses.find((text) => {
    const address = parsePeerAddress(peer, text)
    return address !== undefined && getNetConfig(address).host === remoteAddress
  })
  const { outcome } = used === undefined ? {} : await probeNodeAddress(used)
  if (outcome === 'works') return true
  return outcome === 'long_lost' ? false : undefined
}

/**
 * Probes all addresses of the peer in parallel. A peer also announces LAN addresses that other networks cannot reach, so a failure means
 * little unless `isNear`. Loopback addresses are probed only for a peer on this machine.
 *
 * Never rejects. Malformed addresses, and those that name another peer, are skipped.
 */
export async function probePeerAddresses(
  peer: PeerId,
  addresses: readonly string[],
  link: PeerConnectionInfo | undefined,
  proxy?: ProxyUrlOrDirect,
): Promise<readonly PeerProbeResult[]> {
  const isHere = link?.path === 'loopback'
  const chosen = addresses.filter((text) => {
    const address = parsePeerAddress(peer, text)
    return address !== undefined && (isHere || !isLoopback(address))
  })
  const trials = await Promise.all(chosen.map((address) => probeNodeAddress(address, undefined, proxy)))
  const interfaces = networkInterfaces()
  return Promise.all(
    trials.map(async (trial) => ({
      ...trial,
      isNear: isHere || isOnSameNetwork(trial.host, interfaces),
      mac: trial.outcome === 'works' ? undefined : readArpTable().get(trial.host),
      detour: isHere ? undefined : await detectVpnDetour(trial.host, interfaces),
    })),
  )
}
