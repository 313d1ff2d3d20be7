/** Explains why a machine is unreachable at an address: the definite cause if known, otherwise the possible causes. */

import { BlockList, isIPv6 } from 'node:net'
import type { AddressProbeView, FirewallView, TailscaleOptions, TailscaleView } from '../spec.ts'

/** The known firewall and Tailscale settings of the unreachable machine. */
export interface NetworkFilterSettings {
  readonly node: string
  readonly firewall: FirewallView | undefined
  readonly tailscale: TailscaleOptions | undefined
}

export interface UnreachableCause {
  readonly text: string
  readonly remedy: string
  readonly likelihood: 'certain' | 'likely' | 'possible'
}

type Trial = Pick<AddressProbeView, 'host' | 'port' | 'isTailscale'>

export function findUnreachableCauses(
  trial: Trial,
  barriers: NetworkFilterSettings,
  routers: TailscaleView['routers'],
): readonly UnreachableCause[] {
  const { node, firewall, tailscale } = barriers
  const command = formatOpenPortCommand(firewall, trial.port)
  const wall: readonly UnreachableCause[] =
    command === undefined
      ? []
      : [{ text: `the firewall of ${node}`, remedy: `on ${node}, run ${command}`, likelihood: 'likely' }]
  if (trial.isTailscale === true) {
    // Rule out ufw for Tailscale addresses, because Tailscale's accept rules precede ufw's in the same table.
    return tailnetCauses(trial.port, barriers, firewall?.kind === 'ufw' ? [] : wall)
  }
  const router = findSubnetRouter(routers, trial.host, node)
  const route: readonly UnreachableCause[] =
    router === undefined || tailscale?.acceptsRoutes === false
      ? []
      : [
          {
            text: `the route through ${router} that ${node} accepts from Tailscale for its own network`,
            remedy: `on ${node}, run \`sudo tailscale set --accept-routes=false\``,
            likelihood: tailscale === undefined ? 'possible' : 'certain',
          },
        ]
  const unknown: UnreachableCause = {
    text: `a firewall on ${node}, or a network that keeps its machines apart`,
    remedy: `on ${node}, \`sudo nft list ruleset\` shows whether a rule drops TCP port ${trial.port}`,
    likelihood: 'possible',
  }
  return [...route, ...(wall.length > 0 ? wall : [unknown])]
}

function tailnetCauses(
  port: number,
  { node, tailscale }: NetworkFilterSettings,
  wall: readonly UnreachableCause[],
): readonly UnreachableCause[] {
  const shields: UnreachableCause = {
    text: `the option --shields-up of Tailscale on ${node}`,
    remedy: `on ${node}, run \`sudo tailscale set --shields-up=false\``,
    likelihood: tailscale === undefined ? 'possible' : 'certain',
  }
  const rule: UnreachableCause = {
    text: 'an access rule of the tailnet',
    remedy: `in the admin console of Tailscale, allow TCP port ${port} between your machines`,
    likelihood: tailscale === undefined ? 'possible' : 'likely',
  }
  return [rule, ...(tailscale?.shieldsUp === false ? [] : [shields]), ...wall]
}

/** Formats the cause and remedy of a finding. If any cause is certain, the uncertain ones are omitted. */
export function formatCauseAndRemedy(causes: readonly UnreachableCause[]): {
  readonly cause: string
  readonly remedy: string
} {
  const certain = causes.filter(({ likelihood }) => likelihood === 'certain')
  const named = certain.length > 0 ? certain : causes
  const texts = [...new Set(named.map(({ text }) => text))]
  const isLikely = named.every(({ likelihood }) => likelihood === 'likely')
  const how = certain.length > 0 ? '' : isLikely ? 'probably ' : 'perhaps '
  return {
    cause: `${how}because of ${texts.join(certain.length > 0 ? ' and ' : ', or ')}`,
    remedy: [...new Set(named.map(({ remedy }) => remedy))].join('; or '),
  }
}

/** The name of the Tailscale subnet router whose advertised route covers `host`, ignoring the machine `except`. */
export const findSubnetRouter = (
  routers: TailscaleView['routers'],
  host: string,
  except?: string,
): string | undefined =>
  routers?.find(({ network, name }) => name !== except && contains(network, host))?.name

/** @param network such as `192.168.1.0/24`. */
function contains(network: string, host: string): boolean {
  const [first = '', bits] = network.split('/')
  if (isIPv6(first) !== isIPv6(host)) return false
  const family = isIPv6(host) ? 'ipv6' : 'ipv4'
  const list = new BlockList()
  list.addSubnet(first, Number(bits), family)
  return list.check(host, family)
}

type Protocol = 'tcp' | 'udp'

/** The command that opens a port. `undefined` unless the machine is known to have a firewall. */
export function formatOpenPortCommand(
  firewall: FirewallView | undefined,
  port: number,
  protocol: Protocol = 'tcp',
): string | undefined {
  if (firewall?.isWsl === true) return `\`${hyperVRule(port, protocol)}\` in PowerShell as administrator`
  if (firewall === undefined || (firewall.kind === 'nft' && firewall.chains.length === 0)) return undefined
  return `\`${COMMANDS[firewall.kind](port, protocol, firewall.chains)}\``
}

/** The `VMCreatorId` identifies WSL and is the same on every Windows installation. */
const hyperVRule = (port: number, protocol: Protocol): string =>
  `New-NetFirewallHyperVRule -Name populi-${protocol}-${port} -DisplayName populi -Direction Inbound -VMCreatorId '{40E0AC32-46A5-438A-A0B2-2B479E8F2E90}' -Protocol ${protocol.toUpperCase()} -LocalPorts ${port}`

const COMMANDS: Readonly<
  Record<FirewallView['kind'], (port: number, protocol: Protocol, chains: readonly string[]) => string>
> = {
  ufw: (port, protocol) => `sudo ufw allow ${port}/${protocol}`,
  firewalld: (port, protocol) =>
    `sudo firewall-cmd --permanent --add-port=${port}/${protocol} && sudo firewall-cmd --reload`,
  nft: (port, protocol, chains) =>
    chains.map((chain) => `sudo nft insert rule ${chain} ${protocol} dport ${port} accept`).join(' && '),
}
