/**
 * Machines in network namespaces of their own, whose networks a test can break:
 *
 *     desk 10.99.0.1 ─┐
 *                     ├─ router ── box 10.99.1.3
 *     nas  10.99.0.2 ─┘
 *
 * WireGuard connects all three as 10.8.0.1 to 10.8.0.3, with an MTU of 1420. Nothing else passes the router.
 */
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { present } from '../../../src/base/index.ts'

export const MACHINES = ['desk', 'nas', 'box'] as const
export type MachineName = (typeof MACHINES)[number]
type Namespace = MachineName | 'router'

const PROGRAMS = ['ip', 'nft', 'wg', 'wireguard-go', 'unshare']

const OUTER: Readonly<Record<MachineName, string>> = {
  desk: '10.99.0.1',
  nas: '10.99.0.2',
  box: '10.99.1.3',
}
export const overlayAddress = (name: MachineName): string => `10.8.0.${MACHINES.indexOf(name) + 1}`

/** Says why this machine cannot run the lab. */
export function blocker(): string | undefined {
  if (process.getuid?.() !== 0) return 'only root can make networks'
  try {
    for (const program of PROGRAMS) execFileSync('which', [program], { stdio: 'ignore' })
    execFileSync('unshare', ['--mount', '--net', 'true'], { stdio: 'ignore' })
    return undefined
  } catch {
    return `the lab needs namespaces and these programs: ${PROGRAMS.join(', ')}`
  }
}

export class NetworkLab {
  readonly folder: string
  private readonly id = `populi-doctor-${process.pid}`

  private constructor(folder: string) {
    this.folder = folder
  }

  static async make(): Promise<NetworkLab> {
    const lab = new NetworkLab(await mkdtemp(join(tmpdir(), 'populi-doctor-')))
    try {
      lab.connect()
      lab.joinOverlay()
      return lab
    } catch (failure) {
      await lab.end()
      throw failure
    }
  }

  /** Arguments that run a command on a machine when they are put before it. */
  prefix(machine: Namespace): readonly string[] {
    return ['ip', 'netns', 'exec', this.nameOf(machine)]
  }

  /** Runs shell text on a machine, and returns its output. */
  sh(machine: Namespace, text: string): string {
    const [program = '', ...args] = [...this.prefix(machine), 'sh', '-ec', text]
    return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
  }

  /** Larger packets of WireGuard vanish between the household and box, without a word to their sender. */
  limitPackets(bytes: number): void {
    this.sh(
      'router',
      // Some hosts also filter what crosses the bridge, and the household has no such limit.
      `nft 'add table ip f; add chain ip f c { type filter hook forward priority 0; }
            add rule ip f c iifname to-box udp length > ${bytes} drop
            add rule ip f c oifname to-box udp length > ${bytes} drop'`,
    )
  }

  liftLimit(): void {
    this.sh('router', 'nft delete table ip f')
  }

  /** Call this when no node runs any more. */
  async end(): Promise<void> {
    for (const machine of MACHINES) {
      // `wireguard-go` ends with its interface.
      this.tryTo(() => this.sh(machine, 'ip link del wg0'))
      this.tryTo(() => run('ip', 'netns', 'del', this.nameOf(machine)))
    }
    this.tryTo(() => run('ip', 'netns', 'del', this.nameOf('router')))
    await rm(this.folder, { recursive: true, force: true })
  }

  private nameOf(machine: Namespace): string {
    return `${this.id}-${machine}`
  }

  private connect(): void {
    run('ip', 'netns', 'add', this.nameOf('router'))
    this.sh(
      'router',
      `ip link set lo up; ip link add lan type bridge; ip addr add 10.99.0.254/24 dev lan; ip link set lan up
       sysctl -qw net.ipv4.ip_forward=1
       nft 'add table ip provider; add chain ip provider c { type filter hook forward priority 0; }
            add rule ip provider c iifname to-box meta l4proto tcp drop
            add rule ip provider c oifname to-box meta l4proto tcp drop'`,
    )
    for (const machine of MACHINES) {
      run('ip', 'netns', 'add', this.nameOf(machine))
      const gateway = machine === 'box' ? '10.99.1.254' : '10.99.0.254'
      this.sh(
        'router',
        `ip link add to-${machine} type veth peer name eth0 netns ${this.nameOf(machine)}
         ${machine === 'box' ? `ip addr add ${gateway}/24 dev to-box` : `ip link set to-${machine} master lan`}
         ip link set to-${machine} up`,
      )
      this.sh(
        machine,
        `ip link set lo up; ip addr add ${OUTER[machine]}/24 dev eth0; ip link set eth0 up
         ip route add default via ${gateway}`,
      )
    }
  }

  private joinOverlay(): void {
    const keys = new Map(
      MACHINES.map((machine) => {
        const secret = run('wg', 'genkey').trim()
        const open = execFileSync('wg', ['pubkey'], { input: secret, encoding: 'utf8' }).trim()
        return [machine, { secret, open }]
      }),
    )
    for (const machine of MACHINES) {
      const peers = MACHINES.filter((other) => other !== machine).map((other) => {
        const { open } = present(keys.get(other), 'a key')
        return `peer ${open} allowed-ips ${overlayAddress(other)}/32 endpoint ${OUTER[other]}:51820`
      })
      // `wg` finds `wireguard-go` at /run/wireguard, which each machine needs for itself.
      this.sh(
        machine,
        `unshare --mount sh -ec '
           mount -t tmpfs tmpfs /run; mkdir -p /run/wireguard; echo ${present(keys.get(machine), 'a key').secret} > /run/key
           LOG_LEVEL=silent wireguard-go wg0 >/dev/null 2>&1 </dev/null
           wg set wg0 private-key /run/key listen-port 51820 ${peers.join(' ')}'
         ip addr add ${overlayAddress(machine)}/24 dev wg0; ip link set wg0 mtu 1420 up`,
      )
    }
  }

  private tryTo(remove: () => void): void {
    try {
      remove()
    } catch {
      // It was not made, because an earlier step failed.
    }
  }
}

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
