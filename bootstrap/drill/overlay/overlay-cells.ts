/** Faults that overlay networks have in practice. The nodes must recover from each of them. */
import { text } from 'node:stream/consumers'
import { DrillFailure } from '../drill-failure.ts'
import { HOST_NAMES, type HostName, on, tunnelOf } from './overlay-network.ts'
import type { OverlayWorld } from './overlay-world.ts'

interface OverlayCell {
  readonly name: string
  /** Resolves when the mesh is whole again; the time that this takes is shown. */
  readonly play: (world: OverlayWorld) => Promise<void>
}

const smallerMtu = (name: HostName): string => `ip link set ${tunnelOf(name)} mtu 1280`

export const OVERLAY_CELLS: readonly OverlayCell[] = [
  {
    name: 'box becomes the leader, and hands the leadership back',
    play: async (world) => {
      await world.until(
        'all three vote',
        async () => (await world.status('nas')).authority.voters.length === 3,
      )
      // Only box can win, because nas has missed the lease of this command.
      await world.nodes.nas.end('SIGKILL')
      await world.prints('desk', 'box', 1)
      await world.nodes.desk.end('SIGKILL')
      await world.nodes.nas.up()
      await world.leads(['box'])
      await world.nodes.desk.up()
      await world.leads(['desk', 'nas'])
    },
  },
  {
    name: 'a new firewall on desk cuts its connections and lets no new one in',
    play: async (world) => {
      // With this setting, a connection that began before the firewall counts as invalid.
      await on('desk', 'sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0')
      await on('desk', 'iptables -A INPUT -p tcp -m conntrack --ctstate INVALID,NEW -j DROP')
      for (const name of ['nas', 'box'] as const) await world.prints('desk', name, 1)
      await on('desk', 'iptables -F INPUT')
    },
  },
  {
    name: 'the path carries less than the MTU, until the remedy of populi doctor is applied',
    play: async (world) => {
      await on('router', 'iptables -A FORWARD -p udp -m length --length 1401:65535 -j DROP')
      await world.until('populi doctor names a smaller MTU', async () =>
        (await text(world.nodes.desk.start(['doctor', 'box', '--json']).stdout)).includes(smallerMtu('desk')),
      )
      for (const name of HOST_NAMES) await on(name, smallerMtu(name))
      await world.prints('desk', 'box', 1_000_000)
      await on('router', 'iptables -F FORWARD')
    },
  },
  {
    name: 'the node starts before its overlay',
    play: async (world) => {
      await world.nodes.box.end('SIGTERM')
      await world.network.lower('box')
      await world.nodes.box.up()
      const { warnings = [], peerAddresses } = await world.status('box')
      if (!warnings.some((text) => text.includes('wg-box')) || peerAddresses.length > 0)
        throw new DrillFailure(
          `box does not say that wg-box is missing: ${warnings.join()} ${peerAddresses.join()}`,
        )
      await world.network.raise('box')
      await world.reaches('desk', 'box', { path: 'overlay' })
      await world.until('box listens on its overlay', async () =>
        (await world.status('box')).peerAddresses.some((address) => address.includes('10.8.0.3')),
      )
    },
  },
  {
    name: 'the overlay gives box another address',
    play: async (world) => {
      await on('box', `ip addr add 10.8.0.33/24 dev ${tunnelOf('box')}`)
      await on('box', `ip addr del 10.8.0.3/24 dev ${tunnelOf('box')}`)
      // Linux removes further addresses of the same network with the first one.
      await on('box', `ip addr add 10.8.0.33/24 dev ${tunnelOf('box')}`).catch(() => undefined)
      for (const from of ['desk', 'nas'] as const)
        await world.reaches(from, 'box', { remoteAddress: '10.8.0.33' })
    },
  },
  {
    name: 'the LAN fails for a while',
    play: async (world) => {
      await on('nas', 'iptables -A INPUT -s 192.168.1.10 -j DROP')
      await world.reaches('desk', 'nas', { path: 'overlay' })
      await on('nas', 'iptables -F INPUT')
      await world.reaches('desk', 'nas', { path: 'lan' })
    },
  },
  {
    name: 'nobody can open a connection to desk any more',
    play: async (world) => {
      await on('desk', 'iptables -A INPUT -p tcp --syn -j DROP')
      for (const name of ['nas', 'box'] as const) {
        await world.nodes[name].end('SIGKILL')
        await world.nodes[name].up()
        await world.reaches('desk', name)
        await world.reaches(name, 'desk')
      }
      await on('desk', 'iptables -F INPUT')
    },
  },
]
