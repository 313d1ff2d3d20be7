/**
 * Checks which peers are running, without joining their mesh. A peer proves its identity in the Noise handshake before it rejects the
 * unknown caller. So the check cannot mistake another machine for the peer, and does not disturb the peer's connections.
 */
import { randomBytes } from 'node:crypto'
import type { PeerId, ScopeId } from '../base/index.ts'
import { parsePeerAddress } from './addresses.ts'
import { Dialler } from './dialler.ts'
import { createLibp2pHost } from './host.ts'
import { privateKeyOfSeed } from './identity.ts'
import { DEFAULT_NET_SETTINGS } from './settings.ts'

/** @param timeoutMs how long each address has to answer. */
export async function findRunningPeers<Peer extends { peer: PeerId; addresses: readonly string[] }>(
  scopeId: ScopeId,
  peers: readonly Peer[],
  timeoutMs: number,
): Promise<readonly Peer[]> {
  const proven = new Set<string>()
  const settings = { ...DEFAULT_NET_SETTINGS, addressDialTimeoutMs: timeoutMs, dialTimeoutMs: 2 * timeoutMs }
  const dialler = new Dialler(settings)
  const host = await createLibp2pHost({
    scopeId,
    settings,
    dialler,
    listen: [],
    announce: [],
    privateKey: privateKeyOfSeed(randomBytes(32)),
    gate: {
      denyOutboundEncryptedConnection: (remote) => {
        proven.add(remote.toString())
        return true
      },
    },
  })
  await host.start()
  // Every dial is expected to fail, because the gate above denies each connection after the handshake.
  await Promise.allSettled(
    peers.map(({ peer, addresses }) => {
      const texts = addresses.flatMap((text) => parsePeerAddress(peer, text)?.toString() ?? [])
      return dialler.dial(host, texts, AbortSignal.timeout(settings.dialTimeoutMs))
    }),
  )
  await host.stop()
  return peers.filter(({ peer }) => proven.has(peer))
}
