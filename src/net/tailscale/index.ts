/**
 * net/tailscale: reads `status` and `prefs` from Tailscale's local API, which any local user may do. `ipn/ipnstate` and `ipn/prefs.go` in
 * Tailscale's sources describe the responses.
 */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'

/** Socket paths of tailscaled: the default, macOS, Synology DSM 6 and 7, QNAP (`paths/paths.go`), the snap, the container image. */
const SOCKETS = [
  '/var/run/tailscale/tailscaled.sock',
  '/var/run/tailscaled.socket',
  '/var/packages/Tailscale/etc/tailscaled.sock',
  '/var/packages/Tailscale/var/tailscaled.sock',
  '/tmp/tailscale/tailscaled.sock',
  '/var/snap/tailscale/common/socket/tailscaled.sock',
  '/tmp/tailscaled.sock',
]
/** The macOS app has no socket; its binary doubles as the CLI. */
const MAC_APP = '/Applications/Tailscale.app/Contents/MacOS/Tailscale'
const MAC_ARGUMENTS = { status: ['status', '--json'], prefs: ['debug', 'prefs'] } as const
/** tailscaled requires this `Host` header, so that a web page cannot query it through a browser. */
const HOST = 'local-tailscaled.sock'

export interface TailnetMachine {
  readonly hostName: string
  /** The MagicDNS name, such as `desk.tail1234.ts.net`, or an empty string. */
  readonly dnsName: string
  readonly addresses: readonly string[]
  readonly userId: number | undefined
  /** Whether the machine is connected to Tailscale's control server. */
  readonly isOnline: boolean
  readonly keyExpiresUnixMs: number | undefined
  /** The Tailscale relay (DERP) that currently carries traffic to this machine. Set only if there is no direct path. */
  readonly relay: string | undefined
  /** The subnets that the machine routes to, such as `192.168.1.0/24`. */
  readonly routes: readonly string[]
}

export interface Tailnet {
  /** Such as `Running`, `Stopped` or `NeedsLogin`. */
  readonly state: string
  readonly self: TailnetMachine | undefined
  /** The other machines in the tailnet, except phones, rented exit nodes, and machines of outside users with whom this one is shared. */
  readonly peers: readonly TailnetMachine[]
}

const text = z.string().nullish()
const machineSchema = z.object({
  HostName: text,
  DNSName: text,
  OS: text,
  UserID: z.number().nullish(),
  TailscaleIPs: z.array(z.string()).nullish(),
  PrimaryRoutes: z.array(z.string()).nullish(),
  Online: z.boolean().nullish(),
  KeyExpiry: text,
  /** The direct address in use; empty while there is none. */
  CurAddr: text,
  /** Another machine of the tailnet that forwards the packets, which is about as fast as a direct path. */
  PeerRelay: text,
  Relay: text,
  /** Whether there was traffic in the last minutes. Tailscale seeks a direct path only to active peers. */
  Active: z.boolean().nullish(),
  ShareeNode: z.boolean().nullish(),
  /** Set only for rented exit nodes. */
  Location: z.unknown().optional(),
})
const statusSchema = z.object({
  BackendState: z.string(),
  Self: machineSchema.nullish(),
  Peer: z.record(z.string(), machineSchema).nullish(),
})
const prefsSchema = z.object({ ShieldsUp: z.boolean(), RouteAll: z.boolean() })

const PHONES = /^(ios|android|tvos)$/i

/** Reads Tailscale's status. Returns `undefined` if Tailscale is not running or times out. @param socketPath overrides the default socket paths. */
export async function readTailnet(socketPath?: string): Promise<Tailnet | undefined> {
  const status = statusSchema.safeParse(await ask('status', socketPath)).data
  if (status === undefined) return undefined
  const peers = Object.values(status.Peer ?? {}).filter(
    ({ OS, ShareeNode, Location }) => !PHONES.test(OS ?? '') && !ShareeNode && !Location,
  )
  return {
    state: status.BackendState,
    self: status.Self ? machineOf(status.Self) : undefined,
    peers: peers.map(machineOf),
  }
}

/** The options of `tailscale set` that keep other machines from reaching this one. */
export async function readTailscaleOptions(
  socketPath?: string,
): Promise<{ readonly shieldsUp: boolean; readonly acceptsRoutes: boolean } | undefined> {
  const prefs = prefsSchema.safeParse(await ask('prefs', socketPath)).data
  return prefs && { shieldsUp: prefs.ShieldsUp, acceptsRoutes: prefs.RouteAll }
}

function machineOf(machine: z.output<typeof machineSchema>): TailnetMachine {
  const { Active, CurAddr, PeerRelay, Relay } = machine
  const expires = Date.parse(machine.KeyExpiry ?? '')
  return {
    hostName: machine.HostName ?? '',
    dnsName: (machine.DNSName ?? '').replace(/\.$/, '').toLowerCase(),
    addresses: (machine.TailscaleIPs ?? []).filter((address) => isIP(address) !== 0),
    userId: machine.UserID ?? undefined,
    isOnline: machine.Online === true,
    keyExpiresUnixMs: expires > 0 ? expires : undefined,
    relay: Active && !CurAddr && !PeerRelay && Relay ? Relay : undefined,
    routes: machine.PrimaryRoutes ?? [],
  }
}

/** Queries Tailscale through its socket or the macOS app. Returns the parsed JSON, or `undefined` on any failure. */
async function ask(what: keyof typeof MAC_ARGUMENTS, given: string | undefined): Promise<unknown> {
  const socketPath = given ?? SOCKETS.find((path) => existsSync(path))
  if (socketPath === undefined && !existsSync(MAC_APP)) return undefined
  try {
    return JSON.parse(await (socketPath === undefined ? askApp(what) : askSocket(what, socketPath)))
  } catch {
    return undefined
  }
}

async function askSocket(what: string, socketPath: string): Promise<string> {
  const signal = AbortSignal.timeout(LIMITS.machineProbeMsMax)
  const call = process
    .getBuiltinModule('node:http')
    .request({ socketPath, path: `/localapi/v0/${what}`, headers: { host: HOST }, signal, agent: false })
  call.on('error', () => undefined).end()
  const [response] = (await once(call, 'response')) as [IncomingMessage]
  let answer = ''
  for await (const part of response.setEncoding('utf8')) {
    answer += part
    if (answer.length > LIMITS.tailscaleAnswerCharsMax) return ''
  }
  return answer
}

function askApp(what: keyof typeof MAC_ARGUMENTS): Promise<string> {
  // Without this variable, the app opens its window when it is run without a terminal.
  const env = { ...process.env, TAILSCALE_BE_CLI: '1' }
  const options = { env, timeout: LIMITS.machineProbeMsMax, maxBuffer: LIMITS.tailscaleAnswerCharsMax }
  return new Promise((resolve) => execFile(MAC_APP, MAC_ARGUMENTS[what], options, (_, out) => resolve(out)))
}
