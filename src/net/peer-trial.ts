/** Tries the addresses of a peer from which this machine can learn something. */
import { networkInterfaces } from 'node:os'
import { getNetConfig, isLoopback } from '@libp2p/utils'
import type { PeerId } from '../base/index.ts'
import { hardwareNeighbours } from '../os/index.ts'
import { addressOfPeer } from './addresses.ts'
import { type Detour, detourTo } from './detour.ts'
import { isNearby } from './nearby.ts'
import type { LinkFacts } from './peer-facts.ts'
import type { Route } from './proxy/index.ts'
import { type AddressTrial, tryAddress } from './try-address.ts'

export interface PeerTrial extends AddressTrial {
  /** Both machines are in the network of the address. */
  readonly isNear: boolean
  readonly detour?: Detour | undefined
  /** The hardware address of the machine that has this address here, if the trial has failed. */
  readonly mac?: string | undefined
}

/**
 * Whether long messages arrive at the other end of a connection. `undefined` when the peer announces no such address,
 * because a router stands between the two, or when it does not answer there.
 */
export async function longMessagesArrive(
  peer: PeerId,
  addresses: readonly string[],
  { remoteAddress }: LinkFacts,
): Promise<boolean | undefined> {
  const used = addresses.find((text) => {
    const address = addressOfPeer(peer, text)
    return address !== undefined && getNetConfig(address).host === remoteAddress
  })
  const { outcome } = used === undefined ? {} : await tryAddress(used)
  if (outcome === 'works') return true
  return outcome === 'long_lost' ? false : undefined
}

/**
 * Tries all addresses of the peer at the same time. A peer at home also announces addresses that lead nowhere from
 * elsewhere, so a failure means little unless `isNear`. Loopback addresses count only for a peer on this machine.
 *
 * Never rejects. Malformed addresses, and those that name another peer, are left out.
 */
export async function tryPeer(
  peer: PeerId,
  addresses: readonly string[],
  link: LinkFacts | undefined,
  proxy?: Route,
): Promise<readonly PeerTrial[]> {
  const isHere = link?.path === 'loopback'
  const chosen = addresses.filter((text) => {
    const address = addressOfPeer(peer, text)
    return address !== undefined && (isHere || !isLoopback(address))
  })
  const trials = await Promise.all(chosen.map((address) => tryAddress(address, undefined, proxy)))
  const interfaces = networkInterfaces()
  return Promise.all(
    trials.map(async (trial) => ({
      ...trial,
      isNear: isHere || isNearby(trial.host, interfaces),
      mac: trial.outcome === 'works' ? undefined : hardwareNeighbours().get(trial.host),
      detour: isHere ? undefined : await detourTo(trial.host, interfaces),
    })),
  )
}
