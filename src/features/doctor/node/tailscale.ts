/**
 * Asks the Tailscale service of this machine, over its local socket, for what slows connections down or ends them soon.
 * `ipn/ipnstate` in Tailscale's sources describes the answer.
 */
import { existsSync } from 'node:fs'
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import type { TailscaleView } from '../spec.ts'

/** The usual one, those of Synology's DSM 6 and 7 and of QNAP (`paths/paths.go`), and that of the snap. */
const SOCKETS = [
  '/var/run/tailscale/tailscaled.sock',
  '/var/packages/Tailscale/etc/tailscaled.sock',
  '/var/packages/Tailscale/var/tailscaled.sock',
  '/tmp/tailscale/tailscaled.sock',
  '/var/snap/tailscale/common/socket/tailscaled.sock',
]
/** In these states Tailscale waits for a person. `Stopped` is the owner's own choice. */
const WAITING = ['NeedsLogin', 'NeedsMachineAuth']
/** The service answers only requests for this name, so that no web page can make a browser ask. */
const HOST = 'local-tailscaled.sock'

const peer = z.looseObject({
  HostName: z.string().nullish(),
  /** Networks that this peer forwards to, such as `192.168.1.0/24`. */
  PrimaryRoutes: z.array(z.string()).nullish(),
  TailscaleIPs: z.array(z.string()).nullish(),
  /** The direct address in use; empty while there is none. */
  CurAddr: z.string().nullish(),
  /** Another machine of the tailnet that forwards the packets, which is about as fast as a direct path. */
  PeerRelay: z.string().nullish(),
  /** The relay that is used without a direct address. */
  Relay: z.string().nullish(),
  /** Whether there was traffic in the last minutes. Without any, Tailscale looks for no direct path. */
  Active: z.boolean().nullish(),
})
const statusSchema = z.looseObject({
  BackendState: z.string(),
  Self: z.looseObject({ KeyExpiry: z.string().nullish() }).nullish(),
  Peer: z.record(z.string(), peer).nullish(),
})

/** `undefined` when Tailscale does not run here, or does not answer in time. */
export async function askTailscale(
  socketPath = SOCKETS.find((path) => existsSync(path)),
): Promise<TailscaleView | undefined> {
  const answer = statusSchema.safeParse(socketPath && (await statusOf(socketPath)))
  if (!answer.success || !['Running', ...WAITING].includes(answer.data.BackendState)) return undefined
  const { BackendState: state, Self: self, Peer: peers } = answer.data
  const expires = Date.parse(self?.KeyExpiry ?? '')
  const relayed = Object.values(peers ?? {}).flatMap(
    ({ TailscaleIPs: hosts, CurAddr, PeerRelay, Relay, Active }) =>
      Active && !CurAddr && !PeerRelay && Relay ? (hosts ?? []).map((host) => ({ host, relay: Relay })) : [],
  )
  const routers = Object.values(peers ?? {}).flatMap(({ HostName, PrimaryRoutes }) =>
    (PrimaryRoutes ?? []).map((network) => ({ network, name: HostName ?? 'another machine' })),
  )
  return {
    ...(state !== 'Running' && { state }),
    ...(Number.isNaN(expires) ? {} : { keyExpiresUnixMs: expires }),
    relayed: relayed.slice(0, LIMITS.rosterMax),
    ...(routers.length > 0 && { routers: routers.slice(0, LIMITS.rosterMax) }),
  }
}

function statusOf(socketPath: string): Promise<unknown> {
  return new Promise((resolve) => {
    const nothing = (): void => resolve(undefined)
    const signal = AbortSignal.timeout(LIMITS.machineLookMsMax)
    const call = process
      .getBuiltinModule('node:http')
      .request({ socketPath, path: '/localapi/v0/status', headers: { host: HOST }, signal })
    call.on('error', nothing)
    call.on('response', (response) => {
      let text = ''
      response.setEncoding('utf8')
      response.on('data', (part: string) => {
        text += part
        if (text.length > LIMITS.tailscaleAnswerCharsMax) call.destroy()
      })
      response.on('error', nothing)
      response.on('close', nothing)
      response.on('end', () => {
        try {
          resolve(JSON.parse(text))
        } catch {
          nothing()
        }
      })
    })
    call.end()
  })
}
