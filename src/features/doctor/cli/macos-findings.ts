/** Adapts network path findings to Macs, which lack the Linux tools and can be denied access to the local network. */

import { joinWithAnd } from '../../../cli/render/index.ts'
import { buildFinding, type DoctorFacts, type Finding } from './finding.ts'
import { isPeerRunning } from './path-findings.ts'

const FIREWALL = 'allow incoming connections for `node` under System Settings > Network > Firewall > Options'

/** Replacements for the hints that name Linux programs. */
const HINTS: Readonly<Record<string, string>> = {
  'path.blocked': FIREWALL,
  'path.apart': `${FIREWALL}, and run \`populi doctor\` on the other machine`,
  'path.long_lost': 'set the MTU of that network or VPN to 1280, and do the same on the other machines',
  'path.captured': 'remove the route to the local network from the VPN; `netstat -rn` lists the routes',
  'tailscale.relayed': 'run `tailscale netcheck`, which shows what is in the way',
}

export function adaptFindingsToMacos(facts: DoctorFacts, found: readonly Finding[]): readonly Finding[] {
  const macs = facts.nodes.flatMap(({ nodeId, runsNoCommands }): string | [] =>
    runsNoCommands ? nodeId : [],
  )
  const fitted = found.map((one) => {
    const isOfTailscale = one.code.startsWith('path.') && /--shields-up=|admin console/.test(one.hint)
    const hint = macs.includes(one.node) && !isOfTailscale ? HINTS[one.code] : undefined
    return hint === undefined ? one : { ...one, hint: `on ${one.node}, ${hint}` }
  })
  const denied = macs.includes(facts.status.nodeId) ? deniedNetwork(facts) : undefined
  return denied === undefined ? fitted : [denied, ...fitted.filter(({ code }) => code !== 'path.apart')]
}

export const PRIVATE_IPV4_PATTERN = /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.)/

/**
 * Detects that macOS denies the node access to the local network, which shows as EHOSTUNREACH. Launch daemons are exempt. A powered-off
 * peer gives the same error, so if any peers are known to be running, only those count.
 */
function deniedNetwork({ examined, nodes, service, status }: DoctorFacts): Finding | undefined {
  if (typeof service === 'object' && service.pid === status.pid) return undefined
  const members = examined.members.map((member) => {
    const view = nodes.find(({ nodeId }) => nodeId === member.node)
    const outcomes = member.there.flatMap(({ host, outcome }) =>
      PRIVATE_IPV4_PATTERN.test(host) ? outcome : [],
    )
    return { node: member.node, outcomes, runs: view !== undefined && isPeerRunning({ view, member }) }
  })
  if (members.some(({ outcomes }) => outcomes.some((outcome) => outcome !== 'no_route'))) return undefined
  const suspects = members.some(({ runs }) => runs) ? members.filter(({ runs }) => runs) : members
  const others = suspects.flatMap(({ node, outcomes }) => (outcomes.length > 0 ? node : []))
  if (others.length === 0) return undefined
  return buildFinding(status.nodeId, 'path.local_network_denied', {
    node: status.nodeId,
    others: joinWithAnd(others),
  })
}
