/**
 * A household and a rented machine 80 ms away, joined by WireGuard, in the isolated environment of the drills:
 *
 *     desk 192.168.1.10 ─┐
 *                        ├─ router (NAT) ── 40 ms each way ── box 198.51.100.3
 *     nas  192.168.1.11 ─┤
 *     attic and cellar  ─┘
 *     overlay: desk 10.8.0.1, nas 10.8.0.2, box 10.8.0.3. All its traffic passes box, which has the public address.
 */
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { present } from '../../../src/base/index.ts'
import { DrillFailure } from '../drill-failure.ts'
import { run } from '../isolation.ts'

const DELAY_MS = 40
/** Between box and the household. */
export const ROUND_TRIP_MS = 2 * DELAY_MS
const WIREGUARD_PORT = 51_820
const BOX = '198.51.100.3'

const HOSTS = {
  desk: { bridge: 'lan', address: '192.168.1.10/24', gateway: '192.168.1.1', overlay: '10.8.0.1' },
  nas: { bridge: 'lan', address: '192.168.1.11/24', gateway: '192.168.1.1', overlay: '10.8.0.2' },
  attic: { bridge: 'lan', address: '192.168.1.12/24', gateway: '192.168.1.1', overlay: '10.8.0.4' },
  cellar: { bridge: 'lan', address: '192.168.1.13/24', gateway: '192.168.1.1', overlay: '10.8.0.5' },
  box: { bridge: 'far', address: `${BOX}/24`, gateway: undefined, overlay: '10.8.0.3' },
} as const

export type HostName = keyof typeof HOSTS
export const HOST_NAMES = Object.keys(HOSTS) as HostName[]

/** Runs a command that contains no quoted words. */
const say = (line: string): Promise<void> => {
  const [program = '', ...args] = line.split(' ')
  return run(program, args)
}

/** Arguments that run a command in the network of a host when they are put before it. */
export const prefixOf = (name: string): readonly string[] => ['nsenter', `--net=/run/netns/${name}`]

export const on = (name: string, line: string): Promise<void> => say([...prefixOf(name), line].join(' '))

/** One name for each host, because the sockets of all WireGuard processes are in one folder. */
export const tunnelOf = (name: HostName): string => `wg-${name}`

export const overlayOf = (name: HostName): string => HOSTS[name].overlay

export class OverlayNetwork {
  private readonly folder: string
  private readonly publicKeys = new Map<HostName, string>()

  private constructor(folder: string) {
    this.folder = folder
  }

  /** @param folder gets the private keys. */
  static async make(folder: string): Promise<OverlayNetwork> {
    const network = new OverlayNetwork(folder)
    for (const bridge of ['lan', 'internet', 'far']) {
      await say(`ip link add ${bridge} type bridge`)
      await say(`ip link set ${bridge} up`)
    }
    await makeRouter()
    await delayTheFarSide()
    for (const name of HOST_NAMES) {
      const { bridge, address, gateway } = HOSTS[name]
      await attach(name, 'eth0', bridge, address)
      if (gateway !== undefined) await on(name, `ip route add default via ${gateway}`)
      network.makeKey(name)
    }
    await on('box', 'sysctl -qw net.ipv4.ip_forward=1')
    for (const name of HOST_NAMES) await network.raise(name)
    return network
  }

  /** Does what `wg-quick up` does. */
  async raise(name: HostName, address: string = HOSTS[name].overlay): Promise<void> {
    const tunnel = tunnelOf(name)
    await daemon([...prefixOf(name), 'wireguard-go', tunnel])
    const key = `private-key ${this.keyFile(name)}`
    if (name === 'box') {
      const peers = HOST_NAMES.filter((other) => other !== 'box').map(
        (other) => `peer ${this.keyOf(other)} allowed-ips ${HOSTS[other].overlay}/32`,
      )
      await on(name, `wg set ${tunnel} ${key} listen-port ${WIREGUARD_PORT} ${peers.join(' ')}`)
    } else {
      const endpoint = `endpoint ${BOX}:${WIREGUARD_PORT} persistent-keepalive 1`
      await on(name, `wg set ${tunnel} ${key} peer ${this.keyOf('box')} ${endpoint} allowed-ips 10.8.0.0/24`)
    }
    await on(name, `ip addr add ${address}/24 dev ${tunnel}`)
    await on(name, `ip link set ${tunnel} mtu 1420 up`)
  }

  /** Does what `wg-quick down` does. Its process ends with the interface. */
  async lower(name: HostName): Promise<void> {
    await on(name, `ip link del ${tunnelOf(name)}`)
  }

  private makeKey(name: HostName): void {
    const { privateKey } = generateKeyPairSync('x25519')
    const { d = '', x = '' } = privateKey.export({ format: 'jwk' })
    writeFileSync(this.keyFile(name), Buffer.from(d, 'base64url').toString('base64'), { mode: 0o600 })
    this.publicKeys.set(name, Buffer.from(x, 'base64url').toString('base64'))
  }

  private keyOf(name: HostName): string {
    return present(this.publicKeys.get(name), 'a key for each host')
  }

  private keyFile(name: HostName): string {
    return join(this.folder, `${name}.key`)
  }
}

async function attach(name: string, device: string, bridge: string, address: string): Promise<void> {
  const near = `${name}-${bridge}`
  await say(`ip netns add ${name}`).catch(() => undefined)
  await say(`ip link add ${near} type veth peer name ${device} netns ${name}`)
  await say(`ip link set ${near} master ${bridge} up`)
  await on(name, 'ip link set lo up')
  await on(name, `ip addr add ${address} dev ${device}`)
  await on(name, `ip link set ${device} up`)
}

async function makeRouter(): Promise<void> {
  await attach('router', 'lan', 'lan', '192.168.1.1/24')
  await attach('router', 'wan', 'internet', '198.51.100.2/24')
  await on('router', 'sysctl -qw net.ipv4.ip_forward=1')
  await on('router', 'iptables -t nat -A POSTROUTING -o wan -j MASQUERADE')
}

/** Many kernels lack `netem`, so the frames pass a program that holds them back. */
async function delayTheFarSide(): Promise<void> {
  for (const [tap, bridge] of [
    ['tap-far', 'far'],
    ['tap-near', 'internet'],
  ]) {
    await say(`ip tuntap add ${tap} mode tap`)
    await say(`ip link set ${tap} master ${bridge} up`)
  }
  await daemon(['vde_switch', '--daemon', '--hub', '--tap', 'tap-far', '--sock', '/run/vde'])
  // It ends with its standard input, and so with the drill.
  const wire = spawn('wirefilter', ['-v', '/run/vde:tap://tap-near', '-d', `${DELAY_MS}`], {
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  await once(wire, 'spawn').catch((cause: unknown) => {
    throw missing('wirefilter', cause)
  })
  wire.unref()
}

/** Starts a program that goes on in the background, and waits until its first process has ended. */
async function daemon([program = '', ...args]: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: 'ignore' })
  const [code] = await once(child, 'exit').catch((cause: unknown) => {
    throw missing(program, cause)
  })
  if (code !== 0) throw missing([program, ...args].join(' '), `it ended with ${code}`)
}

const missing = (program: string, cause: unknown): DrillFailure =>
  new DrillFailure(
    `${program} cannot be started: ${cause instanceof Error ? cause.message : cause} (Debian: apt-get install wireguard-go wireguard-tools vde-switch vde-wirefilter)`,
    { cause },
  )
