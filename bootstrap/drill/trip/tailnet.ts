/** The overlay of the trip drill: the real Tailscale, or plain interfaces with a server that answers as `tailscaled` 1.102 does. */
import { once } from 'node:events'
import { existsSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { DrillFailure } from '../drill-failure.ts'
import { Host } from './host.ts'
import { CONTROL, makeBridge, plug, type TripWorld } from './world.ts'

export interface Tailnet {
  /** Does what `sudo tailscale up` does. */
  add(host: Host): Promise<void>
  /** The same in a container without a TUN device. @returns the URL of its SOCKS5 proxy. */
  addInUserspace(host: Host): Promise<string>
}

const PROGRAMS = join(import.meta.dirname, '../../../node_modules/.cache/tailscale')

export async function realTailnet({ control }: TripWorld): Promise<Tailnet> {
  if (!existsSync(join(PROGRAMS, 'tailscaled')))
    throw new DrillFailure('Tailscale is not built. Type: bootstrap/testbeds/tailscale/install.sh')
  control.daemon(`exec ${PROGRAMS}/control ${CONTROL}`, 'control.log')
  await control.prints('ss -ltn', /:9911 /)
  const add = async (host: Host, options = ''): Promise<void> => {
    symlinkSync(join(PROGRAMS, 'tailscale'), join(host.home, 'bin/tailscale'))
    // The machines share /etc with the one that runs the drill, and tailscaled may rewrite resolv.conf.
    await host.does(
      'mkdir upper work; mount -t overlay overlay -o lowerdir=/etc,upperdir=upper,workdir=work /etc; echo >/etc/resolv.conf',
    )
    host.daemon(
      `TS_LOGS_DIR=$HOME exec ${PROGRAMS}/tailscaled --no-logs-no-support --statedir=tailscale --port=41641 ${options}`,
      'tailscaled.log',
    )
    await host.prints(
      `tailscale up --login-server=http://${CONTROL}:9911 --accept-dns=false && echo ready`,
      /ready/,
    )
  }
  return {
    add,
    addInUserspace: async (host) => {
      await add(host, '--tun=userspace-networking --socks5-server=localhost:1055')
      return 'socks5://localhost:1055'
    },
  }
}

export async function playedTailnet({ folder }: TripWorld): Promise<Tailnet> {
  await makeBridge('tailnet')
  const machines = new Map<string, { readonly HostName: string }>()
  const add = async (host: Host, wired = host): Promise<void> => {
    const address = `100.64.0.${machines.size + 1}`
    const { name: HostName } = host
    const Self = {
      HostName,
      DNSName: `${HostName}.tail1234.ts.net.`,
      OS: 'linux',
      UserID: 1,
      TailscaleIPs: [address],
      Online: true,
    }
    machines.set(HostName, Self)
    const server = createServer((request, response) => {
      const Peer = Object.fromEntries([...machines].filter(([name]) => name !== HostName))
      const isStatus = request.url === '/localapi/v0/status'
      response.end(
        JSON.stringify(
          isStatus ? { BackendState: 'Running', Self, Peer } : { ShieldsUp: false, RouteAll: false },
        ),
      )
    })
    await once(server.listen(join(host.home, 'tailscaled.sock')), 'listening')
    await host.does('mkdir /run/tailscale; ln -s "$HOME/tailscaled.sock" /run/tailscale/')
    await plug(wired, 'tailscale0', 'tailnet', `${address}/10`)
  }
  return {
    add,
    addInUserspace: async (host) => {
      const proxy = await Host.make(folder, 'proxy')
      await add(host, proxy)
      await plug(proxy, 'eth0', 'cloud', '172.17.0.2/24')
      proxy.daemon(
        `exec '${process.execPath}' '${join(import.meta.dirname, 'socks-server.ts')}' 172.17.0.2`,
        'proxy.log',
      )
      await proxy.prints('ss -ltn', /:1055 /)
      return 'socks5://172.17.0.2:1055'
    },
  }
}
