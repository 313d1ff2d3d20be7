/**
 * The networks of the trip drill. None has a route out of the drill.
 *
 *     desk .10, laptop .20 ── home  (NAT) ─┐
 *     till .10             ── cafe  (NAT) ─┼─ internet 198.51.100.0/24 ── control .1
 *     box  .10             ── cloud (NAT) ─┘
 *
 * Home and café both use 192.168.1.0/24, so the till has the address of desk.
 */
import { run } from '../isolation.ts'
import { Host } from './host.ts'

export const CONTROL = '198.51.100.1'
const NETWORKS = { home: '192.168.1', cafe: '192.168.1', cloud: '172.17.0' } as const
type Place = keyof typeof NETWORKS

export interface TripWorld {
  readonly folder: string
  readonly desk: Host
  readonly laptop: Host
  /** A rented container. */
  readonly box: Host
  readonly control: Host
}

export const ip = (line: string): Promise<void> => run('ip', line.split(' '))

export async function makeWorld(folder: string): Promise<TripWorld> {
  await makeBridge('internet')
  for (const [at, place] of (Object.keys(NETWORKS) as Place[]).entries()) {
    const router = await Host.make(folder, place)
    await makeBridge(place)
    await plug(router, 'wan', 'internet', `198.51.100.${at + 2}/24`)
    await plug(router, 'lan', place, `${NETWORKS[place]}.1/24`)
    await router.does(`
      sysctl -qw net.ipv4.ip_forward=1
      iptables -t nat -A POSTROUTING -o wan -j MASQUERADE
      iptables -A INPUT -i wan -j DROP
      ip route add blackhole default`)
  }
  const at = async (name: string, place: Place, number: number): Promise<Host> => {
    const host = await Host.make(folder, name)
    await plug(host, 'eth0', place)
    await connect(host, place, number)
    return host
  }
  const [desk, laptop, box] = [
    await at('desk', 'home', 10),
    await at('laptop', 'home', 20),
    await at('box', 'cloud', 10),
  ]
  await at('till', 'cafe', 10)
  await laptop.does(`
    mount -t tmpfs tmpfs /sys/class/power_supply; mkdir /sys/class/power_supply/BAT0
    echo Battery >/sys/class/power_supply/BAT0/type`)
  const control = await Host.make(folder, 'control')
  await plug(control, 'eth0', 'internet', `${CONTROL}/24`)
  return { folder, desk, laptop, box, control }
}

export async function makeBridge(name: string): Promise<void> {
  await ip(`link add ${name} type bridge`)
  await ip(`link set ${name} up`)
}

const portOf = (host: Host, device: string): string => `${host.name}-${device}`.slice(0, 15)

export async function plug(host: Host, device: string, bridge: string, address?: string): Promise<void> {
  await ip(`link add ${portOf(host, device)} type veth peer name ${device} netns ${host.pid}`)
  await ip(`link set ${portOf(host, device)} master ${bridge} up`)
  if (address !== undefined) await host.does(`ip addr add ${address} dev ${device}; ip link set ${device} up`)
}

/** The machine joins the network of a place, and gets this address there. */
export async function connect(host: Host, place: Place, number: number): Promise<void> {
  await host.does('ip addr flush dev eth0; ip link set eth0 down')
  await ip(`link set ${portOf(host, 'eth0')} master ${place}`)
  const network = NETWORKS[place]
  await host.does(
    `ip addr add ${network}.${number}/24 dev eth0; ip link set eth0 up; ip route add default via ${network}.1`,
  )
}
