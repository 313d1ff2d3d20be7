/** Reads the local Tailscale state that affects connections, such as relayed (slow) peers and the key's expiry. */
import { LIMITS } from '../../../base/index.ts'
import { readTailnet, readTailscaleOptions } from '../../../net/tailscale/index.ts'
import type { TailscaleView } from '../spec.ts'

/** In these states Tailscale waits for a login or an approval. `Stopped` is omitted, because the owner chose that state. */
const WAITING = ['NeedsLogin', 'NeedsMachineAuth']

/** `undefined` when Tailscale does not run here, or does not answer in time. */
export async function readTailscaleView(socketPath: string | undefined): Promise<TailscaleView | undefined> {
  const [tailnet, options] = await Promise.all([readTailnet(socketPath), readTailscaleOptions(socketPath)])
  if (tailnet === undefined || !['Running', ...WAITING].includes(tailnet.state)) return undefined
  const { state, self, peers } = tailnet
  const relayed = peers.flatMap(({ addresses, relay }) =>
    relay === undefined ? [] : addresses.map((host) => ({ host, relay })),
  )
  const routers = [...peers, ...(self ? [self] : [])].flatMap(({ hostName, routes }) =>
    routes.map((network) => ({ network, name: hostName || 'another machine' })),
  )
  return {
    ...(state !== 'Running' && { state }),
    keyExpiresUnixMs: self?.keyExpiresUnixMs,
    options,
    relayed: relayed.slice(0, LIMITS.rosterMax),
    ...(routers.length > 0 && { routers: routers.slice(0, LIMITS.rosterMax) }),
  }
}
